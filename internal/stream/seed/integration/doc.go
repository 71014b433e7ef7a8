// Package integration has only tests. They start a whole server beside a file with new streams.
package integration
