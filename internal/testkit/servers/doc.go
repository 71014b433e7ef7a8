// Package servers starts the servers that authentication tests need, from Debian's packages. Each
// server keeps its data in a temporary folder. It listens on a free port of the loopback interface,
// and is stopped when the test ends. If a server is not installed, the test fails.
//
// Only tests use this package, and its functions exist only with the build tag e2e. Each server is
// a separate process. If the tests run as root, the servers run as nobody, because some servers
// refuse to run as root.
package servers

// Password is the password of all users of these servers.
const Password = "s3cret"
