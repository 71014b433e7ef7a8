// Package netio reads and writes the broker's network connections. It knows nothing about MQTT.
//
// A [Conn] is one connection, from the accepted socket until the socket is closed. It reads, and it
// holds the output that waits for the socket. Its [Owner] runs the protocol.
//
// On Linux a few event loops ([Engine]) read plain sockets, and those of [Listen] also through a
// protocol such as TLS ([Layered]). Any other connection has a goroutine that reads. The Owner
// works the same in both cases: if a packet needs work that has to wait, the Owner returns the work
// as a function. The Conn then leaves the event loop, and runs the function in a goroutine.
//
// On Linux the functions named sysX make system calls without telling Go's scheduler. These calls
// never wait, so the scheduler need not know about them. Its bookkeeping would take more than a
// third of the processor time when messages arrive at a steady pace.
package netio
