// Package integration has the tests of removing users, which need whole nodes.
package integration
