// Package integration tests all sinks and authentication backends against servers that send
// nonsense.
package integration
