// Package flows holds every sink of the built broker to one contract: what the broker has
// acknowledged is at the target, and only a crash or a lost answer repeats it. It has only tests.
//
// Each server has a row in the table of contract_test.go. Its target says how it throttles, breaks,
// fails over and refuses a message. `make sinks` runs the long form.
package flows
