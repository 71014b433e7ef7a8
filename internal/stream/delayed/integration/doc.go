// Package integration has the tests of delayed messages, which need whole nodes.
package integration
