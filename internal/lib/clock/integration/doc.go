// Package integration tests jumps of the clock in a broker with its store. The tests have a folder
// of their own so that Go does not compile the broker again for them (ADR 109).
package integration
