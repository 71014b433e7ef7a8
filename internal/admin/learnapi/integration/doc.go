// Package integration tests learned rules in whole servers. The tests have a folder of their own
// so that Go does not compile most of the server again for them (ADR 109).
package integration
