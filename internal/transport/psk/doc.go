// Package psk implements TLS 1.2 with pre-shared keys, for servers and for clients. crypto/tls does
// not support it. Listeners use it for psk_hint and psk_file, and unio pub for --psk. The package
// implements the protocol itself; all cryptography comes from the standard library and
// golang.org/x/crypto.
//
// It has eight cipher suites: PSK (RFC 4279, 5487) and ECDHE_PSK (RFC 5489, 8442), each with
// AES-128-GCM, AES-256-GCM, ChaCha20-Poly1305 (RFC 7905) and AES-128-CBC. The groups are X25519 and
// P-256. The package also reads Mosquitto's psk_file ([LoadKeys]).
//
//	l := psk.NewListener(inner, &psk.ServerConfig{Hint: "factory", Lookup: keys.Lookup})
//
// # Decisions
//
//   - Only TLS 1.2 is supported. A client of TLS 1.3 that also offers 1.2 gets 1.2. A client that
//     does not offer it gets the alert protocol_version.
//   - A wrong key, an unknown identity and an invalid identity (empty, not UTF-8, or with a NUL)
//     get the same answer. If there is no key, a random key is used instead, and the handshake
//     continues until the client's Finished cannot be decrypted. Only the error for the server's
//     caller distinguishes the cases ([RefusedError]). The time can differ by the duration of
//     Lookup, and by one block of SHA-2 if keys are longer or shorter than 32 bytes. The server
//     never sends the alert unknown_psk_identity (RFC 4279, 2).
//   - The extended master secret (RFC 7627) is used if the client offers it. It is not required,
//     because older devices do not have it. It prevents attacks on resumption, renegotiation and
//     channel bindings, and this package has none of these.
//   - CBC is supported only with encrypt-then-MAC (RFC 7366). MAC-then-encrypt is refused, because
//     an attacker can use its padding as an oracle (Lucky 13).
//   - There is no resumption, neither by session id nor by ticket. It would save the public-key
//     operations of a handshake. PSK has none, and those of ECDHE give each connection its own
//     keys. A ticket would be a second secret that allows access.
//   - There is no renegotiation. The answer to a request for it is the warning no_renegotiation;
//     the fourth request ends the connection. The server answers the indication of RFC 5746,
//     whether the client sends it as extension or as SCSV. The client requires it.
//   - There is no compression. The server respects TLS_FALLBACK_SCSV (RFC 7507).
//   - A server prefers suites with forward secrecy, and among them those with AEAD. For groups it
//     follows the client's order. Without ECDHE, an attacker who learns the key can decrypt old
//     recordings, and can search for a weak key in a recording. A key should have 16 random bytes
//     or more. The package does not check that, because a file with short keys works with
//     Mosquitto.
//   - If the connection ends without close_notify, Read returns io.EOF between two records, and
//     io.ErrUnexpectedEOF inside a record. MQTT has its own message for the end.
//   - The nonces of AES-GCM are counted, so none is used twice. The data of a connection is not
//     limited: an observer needs petabytes for an advantage of 2^-32.
//   - Unencrypted data from the peer is parsed by golang.org/x/crypto/cryptobyte, which checks all
//     lengths. All handshake messages of a connection together may have 16 KiB, including attempts
//     to renegotiate. Memory grows when bytes arrive, not when the peer announces them.
//   - Comparisons with secrets take constant time. If the processor has no instructions for AES,
//     crypto/aes uses tables, whose time depends on the key. On such a machine, the option ciphers
//     should allow only ChaCha20. Keys are not erased from memory, because Go cannot guarantee
//     that.
//
// The package has no certificates, no DHE_PSK and RSA_PSK, no session store, and no way to change
// the configuration of a connection.
//
// # Goroutines and buffers
//
// The package starts no goroutine. An idle connection holds no buffer. The part of a record that
// has arrived is kept only until the record is complete, and memory for writing comes from a pool.
// One goroutine may read while another one writes. If reading causes an alert while another
// goroutine writes, that goroutine sends the alert ([Conn.TryRead]).
package psk
