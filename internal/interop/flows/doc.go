// Package flows holds every sink of the built broker to one contract: what the broker has
// acknowledged is at the target, and only a crash or a lost answer repeats it. It has only tests.
//
// A target is a row of the table in contract_test.go. It says how its server throttles, breaks,
// fails over and refuses a message. `make sinks` runs the long form.
package flows
