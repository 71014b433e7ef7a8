// Package integration tests the operator's commands against running brokers. The tests have a
// folder of their own so that Go does not compile the command again for them (ADR 109).
package integration
