// Package integration tests package broker with the disk store. The tests of broker itself must
// not import that, or "go mod tidy" would fetch its dependencies for each embedder.
package integration
