// Package auth authenticates clients. Each listener has a chain of backends, and the package asks
// them in turn. One backend is the password file in Mosquitto's format. The package caches the
// answers of slow backends. It passes an enhanced authentication to the backend that supports its
// method. It also edits password files for the command "unio passwd".
//
// The package does not decide what a client may do. It keeps only hashes of passwords in memory, no
// passwords. Its only goroutines wait until the options that Set replaced are no longer in use. The
// goroutine of the client's connection computes the hash of its password; the number of hashes
// computed at the same time is limited.
//
//	p, err := auth.LoadPasswords("/etc/unio/passwd")
//	b, err := broker.New(broker.Options{
//		Authenticator: auth.New(auth.Options{Listener: auth.Listener{Passwords: p}}),
//	})
package auth
