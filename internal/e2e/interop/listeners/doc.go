// Package listeners has only tests. They connect through every kind of listener: TLS, client
// certificates, pre-shared keys, WebSocket, the PROXY protocol and Unix sockets. The broker is the
// command with a configuration file, and the clients come from other projects.
//
// The tests make their own certificates. They need Debian's mosquitto-clients, openssl, haproxy,
// chromium, nodejs and npm. A test without its tool fails.
// Every test starts its own brokers, and no test waits for a fixed time.
package listeners
