// Package scram is the auth.Backend for SCRAM-SHA-256 and SCRAM-SHA-512 (RFC 5802, RFC 7677). These
// methods use the AUTH packet of MQTT 5. The client does not send the password, and the broker does
// not store it. The broker stores only what it needs to verify that the client knows the password.
//
// The users are in a file that "unio passwd -H scram" edits. Each line holds the credentials for
// both methods. Channel binding is not offered, because the broker may be behind a proxy that
// terminates TLS. A client that requires channel binding is refused.
//
// The package starts no goroutines. Clients without enhanced authentication are left to the next
// backend.
//
//	f, err := scram.Load("/etc/unio/scram")
//	chain := []auth.Backend{scram.New(f)}
package scram
