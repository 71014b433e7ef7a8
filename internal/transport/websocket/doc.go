// Package websocket serves MQTT over WebSocket (RFC 6455; MQTT 5.0 and 3.1.1, chapter 6). [New]
// wraps a listener. net/http reads the upgrade requests on its connections. [Listener.Accept]
// returns each upgraded connection as a [Conn], a net.Conn that carries the bytes of MQTT. The
// listener can also serve the files of a folder, for web pages that then connect.
//
// # Framing
//
// The package has its own code for frames. Existing libraries read from a reader and keep buffers.
// A Conn decodes in place, in the buffer that the caller reads into, and holds no memory while the
// connection is idle. The boundaries of a client's frames and messages are independent of the
// boundaries of MQTT packets [MQTT-6.0.0-2]. Between two reads a Conn keeps only the header of a
// frame, and the part of a control frame that has arrived. So a client does not use memory by
// announcing a long frame; a frame longer than [Options.MaxFrame] is an error all the same.
//
// A Conn sends each MQTT packet as one frame, and many frames in one write. The standard allows any
// boundaries, but old browser clients take each frame for a packet.
//
// A Conn does not negotiate extensions (permessage-deflate), does not send pings (MQTT has its
// own), and does not send text frames. There is no client.
//
// # Close codes
//
// These are the codes that a Conn sends before it ends the connection (RFC 6455, 7.4.1), and their
// causes:
//
//	1000  the broker closed the connection; the reason is in a DISCONNECT packet or nowhere
//	1002  not masked, a reserved bit or opcode, a length that is not the shortest or beyond 63
//	      bits, a control frame that is fragmented or longer than 125 bytes, a continuation of
//	      nothing, a new message within one, a bad close frame
//	1003  a text frame: only binary frames carry MQTT [MQTT-6.0.0-1]
//	1007  a close frame whose reason is not UTF-8
//	1009  a frame longer than Options.MaxFrame
//
// A Conn answers a client's close frame with the same code, or without a code if it had none. Then
// Read returns io.EOF.
//
// # Handshake
//
// The sub-protocols are "mqtt" [MQTT-6.0.0-3] and, for clients from 2014, "mqttv3.1". The listener
// chooses the first of them that the client offers. It refuses a request that offers neither with
// status 400. The standard requires one, Mosquitto closes such a connection, and a browser closes a
// connection if the answer names a protocol that it did not ask for. As in Mosquitto, the request
// may have any path, and a request with a wrong Origin is closed without an answer. Other refusals
// say what was expected.
//
// # Goroutines
//
// New starts two goroutines that accept connections. Each connection has a goroutine until Accept
// has returned it. [Listener.Close] waits for all of them. A Conn has no goroutine.
package websocket
