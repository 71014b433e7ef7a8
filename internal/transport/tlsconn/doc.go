// Package tlsconn provides TLS for connections that are idle most of the time.
//
// A [Listener] wraps the connections of another listener. Each [Conn] is a net.Conn like that of
// crypto/tls, which it uses. In addition, TryRead, TryWrite and TryClose work without waiting: they
// read from or write to a socket only what is possible at once. So the owner of the socket can wait
// for it without holding a buffer. The caller can choose for each call:
//
//	listener := tlsconn.NewListener(inner, config)
//	nc, _ := listener.Accept()
//	conn := nc.(*tlsconn.Conn)
//	err := conn.HandshakeContext(ctx)       // may wait
//	n, err := conn.Read(p)                  // may wait
//	n, err = conn.TryRead(sock, p)          // never waits: syscall.EAGAIN
//
// # How it works
//
// crypto/tls reads from and writes to a net.Conn. This package gives it a net.Conn of the type
// link. If the socket has no data, link answers a read with syscall.EAGAIN. That is a temporary
// net.Error, so crypto/tls keeps the part of a record that it has, and continues with the next
// read. A failed write is different: after it, crypto/tls gives up the connection. So after the
// handshake link keeps everything that crypto/tls writes in memory, and Conn writes it to the
// socket. While it reads, crypto/tls sometimes writes by itself: the answer to a key update, or an
// alert. These bytes stay in memory until the next write, or until Read has to wait for data.
//
// A client that asks for small records gets them: see package recordsize.
//
// An idle Conn holds the state of crypto/tls. That includes the buffer of crypto/tls for raw input,
// which is as large as the largest record so far: 2 to 20 kB. The buffers of this package are
// pooled, and a Conn holds one only while its socket is full.
//
// # What it does not do
//
// The certificates and the requirements for clients are in the tls.Config, which package certs
// makes. This package starts no goroutine.
package tlsconn
