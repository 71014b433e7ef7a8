// Package certs makes a *tls.Config for a listener from files with certificates, keys and
// revocation lists, and keeps it up to date.
//
// A [Source] is opened with [Options]. They have the same meaning as the options of the same name
// in mosquitto.conf. [Source.Config] returns one *tls.Config for the whole life of the listener.
// Each handshake uses the files that are in force at that moment. [Source.Reload] reads all files
// again and then puts them in force together. If anything is wrong with them, it returns an error,
// and the old ones stay in force. [Source.Verify] checks an existing connection against them.
// [Source.Watch] reloads by itself when the files change.
//
//	source, err := certs.Open(certs.Options{CertFile: "server.pem", KeyFile: "server.key"})
//	...
//	listener := tlsconn.NewListener(inner, source.Config())
//
// # Client certificates
//
// With RequireCertificate, a client must show a certificate that is signed by an authority of
// CAFile or CAPath. If the certificate says what it may be used for, that must include client
// authentication. Without RequireCertificate, the server asks for no certificate, as in Mosquitto.
// Every certificate in CAFile and CAPath is a trust anchor, even that of an intermediate authority.
// OpenSSL also needs the root.
//
// With a CRLFile, revocation is checked as OpenSSL does it with X509_V_FLAG_CRL_CHECK: there must
// be a current revocation list from the issuer of the client's certificate. If that list is
// missing, not yet valid or past its NextUpdate, the client is refused, because an operator who
// configures revocation wants every client to be checked. A client is refused if any current list
// of the issuer contains its certificate. In addition to what OpenSSL does, the certificates of
// intermediate authorities are looked up as well, but they need no list. The signature of a list is
// checked against the authority that issued it: when the list is loaded, if that authority is in
// CAFile or CAPath, otherwise in the handshake.
//
// A client that resumes a session does not show its certificate again. So the certificate of its
// first handshake is verified again, against the authorities, dates and revocation lists that are
// in force now.
//
// # ACME
//
// With [ACME] instead of files, golang.org/x/crypto/acme/autocert obtains the certificate in the
// first handshake that needs it, and renews it. The authority checks the domain on port 443
// (tls-alpn-01), so connections to that port must reach this listener. [Source.Certificates] does
// not return these certificates.
//
// # What it does not do
//
// The package opens no listener and accepts no connection. It starts two goroutines for each
// [Watch], and Close waits for them. It does not use OCSP, like Mosquitto's listeners. It refuses
// encrypted private keys, because a broker that starts by itself cannot ask an operator for the
// passphrase. crypto/tls itself chooses the order of cipher suites, the groups for the key exchange
// (X25519MLKEM768 first) and when to change the keys of session tickets.
package certs
