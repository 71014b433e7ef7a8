// Package integration has the tests of flows that need whole nodes.
package integration
