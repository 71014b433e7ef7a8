// Package state tries flows with state on the built broker, alone and in a cluster, while it is
// killed. Paho publishes, and PostgreSQL is the target. It has only tests.
package state
