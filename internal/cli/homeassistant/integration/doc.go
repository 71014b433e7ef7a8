// Package integration runs the app as a process, against a stand-in for the Supervisor. The tests
// have a folder of their own so that Go does not compile the command again for them (ADR 109).
package integration
