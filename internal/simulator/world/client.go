package world

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/uniomq/unio/internal/simulator/history"
	"github.com/uniomq/unio/internal/simulator/plan"
	"github.com/uniomq/unio/internal/simulator/simnet"
	"github.com/uniomq/unio/mqtt"
)

// clientPatience is how long a client waits for any answer. It is longer than all timeouts of a
// server, so that the client sees how the server decides.
const clientPatience = 30 * time.Second

// client is an MQTT client that writes down all that it sends and gets. Steps, timers and the
// readers of its sockets call it under mu, and it never waits.
type client struct {
	*history.Client
	world *world
	stack *simnet.Stack

	mu     sync.Mutex
	random *rand.Rand
	// online says that the client wants a connection, and cleanStart that the next one is to
	// discard its session.
	online, cleanStart bool
	attempt            int // It is raised to cancel a dial, or the wait before one.
	// failingSince is when the first of the attempts began that the servers have refused, or Never.
	failingSince time.Duration
	conn         *connection   // It is nil while the client has no socket that it uses.
	abandoned    []*connection // They are open, and the client only notes when they close.
	lastDelivery history.Delivery

	session
}

func (w *world) addClient(planned *plan.Client) *client {
	w.mu.Lock()
	index := len(w.clients)
	w.mu.Unlock()
	c := &client{
		Client: &history.Client{Client: planned}, world: w, failingSince: history.Never,
		stack:  w.network.AddHost(addressOf(clientAddresses, index)).NewStack(),
		random: rand.New(rand.NewPCG(w.plan.Seed, hash(planned.ID))),
	}
	c.stack.Unbounded = true
	w.record(func(h *history.History) {
		w.clients[planned.ID] = c
		h.Clients = append(h.Clients, c.Client)
	})
	return c
}

func (w *world) client(id string) *client {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.clients[id]
}

// hash gives a client the same random numbers when the shrinker has removed others.
func hash(id string) (h uint64) {
	for _, r := range id {
		h = 31*h + uint64(r)
	}
	return h
}

// with calls a function under the client's lock, and then sends what has become possible.
func (c *client) with(fn func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	fn()
	if c.conn != nil {
		c.sendWaiting()
		c.conn.flush()
	}
}

// after is with, at a later time.
func (c *client) after(d time.Duration, fn func()) *time.Timer {
	return time.AfterFunc(d, func() { c.with(fn) })
}

func (c *client) do(s plan.Step) {
	c.with(func() {
		switch s.Do {
		case plan.Connect, plan.StartClean:
			c.cleanStart = c.cleanStart || s.Do == plan.StartClean
			c.leave(history.Closed)
			c.connect(c.world.nodes[s.Node])
		case plan.TakeOver:
			c.leave(history.Abandoned)
			c.connect(c.world.nodes[s.Node])
		case plan.Disconnect:
			c.goOffline(history.Disconnected)
		case plan.AskForWill:
			c.goOffline(history.AskedForWill)
		case plan.Close:
			c.goOffline(history.Closed)
		case plan.FallSilent:
			c.goOffline(history.Abandoned)
		case plan.Subscribe, plan.Unsubscribe:
			c.want(s)
		case plan.BeAsked:
			c.beAsked(c.world.nodes[s.Node])
		default:
			for range 1 + s.Repeat {
				c.publish(s)
			}
		}
	})
}

func (c *client) isConnected() bool { return c.conn != nil && c.conn.Accepted() }

func (c *client) goOffline(how history.Ending) {
	c.online, c.failingSince = false, history.Never
	c.attempt++
	c.leave(how)
}

// leave stops using the connection.
func (c *client) leave(how history.Ending) {
	conn := c.conn
	if conn == nil {
		return
	}
	switch {
	case how != history.Disconnected && how != history.AskedForWill:
	case !conn.Accepted(), how == history.AskedForWill && c.Version < 5:
		how = history.Closed
	case how == history.AskedForWill:
		conn.send(&mqtt.Disconnect{Reason: mqtt.DisconnectWithWill})
	default:
		conn.send(new(mqtt.Disconnect))
	}
	conn.flush()
	conn.timer.Stop()
	conn.Left, conn.Ending = c.world.now(), how
	c.conn, c.unsent = nil, nil
	if how == history.Abandoned {
		c.abandon(conn)
		return
	}
	conn.close()
}

// latePing is how long after the client has given up a CONNECT its library sends a PINGREQ there.
const latePing = 1500 * time.Millisecond

// abandon leaves a socket open. A packet that follows must not make its CONNECT seem new.
func (c *client) abandon(conn *connection) {
	c.abandoned = append(c.abandoned, conn)
	if conn.Accepted() {
		return
	}
	c.after(latePing, func() {
		conn.send(new(mqtt.Pingreq))
		conn.flush()
	})
}

// closeAbandoned closes the sockets that the client has left open.
func (c *client) closeAbandoned() {
	for _, conn := range c.abandoned {
		conn.close()
	}
	c.abandoned = nil
}

// reconnect ends the connection, and makes a new one to any node after a pause.
func (c *client) reconnect(how history.Ending) {
	c.leave(how)
	c.attempt++
	attempt := c.attempt
	c.after(time.Duration(200+c.random.IntN(2000))*time.Millisecond, func() {
		if c.attempt == attempt {
			c.connect(nil)
		}
	})
}

// dialTimeout is how long a client waits for a host that is silent.
const dialTimeout = 3 * time.Second

// connect connects to a node, or to any other one if that is nil or out of service.
func (c *client) connect(n *node) {
	if n == nil || n.site != c.Site || !n.isEnlisted() {
		members := c.world.members(c.Site)
		n = members[c.random.IntN(len(members))]
	}
	c.online = true
	c.attempt++
	attempt := c.attempt
	go func() {
		address := fmt.Sprintf("%s:%d", n.host.Addr(), portOf(c.Space))
		dialer := &net.Dialer{Timeout: dialTimeout}
		socket, err := c.stack.Dial(context.Background(), dialer, "tcp", address)
		var conn *connection
		c.with(func() {
			switch {
			case c.attempt == attempt && err == nil:
				conn = c.begin(socket, n)
			case c.attempt == attempt:
				c.failingSince = history.Never // A server that is down owes no honest status.
				c.reconnect(history.Closed)
			case err == nil:
				_ = socket.Close()
			}
		})
		if conn != nil {
			conn.read()
		}
	}()
}

// begin sends CONNECT.
func (c *client) begin(socket net.Conn, n *node) *connection {
	clean := !c.Persistent || c.cleanStart
	conn := newConnection(c, socket, &history.Connection{
		Client: c.Client, Node: n.index, CleanStart: clean,
		Persistent: c.Persistent && (!clean || c.Version == 5),
		Sent:       c.world.now(), Answered: history.Never, Left: history.Never,
		Ended: history.Never,
	})
	c.conn, c.Connections = conn, append(c.Connections, conn.Connection)
	p := &mqtt.Connect{
		Version: conn.version, ClientID: c.ID, CleanStart: clean, KeepAlive: uint16(c.KeepAlive),
	}
	if c.Expiry > 0 {
		p.Properties.SetSessionExpiry(uint32(c.Expiry))
	}
	if c.ReceiveMaximum > 0 {
		p.Properties.SetReceiveMaximum(uint16(c.ReceiveMaximum))
	}
	if c.Aliases {
		p.Properties.SetTopicAliasMaximum(maxAliases)
	}
	if c.Device {
		conn.Will = c.newMessage(plan.Step{Topic: c.StatusTopic(), QoS: c.StatusQoS, Retain: true})
		conn.Will.IsWill = true
		c.noteSent(conn.Will)
		p.Will = &mqtt.Will{
			Topic: conn.Will.Topic, Payload: []byte(conn.Will.Payload), QoS: c.StatusQoS,
			Retain: true,
		}
		setProperties(&p.Will.Properties, conn.Will)
		if c.WillDelay > 0 {
			p.Will.Properties.SetWillDelay(uint32(c.WillDelay))
		}
	}
	conn.send(p)
	return conn
}

// ended is called when the broker has closed a socket.
func (c *client) ended(conn *connection) {
	conn.close()
	c.abandoned = slices.DeleteFunc(c.abandoned, func(other *connection) bool {
		return other == conn
	})
	if conn != c.conn {
		return
	}
	if !conn.Accepted() {
		c.failingSince = min(c.failingSince, conn.Sent)
	}
	c.reconnect(history.Dropped)
}

// waiting returns the oldest request that has no answer, and since when. The time is Never if there
// is none.
func (c *client) waiting() (what string, since time.Duration) {
	since = history.Never
	older := func(name string, sent time.Duration) {
		if sent < since {
			what, since = name, sent
		}
	}
	conn := c.conn
	if conn == nil {
		return what, since
	}
	if !conn.Accepted() {
		older("CONNECT", conn.Sent)
		return what, since
	}
	older("PINGREQ", conn.pingSent)
	for _, f := range c.inFlight {
		older("PUBLISH "+f.message.ID, f.since)
	}
	for _, r := range c.filters {
		if r.request != nil {
			older("SUBSCRIBE or UNSUBSCRIBE "+r.Topic, r.request.Sent)
		}
	}
	return what, since
}
