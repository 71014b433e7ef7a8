// Package integration has the tests of package crash that start whole nodes.
package integration
