package world

import (
	"fmt"
	"net"
	"time"

	"github.com/uniomq/unio/internal/simulator/history"
	"github.com/uniomq/unio/mqtt"
)

// connection is a socket of a client. The client's lock guards it.
type connection struct {
	*history.Connection
	client  *client
	socket  net.Conn
	version mqtt.Version
	output  []byte
	aliases aliases

	timer     *time.Timer // It calls tick.
	lastSent  time.Duration
	pingSent  time.Duration // It is Never while no PINGREQ waits for its answer.
	sendQuota int           // It is how many messages may be in flight to the broker.
	busyUntil time.Duration // It is when a slow client has handled all that it has got.
	unacked   int           // It counts the messages that the client has got and not completed.
}

// tickInterval is the time between two looks at the keep alive and at unanswered requests.
const tickInterval = 5 * time.Second

func newConnection(c *client, socket net.Conn, recorded *history.Connection) *connection {
	conn := &connection{
		Connection: recorded, client: c, socket: socket, version: mqtt.Version(c.Version),
		pingSent: history.Never,
	}
	conn.timer = c.after(tickInterval, conn.tick)
	return conn
}

func (conn *connection) tick() {
	c, now := conn.client, conn.client.world.now()
	if conn != c.conn {
		return
	}
	if _, since := c.waiting(); now-since >= clientPatience {
		c.reconnect(history.GaveUp)
		return
	}
	isDue := now+tickInterval-conn.lastSent >= time.Duration(c.KeepAlive)*time.Second
	if isDue && conn.Accepted() {
		conn.ping()
	}
	conn.timer.Reset(tickInterval)
}

func (conn *connection) ping() {
	conn.pingSent = min(conn.pingSent, conn.client.world.now())
	conn.send(new(mqtt.Pingreq))
}

func (conn *connection) send(p mqtt.Packet) { conn.output = p.Append(conn.output, conn.version) }

func (conn *connection) flush() {
	if len(conn.output) > 0 {
		_, _ = conn.socket.Write(conn.output) // The reader gets the error, too.
		conn.output, conn.lastSent = conn.output[:0], conn.client.world.now()
	}
}

func (conn *connection) close() {
	conn.Ended = min(conn.Ended, conn.client.world.now())
	_ = conn.socket.Close()
}

// read hands the broker's packets to the client, until the socket is closed.
func (conn *connection) read() {
	c, buffer := conn.client, make([]byte, 2048)
	var input []byte
	for {
		n, err := conn.socket.Read(buffer)
		if err != nil {
			c.with(func() { c.ended(conn) })
			return
		}
		c.with(func() { input = conn.handleAll(append(input, buffer[:n]...)) })
	}
}

// handleAll handles the whole packets in input, and returns the rest.
func (conn *connection) handleAll(input []byte) []byte {
	c := conn.client
	for rest := input; ; {
		frame, after, err := mqtt.Split(rest, mqtt.MaxPacketSize)
		if frame == nil && err == nil {
			return append(input[:0], rest...)
		}
		var p mqtt.Packet
		if err == nil {
			p, err = mqtt.Decode(conn.version, frame)
		}
		if err != nil {
			c.complain("malformed packet", err.Error())
			conn.close()
			return nil
		}
		rest = after
		if disconnect, ok := p.(*mqtt.Disconnect); ok {
			conn.Reason = disconnect.Reason
		}
		if conn == c.conn {
			c.handle(p)
		}
	}
}

// complain notes a packet that the protocol does not allow.
func (c *client) complain(subject, detail string) {
	c.world.complain(history.Complaint{
		Rule: history.BadPacket, Subject: subject, Client: c.Client,
		Text: fmt.Sprintf("%s: %s: %s", c.ID, subject, detail),
	})
}
