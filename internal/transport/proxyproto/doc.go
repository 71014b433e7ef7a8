// Package proxyproto reads the address of a client from the PROXY protocol of HAProxy, version 1 or
// 2. A load balancer sends it at the beginning of each connection.
//
// A [Listener] wraps the connections of another listener. A [Conn] reads the header in
// [Conn.HandshakeContext], in the connection's own goroutine. From then on RemoteAddr returns the
// client's address. Exactly the bytes of the header are read. Afterwards the caller may use the
// underlying connection or its socket directly.
//
// The listener accepts only headers of the configured version, and every connection needs one. A
// client that connects directly, without the load balancer, could claim any address. So clients
// must not be able to reach such a listener. Two rules are those of Mosquitto: a header of version
// 2 with the command LOCAL, which a load balancer sends to check that the listener is alive, ends
// the connection, and the additional fields (TLVs) may have 500 bytes together. A version 1 header
// for an UNKNOWN client leaves the addresses as they are.
//
// The package github.com/pires/go-proxyproto parses the format. Its own listener is not used,
// because it needs a buffer for each connection and accepts both versions. This package starts no
// goroutine.
package proxyproto
