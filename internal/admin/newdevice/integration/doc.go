// Package integration has only tests. They add devices to a whole server, and use their logins.
package integration
