package broker

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/broker/internal/handshake"
	"github.com/uniomq/unio/broker/internal/link"
	"github.com/uniomq/unio/broker/internal/session"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// A Link connects the broker to another broker, as a client of it. What its mailbox gets goes to
// the other broker, and what the other broker sends is published here. Bridges are made of Links.
//
// A Link does not connect by itself. The program dials, and gives each connection to Run. Between
// two connections, messages wait in the mailbox as for a client that is not connected. A message at
// QoS 1 arrives at least once. One at QoS 2 arrives exactly once, as long as the other broker keeps
// the session: the packet ids and the states of the messages are in the store.
//
// A message that the other broker refuses for lack of room, or does not acknowledge, is sent again.
//
// In a cluster, open a Link in [Broker.RunOnOne]. The broker that gets its mailbox next goes on
// with the session of the other broker, if it uses the same client id there.
type Link struct {
	mailbox    mailbox
	unanswered atomic.Int64 // messages that were sent, and that the other broker has not accepted

	// What a connection leaves for the next one.
	lost    atomic.Bool   // the other broker has begun a new session, which the store does not know
	careful atomic.Bool   // messages leave one at a time
	suspect atomic.Uint64 // ordinal of the oldest message without an answer
	ends    atomic.Int64  // how many connections in a row have ended at it
	// skipsAnnounce says that the other broker has refused Announce, and then disconnected.
	skipsAnnounce atomic.Bool
}

// OpenLink opens the mailbox of a Link.
func (b *Broker) OpenLink(ctx context.Context, o MailboxOptions) (*Link, error) {
	l := &Link{mailbox: mailbox{o: o}}
	release, err := b.openMailbox(ctx, &l.mailbox)
	if err != nil {
		return nil, err
	}
	defer release()
	if l.mailbox.sub.Ref() != 0 {
		l.unanswered.Store(int64(b.countUnanswered(l.mailbox.sub.Ref(), false)))
		b.sessions.detachMailbox(l.mailbox.sub)
	}
	return l, nil
}

// Queue returns how many messages at QoS 1 and 2 the mailbox has got ever, and how many of these
// were sent. The others wait.
func (l *Link) Queue() (got, sent uint64) {
	sent = l.mailbox.taken.Load() // first, because both only grow
	return l.mailbox.newest.Load(), sent
}

// Waiting returns how many messages the other broker has not accepted yet: those that wait, in the
// store or in memory, and those that were sent.
func (l *Link) Waiting() int {
	n := int(max(l.mailbox.waiting(), 0) + l.unanswered.Load())
	if c := l.mailbox.sub.conn.Load(); c != nil {
		c.Lock()
		defer c.Unlock()
		n += c.sess.Waiting()
	}
	return n
}

// Age returns how long the oldest of these messages has waited in the store, also before this
// process began. It may wait for a disk.
func (l *Link) Age() time.Duration {
	m := &l.mailbox
	newest, n := m.newest.Load(), uint64(l.Waiting())
	if n == 0 || m.sub.Ref() == 0 {
		return 0
	}
	// the number is only for operators
	first, _ := m.b.store.Peek(m.sub.Ref(), newest-min(n, newest), make([]store.Delivery, 0, 1))
	if len(first) == 0 || first[0].Message == nil || first[0].Message.Accepted == 0 {
		return 0
	}
	return max(0, clock.Now().Sub(time.UnixMilli(first[0].Message.Accepted)))
}

// Oldest returns the first message in the store that the other broker has not accepted. It may wait
// for a disk.
func (l *Link) Oldest() (d store.Delivery, found bool) {
	m := &l.mailbox
	buffer := make([]store.Delivery, 0, 1)
	for m.sub.Ref() != 0 {
		// A store reports its own failure.
		next, _ := m.b.store.Peek(m.sub.Ref(), d.Ordinal, buffer)
		if len(next) == 0 {
			break
		}
		d = next[0]
		// A released delivery is accepted already, and only waits for its PUBCOMP.
		if d.State != store.Released {
			return d, true
		}
	}
	return store.Delivery{}, false
}

var errDroppedByOperator = errors.New("an operator has dropped the oldest message")

// DropOldest removes the result of Oldest as a counted drop, if that has this ordinal, and reports
// whether it has. It ends the connection, so that the message is not in flight any more.
func (l *Link) DropOldest(ctx context.Context, ordinal uint64) (bool, error) {
	m := &l.mailbox
	b, sub := m.b, m.sub
	if !b.sessions.Hold(sub) {
		return false, ErrLinkClosed
	}
	defer b.sessions.Release(sub)
	if !m.isOpen() {
		return false, ErrLinkClosed
	}
	if d, found := l.Oldest(); !found || d.Ordinal != ordinal {
		return false, nil
	}
	if c := sub.conn.Load(); c != nil {
		c.Close(errDroppedByOperator)
		if err := c.awaitGone(ctx); err != nil {
			return false, err
		}
		b.sessions.leave(sub, c)
	}
	d, found := l.Oldest()
	if !found || d.Ordinal != ordinal { // The other broker has accepted it at the last moment.
		return false, nil
	}
	if d.Retain && len(d.Message.Payload) > 0 {
		m.transfer.LeaveOut(d.Message)
		bt := b.newBatch()
		m.stageTransfer(bt)
		bt.finish(nil)
	}
	if err := m.settleAndWait(ordinal); err != nil {
		return false, err
	}
	b.drop(sub, DropRefused, d.Message.Topic, d.Message.ClientID)
	l.unanswered.Store(int64(b.countUnanswered(sub.Ref(), false)))
	return true, nil
}

// Full reports whether MaxMessages or more wait in the store.
func (l *Link) Full() bool { return l.mailbox.isFull(l.mailbox.b.options.Load()) }

// Close ends the Link after Run has returned. The rest is as for [Consumer.Close].
func (l *Link) Close(end bool) { l.mailbox.close(end) }

// Peer describes the other broker, for one connection of a [Link].
type Peer struct {
	Connect mqtt.Connect // the packet to send
	// Username, if it is not empty, makes the Authorizer decide what the Link may do, as for a
	// client with this user name. Otherwise the Link may do everything.
	Username string
	// Announce, if it is set, is sent directly after CONNACK, and does not wait in the mailbox. If
	// messages at QoS 2 of an earlier connection may fill the other broker's window, it is sent at
	// QoS 0. It is left out if the last connection has ended at its refusal.
	Announce *mqtt.Publish
	// Subscribe and Unsubscribe are sent after that. Messages do not wait for the answers.
	Subscribe   []mqtt.Subscription
	Unsubscribe []string
	// MaxPacketSize limits the packets to the other broker, in bytes. Zero means no other limit
	// than that of the other broker.
	MaxPacketSize uint32
	// Fits, if it is set, is asked about each PUBLISH to the other broker, after Outgoing. If it
	// returns false, the message is dropped as too large. It must not wait.
	Fits func(p *mqtt.Publish) bool
	// MaxRate is how many messages leave in a second at most; 0: no limit. The others wait, at QoS
	// 0 in memory.
	MaxRate int
	// MaxInflightQoS2 is how many messages at QoS 2 may wait for their PUBCOMP; 0: no limit but the
	// window. At the limit, messages at QoS 1 wait, too.
	MaxInflightQoS2 int
	// Accepted is called with the CONNACK that accepts the connection. An error ends the connection
	// before anything else is sent or read.
	Accepted func(ack *mqtt.Connack) error
	// Incoming is called for each PUBLISH of the other broker. It may change p, for example its
	// topic. If it returns false, the message is acknowledged, but not published here.
	Incoming func(p *mqtt.Publish) bool
	// Lost, if it is set, is asked about a message for which Incoming has returned false. If it
	// returns true, the message is a counted drop, and the other broker gets a reason code.
	Lost func(p *mqtt.Publish) bool
	// MaxQoS, if it is set, returns the highest QoS for a message from the store. It must not wait.
	MaxQoS func(m *store.Message) byte
	// Conflict, if it is set, is called for each retained message of the other broker that is not
	// retained here, because this broker has changed its topic too. It must not wait.
	Conflict func(topic string)
	// Outgoing is called for each PUBLISH to the other broker. It may change p, for example its
	// topic. The changes must be valid until the next call. It must not wait.
	Outgoing func(p *mqtt.Publish)
	// Sent is called for each PUBLISH that leaves, with the size of its payload in bytes. It must
	// not wait.
	Sent func(bytes int)
	// Ready is called when the other broker has answered all subscriptions, with the reason codes
	// in the order of Subscribe.
	Ready func([]mqtt.ReasonCode)
	// If Resubscribed is set, the subscriptions that may have been refused for lack of room are
	// requested again, with pauses of up to a minute. It is called like Ready after each attempt.
	Resubscribed func([]mqtt.ReasonCode)
	// Resent is called for each message that is sent again because the other broker has no session
	// any more. That broker may have got the message before. Resent must not wait.
	Resent func()
	// Rejected is called for each message that is given up because the other broker has refused it
	// with a reason code. It must not wait.
	Rejected func(mqtt.ReasonCode)
	// Keep, if it is set, is called for each such message, too. It may stage values of the
	// mailbox's shard in tx, which removes the message from the queue. Its result, unless it is
	// nil, is called at the end of tx. Neither may wait.
	Keep func(r Refusal, tx *store.Tx) (done func(error))
	// Unannounced, if it is set, is called instead of Rejected if Announce is refused.
	Unannounced func(mqtt.ReasonCode)
	// Retried is called each time a message is sent again on this connection, because the other
	// broker has refused it for now, or has not acknowledged it. It must not wait.
	Retried func()
	// Blocked is called with the cause when messages stand still in one of the directions, and with
	// nil when they go on. It must not wait.
	Blocked func(cause error)
}

// Errors of Run. If the other broker refuses the connection, or ends it with DISCONNECT, the error
// wraps its reason code.
var (
	ErrLinkClosed  = errors.New("broker: the link is closed, or has a connection already")
	errPeerRefuses = errors.New("the remote broker refused the connection")
	errPeerEnded   = errors.New("the remote broker closed the connection")
	errNoAnswer    = errors.New("the remote broker did not respond to SUBSCRIBE")
)

// LinkListener is Client.Listener of a Link, and store.Message.Listener of what comes by it.
const LinkListener = "bridge"

// peer is the state of a connection to another broker.
type peer struct {
	Peer
	link *Link
	gone chan struct{} // closed at the end of the connection
	// of the connection, whose lock guards it
	session *session.Outbound

	sessionPresent bool // the other broker has kept the session
	isUnio         bool // It has said so, and loses no retained message while it keeps the session.
	// seconds between two packets to the other broker, at most; sent once, after CONNACK
	keepAlive chan uint16
	maxQoS    byte // that the other broker accepts
	noRetain  bool // the other broker accepts no retained messages
	// remoteClock is known if the other broker is a Unio.
	remoteClock link.RemoteClock

	// Only the goroutine that reads uses these.
	granted []mqtt.ReasonCode // the answers, in the order of Subscribe
	// SUBSCRIBEs and UNSUBSCRIBEs without an answer, by packet id, with their part of granted
	requests map[uint16][]mqtt.ReasonCode
	answers  link.Answers
	// hasJustRefusedAnnounce says that this was the last packet of the other broker.
	hasJustRefusedAnnounce bool

	subscribed    atomic.Bool // all SUBSCRIBEs are answered
	resubscribing resubscribing
	// recordDue makes attend call tendRecord.
	recordDue chan struct{}

	sending
	receiving
}

// Run runs one connection to the other broker, until it ends. It returns the cause. If ctx ends,
// Run closes the connection in such a way that the other broker publishes the will.
func (l *Link) Run(ctx context.Context, nc net.Conn, o Peer) error {
	b := l.mailbox.b
	// otherwise it could take the session from the broker that has it now
	b.mode.awake(ctx)
	if b.mode.inCluster() && !l.mailbox.isOpen() {
		return errors.Join(ErrMailboxClosed, nc.Close())
	}
	pe := &peer{
		Peer: o, link: l, gone: make(chan struct{}), keepAlive: make(chan uint16, 1), maxQoS: 2,
		recordDue: make(chan struct{}, 1),
	}
	pe.pace.PerSecond = o.MaxRate
	pe.retryTimer, pe.paceTimer = time.NewTimer(time.Hour), time.NewTimer(time.Hour)
	defer pe.retryTimer.Stop()
	defer pe.paceTimer.Stop()
	ns := newNamespace(ListenerOptions{Name: LinkListener}, new(usage), nil)
	ns.origin, ns.role, ns.rewrites = store.OriginBridge, pe, true
	c := linkConn{newConn(b, nc, ns), pe}
	c.client.ID, c.client.Username, c.client.HasUsername = l.mailbox.o.ID, o.Username,
		o.Username != ""
	c.client.Bridge, c.client.LoggedIn, c.client.Trusted = true, true, o.Username == ""
	c.version = o.Connect.Version
	if b.mode.inCluster() {
		c.withExtra()
	}
	if !b.connections.add(c.conn, func() { c.Init(&b.engine, nc, c) }) {
		return errors.Join(ErrClosed, nc.Close())
	}
	c.markSeen(time.Now())
	c.Start()
	defer context.AfterFunc(ctx, func() { c.Close(context.Cause(ctx)) })()
	c.attend()
	if !c.accepted() {
		return c.closeCause()
	}
	defer l.mailbox.deleteObsoleteMarks()
	return c.review()
}

// attend does what is due at a time, until the connection has ended: it sends PINGREQ, and the
// messages that had to wait, and it looks for answers that are missing.
func (c linkConn) attend() {
	pe := c.peer
	var seconds uint16
	select {
	case <-pe.gone:
		return
	case seconds = <-pe.keepAlive:
	}
	var due <-chan time.Time
	if seconds > 0 {
		t := time.NewTicker(time.Duration(seconds) * time.Second * 3 / 4)
		defer t.Stop()
		due = t.C
	}
	second := time.NewTicker(time.Second)
	defer second.Stop()
	for reported := fmt.Sprint(nil); ; {
		select {
		case <-pe.gone:
			return
		case <-due:
			c.ping()
		case <-pe.retryTimer.C:
			c.sendWaiting()
		case <-pe.paceTimer.C:
			c.sendWaiting()
		case <-pe.recordDue:
			c.tendRecord(false)
		case <-second.C:
			c.tendRecord(true)
			if cause := c.examine(); fmt.Sprint(cause) != reported && pe.Blocked != nil {
				reported = fmt.Sprint(cause)
				pe.Blocked(cause)
			}
		}
	}
}

// examine looks for answers that are missing, and returns why messages stand still, or nil.
func (c linkConn) examine() error {
	pe, now := c.peer, time.Now()
	subscribing, parked := !pe.subscribed.Load(), pe.waiting.Load()
	c.Lock()
	end := pe.flights.FindMissing(pe.Connect.Version, now)
	silent := now.Sub(c.seenAt()) >= c.b.options.Load().ConnectTimeout
	if subscribing && (silent || pe.flights.HasMissedFirstAnswers()) {
		end = errNoAnswer
	}
	// Answered pings show that another answer is missing. Each PINGRESP also retries the parked
	// messages, which are those of the other broker that wait for capacity here.
	// It makes the reader request the refused subscriptions again, too.
	needsPong := subscribing || parked || pe.resubscribing.isDue(now)
	mustPing := !pe.flights.AwaitsPong() && (needsPong || pe.flights.AwaitsLateAnswer(now))
	cause, due := pe.flights.Obstacle(now), pe.flights.HasDue()
	c.Unlock()
	if end != nil {
		c.Close(end)
	}
	if due {
		c.sendWaiting()
	}
	if mustPing {
		c.ping()
	}
	if cause == nil && parked {
		return errNoCapacityHere
	}
	return cause
}

func (c linkConn) ping() {
	bt := c.b.newBatch()
	defer bt.finish(nil)
	c.Lock()
	defer c.Unlock()
	if c.phase != session.Live {
		return
	}
	if !c.peer.flights.AwaitsPong() {
		c.peer.link.mailbox.record.Pinged(time.Now())
	}
	c.peer.flights.Pinged()
	bt.packet(c.conn, &mqtt.Pingreq{})
}

// request sends a packet to the other broker.
func (c linkConn) request(packets ...mqtt.Packet) {
	bt := c.b.newBatch()
	defer bt.finish(nil)
	c.Lock()
	defer c.Unlock()
	for _, p := range packets {
		if c.phase == session.Live {
			bt.packet(c.conn, p)
		}
	}
}

// connectPeer is Begin for a connection to another broker. It sends CONNECT, and takes the session
// after CONNACK. It then starts the keep alive, and returns the bytes that have arrived after
// CONNACK.
func (c linkConn) connectPeer() (rest []byte, err error) {
	defer c.containPanic(&err, nil)
	pe := c.peer
	deadline := time.Now().Add(c.b.options.Load().ConnectTimeout)
	if err := c.Net().SetDeadline(deadline); err != nil {
		return nil, err
	}
	memory := c.b.handshakes.Join(c.conn)
	defer memory.Release()
	if err := c.openLayers(deadline, memory); err != nil {
		return nil, err
	}
	c.introduce()
	asked := time.Now()
	if _, err := c.Net().Write(pe.Connect.Append(nil, c.version)); err != nil {
		return nil, err
	}
	in := handshake.NewReader(c.conn, memory, c.b.options.Load().MaxConnectSize)
	frame, err := in.Next()
	if err := c.b.countPacket(&in, frame, err); err != nil {
		return nil, err
	}
	var ack mqtt.Connack
	if mqtt.Type(frame[0]>>4) != mqtt.CONNACK {
		return nil, fmt.Errorf("%v instead of CONNACK: %w", mqtt.Type(frame[0]>>4),
			mqtt.ProtocolError)
	}
	if err := ack.DecodeAnswer(c.version, frame); err != nil {
		return nil, err
	}
	c.reportReceived(&ack)
	if ack.Reason != mqtt.Success {
		return nil, fmt.Errorf("%w: %w", errPeerRefuses, ack.Reason)
	}
	if err := c.Net().SetDeadline(time.Time{}); err != nil {
		return nil, err
	}
	roundTrip := time.Since(asked)
	pe.remoteClock = remoteClockOf(&ack, asked)
	if !ack.Resumes(&pe.Connect) {
		pe.link.lost.Store(true)
	}
	if pe.Accepted != nil {
		if err := pe.Accepted(&ack); err != nil {
			return nil, err
		}
	}
	seconds := c.agree(&ack)
	if err := c.takeMailbox(roundTrip); err != nil {
		return nil, err
	}
	c.markSeen(time.Now())
	pe.keepAlive <- seconds
	if c.keepAlive > 0 {
		c.b.wheel.Add(&c.timeout, c.conn, c.keepAlive)
	}
	return in.Unread(), nil
}

// agree applies the limits of the other broker. It returns the keep alive.
func (c linkConn) agree(ack *mqtt.Connack) (seconds uint16) {
	pe, p := c.peer, &ack.Properties
	pe.sessionPresent = !pe.link.lost.Load()
	_, pe.isUnio = findBridgeProperty(p)
	pe.flights.KeepsOrder = pe.isUnio
	seconds = pe.Connect.KeepAlive
	if p.Has(mqtt.PropServerKeepAlive) {
		seconds = p.ServerKeepAlive // [MQTT-3.2.2-21]
	}
	c.keepAlive = silenceLimit(seconds)
	c.takeLimits(p)
	if pe.MaxPacketSize > 0 {
		c.maxPacket = min(c.maxPacket, pe.MaxPacketSize)
	}
	if p.Has(mqtt.PropMaximumQoS) {
		pe.maxQoS = p.MaximumQoS
	}
	pe.noRetain = p.Has(mqtt.PropRetainAvailable) && p.RetainAvailable == 0
	return seconds
}

// takeMailbox gives the session of the mailbox to c, and sends the requests for subscriptions.
func (c linkConn) takeMailbox(roundTrip time.Duration) error {
	b, pe := c.b, c.peer
	box := &pe.link.mailbox
	sub := box.sub
	if !b.sessions.Hold(sub) {
		return ErrLinkClosed
	}
	defer b.sessions.Release(sub)
	if sub.mailbox.Load() != box || sub.conn.Load() != nil {
		return ErrLinkClosed
	}
	if err := c.fillRecord(); err != nil {
		return err
	}
	if sub.Ref() != 0 {
		c.expiry = store.ExpiryNever
	}
	at, err := b.sessions.attachStore(c.conn, heldSession{sub: sub})
	if err != nil {
		return err
	}
	// The other broker has lost its half of the session, so the stored QoS 2 states are void.
	if !pe.sessionPresent && sub.Ref() != 0 {
		b.forgetStates(sub.Ref(), at.Received)
		at.Received = nil
	}
	pe.link.lost.Store(false)
	if sub.Ref() != 0 {
		pe.earlier = b.countUnanswered(sub.Ref(), !pe.sessionPresent)
	}
	pe.noteUnanswered()
	// The last connection has ended with a message in trouble, so messages leave one at a time.
	if pe.link.careful.Load() {
		pe.flights.BeCareful(time.Now())
	}
	cfg, p := c.sessionConfig(b.options.Load(), c.ns, at), &pe.Connect.Properties
	// Mosquitto 2.0 exceeds the Receive Maximum of CONNECT, so it is not enforced.
	cfg.ReceiveMaximum, cfg.AliasMaximum = 65535, 0
	if p.Has(mqtt.PropTopicAliasMaximum) {
		cfg.AliasMaximum = p.TopicAliasMaximum
	}
	c.bindSession(sub, session.New(cfg))
	pe.session = &c.sess.Outbound
	id, oldestQoS := c.freeID()
	if pe.link.skipsAnnounce.Load() {
		pe.Announce = nil
	}
	if a := pe.Announce; a != nil {
		// Only at QoS 2 do the messages of an earlier connection stay in the other broker's window.
		if oldestQoS == 2 && pe.sessionPresent {
			a.QoS = 0
		}
		a.PacketID = id
		if a.QoS > 0 { // it is in flight, as all others, but in no queue
			c.sess.Sent(&store.Delivery{PacketID: id, QoS: a.QoS}, len(a.Payload), store.Sent)
			b.counters.count(inFlight, 1)
			pe.announced = id
		}
		id = before(id)
	}
	box.record.Connected(box.o.TwoWay != nil, roundTrip, c.remoteWindow(), time.Now())
	c.Lock()
	c.joinTraces()
	c.phase.Enter(session.Live)
	c.Unlock()
	sub.conn.Store(c.conn)
	c.b.router.ReturnToGroups(sub)
	c.marks.Or(markAccepted)
	c.b.mode.notePresence(sub)
	if pe.Announce != nil {
		c.request(pe.Announce)
	}
	c.request(pe.subscriptions(id)...)
	c.Lock()
	pe.ready = true
	c.Unlock()
	c.sendWaiting()
	c.answered()
	return nil
}

// remoteWindow returns how many messages the other broker sends without an acknowledgement, at
// least. A broker with a smaller window than the usual one also has that as its Receive Maximum.
func (c linkConn) remoteWindow() int {
	const usual = 20
	if c.version < mqtt.V5 {
		return 1
	}
	return int(min(usual, c.receiveMaximum, c.peer.Connect.Properties.ReceiveMaximum))
}

// forgetStates makes a session begin anew with its messages, because the other broker has lost its
// half of the session. That broker has no message at QoS 2 any more for which PUBREL is due, and it
// uses the packet ids of received for other messages.
func (b *Broker) forgetStates(ref store.Ref, received map[uint16]uint64) {
	bt := b.newBatch()
	defer bt.finish(nil)
	for id := range received {
		bt.stage().Release(ref, id)
	}
	buffer := make([]store.Delivery, 0, 64)
	for last := uint64(0); ; {
		// Next would stop where the store has read to, and count the messages as taken.
		part, _ := b.store.Peek(ref, last, buffer) // A store reports its own failure.
		for i := range part {
			last = part[i].Ordinal
			if part[i].State == store.Queued {
				return // as all after it
			}
			if part[i].State == store.Released {
				bt.stage().Unrelease(ref, last)
			}
		}
		if len(part) < cap(buffer) {
			return
		}
	}
}

// freeID returns a packet id that no message in flight has, and that none gets soon. Ids below it
// are free, too. oldestQoS is that of the first message in the stored queue, or 0.
func (c linkConn) freeID() (id uint16, oldestQoS byte) {
	if c.sub.Ref() == 0 {
		return before(c.sess.NextID()), 0
	}
	var buffer [1]store.Delivery
	first := c.b.store.Next(c.sub.Ref(), 0, buffer[:0])
	if len(first) == 0 {
		return 65535, 0
	}
	return before(first[0].PacketID), first[0].QoS
}

// before returns the packet id that precedes id. It wraps around, because 0 is no packet id.
func before(id uint16) uint16 {
	if id <= 1 {
		return 65535
	}
	return id - 1
}

// handleAnswer handles a packet that only servers send.
func (c linkConn) handleAnswer(frame []byte, bt *batch) error {
	switch mqtt.Type(frame[0] >> 4) {
	case mqtt.SUBACK:
		var p mqtt.Suback
		if err := p.Decode(c.version, frame); err != nil {
			return err
		}
		c.reportReceived(&p)
		return c.answer(p.PacketID, p.Reasons)
	case mqtt.UNSUBACK:
		var p mqtt.Unsuback
		if err := p.Decode(c.version, frame); err != nil {
			return err
		}
		c.reportReceived(&p)
		return c.answer(p.PacketID, nil)
	case mqtt.PINGRESP:
		var p mqtt.Pingresp
		if err := p.Decode(c.version, frame); err != nil {
			return err
		}
		c.reportReceived(&p)
		c.Lock()
		c.peer.flights.Ponged()
		c.notePong()
		c.Unlock()
		c.resubscribe()
		return c.unpark(bt)
	case mqtt.DISCONNECT:
		var p mqtt.Disconnect
		if err := p.Decode(c.version, frame); err != nil {
			return err
		}
		c.reportReceived(&p)
		return fmt.Errorf("%w: %w", errPeerEnded, p.Reason)
	default:
		return mqtt.ProtocolError
	}
}

// prepare changes a PUBLISH to the other broker to what that broker accepts. It returns false if
// that is not possible. A message that a newer one may have overtaken is sent, but not retained.
func (pe *peer) prepare(p *mqtt.Publish, d *store.Delivery) bool {
	if pe.noRetain || p.Retain && d.Message != nil && pe.link.mailbox.record.IsOutdated(d) {
		p.Retain = false
	}
	if pe.Outgoing != nil {
		pe.Outgoing(p)
	}
	return pe.Fits == nil || pe.Fits(p)
}

// resume changes a delivery from the store to what the other broker still needs, and reports
// whether it needs it at all. The caller holds the lock of the connection.
func (pe *peer) resume(d *store.Delivery) bool {
	if d.State == store.Released && !pe.sessionPresent {
		d.State = store.Sent // The other broker has lost the message, so PUBLISH is sent again.
	}
	if d.State == store.Sent && !pe.sessionPresent && pe.Resent != nil {
		pe.Resent()
	}
	// The message is about to count among the flights of this connection instead.
	if d.State == store.Sent && pe.earlier > 0 {
		pe.earlier--
		pe.noteUnanswered()
	}
	if !pe.needsCopy(d) {
		pe.session.Skip(d)
		return false
	}
	d.QoS = min(d.QoS, pe.maxQoS)
	// A copy for a Unio may need an answer although its line has QoS 0: see repeatUnconfirmed.
	if pe.MaxQoS != nil && d.State != store.Released && (!pe.isUnio || !link.IsCopy(d.Message)) {
		d.QoS = min(d.QoS, pe.MaxQoS(d.Message))
	}
	return true
}

// acknowledged reports a refusal of a message in flight to Rejected, or to Unannounced if the
// message is Announce. A failed PUBCOMP is no refusal, because PUBREC has accepted the message. The
// caller holds the lock of the connection.
func (pe *peer) acknowledged(a *mqtt.Ack, out session.Outcome) {
	report := pe.Rejected
	if a.PacketID == pe.announced && out.Done {
		pe.announced, pe.hasJustRefusedAnnounce = 0, a.Reason.Failed()
		if pe.Unannounced != nil {
			report = pe.Unannounced
		}
	}
	if a.Reason.Failed() && a.Kind != mqtt.PUBCOMP && report != nil {
		report(a.Reason)
	}
}
