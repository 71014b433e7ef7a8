package broker

import (
	"fmt"

	"github.com/uniomq/unio/broker/internal/delay"
	"github.com/uniomq/unio/broker/internal/link"
	"github.com/uniomq/unio/broker/internal/netio"
	"github.com/uniomq/unio/broker/internal/session"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/topic"
)

// linkConn is the connection of a Link: a conn with a peer. It is the netio.Owner, so it has its
// own beginning and end. PUBLISH and its acknowledgements are the same in both directions, so they
// take the path of clients, with the peer as its role.
type linkConn struct {
	*conn
	peer *peer
}

// Begin implements netio.Owner.
func (c linkConn) Begin() error {
	rest, err := c.connectPeer()
	if err == nil && len(rest) > 0 {
		_, err = c.Received(rest, nil)
	}
	return err
}

// Received implements netio.Owner.
func (c linkConn) Received(p []byte, r netio.Round) (work func() error, err error) {
	// The rest of a PUBLISH that is too large is discarded, and only counted.
	rest := c.peer.skipped(p)
	c.b.counters.count(bytesReceived, int64(len(p)-len(rest)))
	return c.conn.Received(rest, r)
}

// Closing implements netio.Owner. It tells the other broker to publish the will.
func (c linkConn) Closing(cause error) {
	if was := c.enterClosing(cause); was == session.Live && c.version == mqtt.V5 {
		c.Output().Add((&mqtt.Disconnect{Reason: mqtt.DisconnectWithWill}).Append(nil, mqtt.V5))
	}
}

// Gone implements netio.Owner. It lets Link.Run return.
func (c linkConn) Gone(cause error) {
	defer close(c.peer.gone)
	c.finish(cause, false)
}

func (pe *peer) handle(of *conn, frame []byte, bt *batch) error {
	c := linkConn{of, pe}
	pe.hasJustRefusedAnnounce = false
	switch mqtt.Type(frame[0] >> 4) {
	case mqtt.PUBLISH:
		return c.handlePublish(frame, bt)
	case mqtt.PUBREL:
		return c.handlePubrel(frame, bt)
	case mqtt.PUBACK, mqtt.PUBREC, mqtt.PUBCOMP:
		return c.handleAck(frame, bt)
	default:
		return c.handleAnswer(frame, bt)
	}
}

// handleAck handles the other broker's PUBACK, PUBREC or PUBCOMP. A message that it refuses only
// for now stays in flight, and is sent again. A refusal with a reason code that the packet must not
// have is tolerated, because Mosquitto sends one.
func (c linkConn) handleAck(frame []byte, bt *batch) error {
	a := &bt.ack
	if err := a.Decode(c.version, frame); err != nil && !c.peer.excuses(a, frame) {
		return err
	}
	c.reportReceived(a)
	c.Lock()
	defer c.Unlock()
	if c.isTooLate(a) {
		return nil
	}
	refusal := c.peer.refusalIn(a)
	if c.peer.flights.Keeps(a, bt.now) {
		c.pump(bt)
		return nil
	}
	c.peer.noteUnanswered()
	out, err := c.sess.Acknowledge(a)
	if err != nil {
		return err
	}
	if out.Known {
		c.peer.acknowledged(a, out)
		c.peer.keep(bt, refusal)
	}
	c.afterAck(bt, out)
	if !c.peer.link.mailbox.record.IsEmpty() {
		c.peer.recordChanged()
	}
	return nil
}

// handlePublish handles a PUBLISH of the other broker. A topic beyond this broker's limits is a
// counted drop, and an unsupported retain flag is cleared. Neither ends the connection, because the
// other broker cannot know these limits, and would repeat the message for ever.
func (c linkConn) handlePublish(frame []byte, bt *batch) error {
	pe, p := c.peer, &bt.publish
	if _, err := c.receivePublish(frame, bt); err != nil { // it has no Allowance
		return err
	}
	if err := topic.ValidName(p.Topic); err != nil {
		return fmt.Errorf("%w: %w", err, mqtt.TopicNameInvalid)
	}
	if pe.isUnio && p.QoS == 0 && string(p.Topic) == unretainedTopic {
		c.repeatUnconfirmed(string(p.Payload) == refusedValue)
		return nil
	}
	var digest uint64
	if p.QoS == 2 {
		digest = session.Digest(p)
		if fresh, err := c.acceptOnce(bt, digest); !fresh {
			return err
		}
	}
	takeResentMark(p) // Another kind of broker may have retained it.
	// A message is taken if it needs no routing: Incoming or an Interceptor has consumed it.
	code, taken, verdict := mqtt.Success, true, link.Accepted
	switch {
	case pe.Incoming != nil && !pe.Incoming(p):
		if pe.Lost != nil && pe.Lost(p) {
			c.dropIncoming(DropRefused, p.Topic)
			code = mqtt.TopicNameInvalid
		}
	case c.b.options.Load().checkTopic(p.Topic) != nil:
		c.dropIncoming(DropRefused, p.Topic)
		code = mqtt.TopicNameInvalid
	default:
		verdict = c.judgeIncoming(p)
		if verdict == link.Replaced {
			break
		}
		p.Retain = p.Retain && !c.b.options.Load().RefuseRetained
		code, taken = c.admit(bt, p)
	}
	if code.Failed() || taken {
		c.addAck(bt, p, digest, code)
		return nil
	}
	// A replay is a retained message that this broker has already. Logs and flows skip it.
	bt.isReplay = bt.delay == delay.None && c.isReplay(bt, p)
	defer func() { bt.isReplay = false }()
	if p.QoS > 0 {
		return c.receive(bt, p, digest, verdict == link.Conflict)
	}
	if verdict == link.Conflict {
		defer c.repeatWinner(bt, p)
	}
	return c.routePublish(bt, p, digest)
}

func (pe *peer) hello() *mqtt.Connect  { return new(pe.Connect) }
func (pe *peer) pulled(ordinal uint64) { pe.link.mailbox.left(ordinal) }

// pumps reports whether queued messages may be sent, which is so once the SUBSCRIBEs have left. It
// first repeats a message that the other broker has refused or not answered, if one is due.
func (pe *peer) pumps(c *conn, bt *batch) bool {
	if pe.ready {
		linkConn{c, pe}.repeat(bt)
	}
	return pe.ready
}

// outbound lowers the QoS of d to the other broker's maximum. early says that the SUBSCRIBEs have
// not left yet. held says that d must wait for a retry, a limit or, with MaxRate, for the messages
// that wait before it.
func (pe *peer) outbound(bt *batch, d *store.Delivery) (early, held bool) {
	d.QoS = min(d.QoS, pe.maxQoS)
	return !pe.ready, pe.holds(bt, d.QoS) || pe.MaxRate > 0 && pe.session.Waiting() > 0
}

// changePeer calls change with the lock of the connection, if the session is that of a connected
// Link.
func (s *subscriber) changePeer(change func(linkConn)) {
	c := s.conn.Load()
	if c == nil {
		return
	}
	if pe, isLink := c.ns.role.(*peer); isLink {
		c.Lock()
		defer c.Unlock()
		change(linkConn{c, pe})
	}
}
