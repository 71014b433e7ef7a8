package broker

import (
	"math"
	"slices"

	"github.com/uniomq/unio/broker/internal/mount"
	"github.com/uniomq/unio/broker/internal/retained"
	"github.com/uniomq/unio/internal/lib/cores"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/topic"
)

// A new subscription gets the retained messages that match its filter. The broker does not collect
// them all at once. It keeps a cursor for each subscription, and searches for more messages when
// there is room for them. So a subscription needs little memory, however many messages match. The
// search leaves out messages that were retained after the subscription, because the client has
// received them as normal messages.
//
// If the session is stored, messages at QoS 1 and 2 go through its queue in the store, like all
// other messages. The broker puts a few of them at a time into the queue: the first ones in the
// transaction that stores the subscription, and the next ones after these have been sent. When the
// connection ends, the broker puts the rest into the queue, as far as the queue has room.
//
// A long search does not run in an event loop. conn.Room continues it in a goroutine. Such searches
// use at most half of the processors. When they have cost more than one pass over all names, Room
// makes such a pass for many subscriptions together, see topic.Survey.

// backlog has the subscriptions of a connection that have not received all their retained messages
// yet. The lock of the connection guards it.
type backlog struct {
	cursors  []*retainedCursor // their messages are sent in this order
	byFilter map[string]*retainedCursor
	// number of SUBSCRIBEs without SUBACK yet; retained messages are sent only after SUBACK
	opening int
	staged  bool // a transaction that puts messages into the queue is not finished yet
	// ordinal of the last retained message in the queue; the next ones follow when it has been sent
	until  uint64
	full   bool // the queue had no room; the search continues after the client has taken a message
	takes  int  // how often the client has taken messages from the queue
	search bool // only Room may continue the search, because it is long

	// In a cluster a message may arrive before it is retained here. newer has the topics of such
	// messages, with what begun was then. So the older retained message does not follow.
	newer map[string]int
	begun int // number of searches

	forgotten int  // how often newer was emptied
	fetching  bool // see askForPage

	spent  int           // names that Room has examined since the last survey
	survey *topic.Survey // that Room is making; nil: none
}

// retainedCursor is the position of a subscription in the search for its retained messages.
type retainedCursor struct {
	topic.Cursor
	filter  string // the filter of the subscription
	options mqtt.SubscribeOptions
	id      uint32 // subscription identifier
	serial  uint64 // number of the newest retained message when the client subscribed
	number  int    // backlog.begun, with this search
	ending  bool   // the client has unsubscribed; the cursor stays until UNSUBACK
	// only messages at QoS 0 are missing, because the session has got the others through its queue
	unqueued bool
	page     *fetchedPage // may be nil
}

// stagedRetained describes the retained messages that one transaction puts into a queue for one
// cursor.
type stagedRetained struct {
	c        *conn
	cursor   *retainedCursor
	serial   uint64 // the cursor's serial at that time; it changes if the client subscribes again
	takes    int    // the backlog's takes at that time
	from, to int    // the range of these messages in the commands of the transaction
}

const (
	// searchSteps is how many topic names a batch may examine, and roomSteps how many a batch of
	// Room.
	searchSteps = 512
	roomSteps   = 4096
	// A survey begins if surveyCursors wait, and the searches have cost as much as surveyCost
	// passes over all names.
	surveyCursors, surveyCost = 8, 2
	// restSteps is how many topic names keepRest examines when a connection ends.
	restSteps = 64 << 10
	// retainedChunk is how many messages a search returns, or puts into a queue, at once.
	retainedChunk = 64
	// backlogBuffer is a size in bytes. While the output has more, no retained messages are added.
	backlogBuffer = 64 << 10
)

// backlog returns the backlog of c, or nil if there is none. The caller holds the lock of c.
func (c *conn) backlog() *backlog {
	if c.waits == nil {
		return nil
	}
	return c.waits.backlog
}

// withBacklog returns the backlog of c, and makes it first if necessary. The caller holds the lock
// of c.
func (c *conn) withBacklog() *backlog {
	w := c.withWaits()
	if w.backlog == nil {
		w.backlog = &backlog{byFilter: make(map[string]*retainedCursor)}
	}
	return w.backlog
}

// expect starts the search for the retained messages of a subscription. rest is the filter without
// $share and the group. If there is a search for this filter, it starts again. The caller holds the
// lock of c.
func (c *conn) expect(
	filter, rest string, o mqtt.SubscribeOptions, id uint32,
) *retainedCursor {
	bl := c.withBacklog()
	cur := bl.byFilter[filter]
	if cur == nil {
		cur = new(retainedCursor)
		bl.cursors, bl.byFilter[filter] = append(bl.cursors, cur), cur
		c.b.counters.retainedPending.Add(1)
	}
	bl.begun++
	*cur = retainedCursor{
		Cursor: topic.NewCursor(rest), filter: filter, options: o, id: id,
		serial: c.b.retained.Serial(), number: bl.begun,
	}
	if c.b.mode.sharesStore() {
		// Another broker may have routed a newer message before it knew the subscription. The
		// client rather gets it twice.
		cur.serial = math.MaxUint64
	}
	return cur
}

// retainsNothing reports whether a short search shows that no retained message matches a filter.
// Most subscriptions then need no backlog.
func (bt *batch) retainsNothing(filter string) bool {
	cursor, steps := topic.NewCursor(filter), 4
	found, more := retained.Tree(bt.b.retained).Next(&cursor, bt.found[:0:1], &steps)
	clear(found)
	return len(found) == 0 && !more
}

// ending records that the client has unsubscribed from filter. It reports whether retained messages
// for the subscription may be left. The broker still sends them until UNSUBACK. So a client that
// sends SUBSCRIBE and UNSUBSCRIBE together gets the retained messages.
func (c *conn) ending(filter string) bool {
	c.Lock()
	defer c.Unlock()
	bl := c.backlog()
	if bl == nil || bl.byFilter[filter] == nil {
		return false
	}
	bl.byFilter[filter].ending = true
	return true
}

// unexpect ends the searches for subscriptions that have ended. The caller holds the lock of c.
func (c *conn) unexpect(filters ...string) {
	bl := c.backlog()
	if bl == nil {
		return
	}
	for _, filter := range filters {
		if cur := bl.byFilter[filter]; cur != nil && cur.ending {
			// the client has not subscribed again
			c.b.remove(bl, slices.Index(bl.cursors, cur))
		}
	}
}

// remove removes cursor i from the backlog. The caller holds the lock of its connection.
func (b *Broker) remove(bl *backlog, i int) {
	delete(bl.byFilter, bl.cursors[i].filter)
	if i == 0 {
		bl.cursors[0] = nil
		bl.cursors = bl.cursors[1:]
	} else {
		bl.cursors = slices.Delete(bl.cursors, i, i+1)
	}
	b.counters.retainedPending.Add(-1)
}

// takeBacklog removes the backlog of a connection that has ended, and returns the remaining
// cursors.
func (c *conn) takeBacklog() (left []*retainedCursor) {
	c.Lock()
	defer c.Unlock()
	if bl := c.backlog(); bl != nil {
		left, c.waits.backlog = bl.cursors, nil
		c.b.counters.retainedPending.Add(-int64(len(left)))
	}
	return left
}

// sendRetained sends retained messages as far as there is room. Its searches examine at most
// bt.steps topic names. The caller holds the lock of c.
func (c *conn) sendRetained(bt *batch) {
	bl := c.backlog()
	if bl == nil || bl.staged || bl.full || bl.search || c.cursor < bl.until {
		return
	}
	if bl.opening > 0 && c.b.mode.sharesStore() {
		return // until SUBACK, messages that were routed without the subscription may be retained
	}
	chunk := bt.commands() + chunkOf(c.sub.queueLimit(bt.o))
	for i := 0; i < len(bl.cursors); {
		cur := bl.cursors[i]
		if bt.steps <= 0 {
			if bl.opening == 0 {
				bl.search = true
				c.WantRoom()
				bt.mark(c)
			}
			return
		}
		found, more, ok := bt.nextRetained(cur, &bt.steps)
		if !ok {
			c.askForPage(bl, cur)
			return
		}
		from := bt.commands()
		room := c.sendFound(bt, cur, found, chunk)
		clear(found)
		if to := bt.commands(); to > from {
			bl.staged = true
			bt.commit.staged = append(bt.commit.staged,
				stagedRetained{c, cur, cur.serial, bl.takes, from, to})
		}
		switch {
		case !room && (bl.opening == 0 || bt.commands() == chunk):
			return
		case !room || !more && bl.staged:
			// the cursor stays until the store has reported that the queue had room
			i++
		case !more:
			c.b.remove(bl, i)
		}
	}
	if len(bl.cursors) == 0 && bl.opening == 0 {
		c.waits.backlog = nil // an idle connection does not keep its memory
	}
}

// surveys continues or begins a survey for the backlog of c, and reports whether it has. Room then
// does nothing else for the backlog, and is called again. The caller holds the lock of c.
func (c *conn) surveys(bt *batch, bl *backlog) bool {
	remote := &c.b.cluster.remote
	remote.RLock()
	defer remote.RUnlock()
	if !remote.shards.Empty() { // the tree lacks names
		bl.survey = nil
		return false
	}
	if bl.survey == nil {
		if len(bl.cursors) < surveyCursors || bl.spent <= surveyCost*c.b.retained.Len() {
			return false
		}
		bl.survey, bl.spent = topic.NewSurvey(), 0
		for _, cur := range bl.cursors {
			if !bl.survey.Add(&cur.Cursor) {
				break
			}
		}
	}
	if !retained.Tree(c.b.retained).Survey(bl.survey, roomSteps) {
		bl.survey = nil
	}
	c.WantRoom()
	bt.mark(c)
	return true
}

// sendFound sends the messages that a search has found, or puts them into the queue of a stored
// session. If there is no room for all of them, it moves the cursor back to the first message that
// it could not use, and returns false. The transaction may have chunk commands at most. The caller
// holds the lock of c.
func (c *conn) sendFound(bt *batch, cur *retainedCursor, found []*retained.Entry, chunk int) bool {
	var d store.Delivery // It escapes to the heap, so all messages share one.
	for _, r := range found {
		m := r.Message
		qos, ok := c.wants(bt, cur, r)
		if !ok || c.backlog().newer[m.Topic] >= cur.number {
			continue
		}
		d = cur.delivery(m, qos)
		if c.sub.Ref() != 0 && qos > 0 {
			if bt.commands() == chunk || c.Meter != nil && (chargedConn{c}).awaitsStore() {
				cur.Back(m.Topic)
				return false
			}
			bt.enqueueRetained(c.sub, d)
			continue
		}
		full := c.Load() >= min(backlogBuffer, bt.maxBuffered())
		if full || c.backlog().opening > 0 || qos > 0 && !c.sess.CanSend(c.sess.NextID()) ||
			c.ns.role.holds(bt, qos) || c.Meter != nil && (chargedConn{c}).postpones(bt) ||
			c.holds(bt, len(m.Payload)) {
			if full {
				c.WantRoom()
			}
			cur.Back(m.Topic)
			return false
		}
		if qos > 0 {
			d.PacketID = c.sess.NextID()
		}
		c.forward(bt, &d)
	}
	return true
}

// wants reports whether the subscription gets a retained message, and at which QoS.
func (c *conn) wants(bt *batch, cur *retainedCursor, r *retained.Entry) (qos byte, ok bool) {
	m, o := r.Message, cur.options
	if r.Serial > cur.serial || o.NoLocal() && c.b.sessionOf(m) == c.sub.key ||
		mount.Hides(c.ns.MountPoint, cur.filter, m.Topic) {
		return 0, false
	}
	if qos, ok = c.ns.role.wants(m, bt.o.deliveryQoS(m.QoS, o)); !ok || cur.unqueued && qos > 0 {
		return 0, false
	}
	if !bt.mayStillPublish(m, c.client) {
		c.b.drop(c.sub, DropUnauthorized, m.Topic, m.ClientID)
		return 0, false
	}
	return qos, true
}

// delivery returns the delivery of a retained message to the subscription [MQTT-3.3.1-8].
func (cur *retainedCursor) delivery(m *store.Message, qos byte) store.Delivery {
	return store.Delivery{Message: m, SubscriptionID: cur.id, QoS: qos, Retain: true}
}

// chunkOf returns how many retained messages may be put at once into a queue with this limit. If
// the limit is in bytes, it is one message. Otherwise the queue could refuse a large message and
// accept a smaller one after it, and the order would be lost.
func chunkOf(limit store.Limit) int {
	switch {
	case limit.Bytes > 0:
		return 1
	case limit.Messages == 0:
		return retainedChunk
	}
	return min(retainedChunk, max(limit.Messages/2, 1))
}

// afterCommit handles the results of a transaction that has put retained messages into queues. If a
// queue had no room for a message, the cursor moves back to it.
func afterCommit(staged []stagedRetained, tx *store.Tx) {
	for _, s := range staged {
		s.c.Lock()
		bl := s.c.backlog()
		if bl == nil {
			s.c.Unlock()
			continue
		}
		bl.staged = false
		back := s.cursor.serial != s.serial
		for i := s.from; i < s.to; i++ {
			cmd := &tx.Commands[i]
			if cmd.Dropped && !back {
				s.cursor.Back(cmd.Delivery.Message.Topic)
				// if the client has taken messages since then, there may be room again
				back, bl.full = true, bl.takes == s.takes
			}
			cmd.Dropped = false // not reported as dropped: the search finds the message again
			bl.until = max(bl.until, cmd.Ordinal)
		}
		s.c.Unlock()
	}
}

// taken records that the client has taken messages from the queue of the session. The caller holds
// the lock of c.
func (c *conn) taken() {
	if bl := c.backlog(); bl != nil {
		bl.full = false
		bl.takes++
	}
}

// pumpStaged continues to send to the connections that have waited for afterCommit.
func pumpStaged(bt *batch, staged []stagedRetained) {
	var last *conn
	for _, s := range staged {
		if s.c != last {
			last = s.c
			last.Lock()
			last.pump(bt)
			last.Unlock()
		}
	}
}

// keepRest puts the retained messages that were not sent yet into the queue of the session, as far
// as the queue has room. It is called when the connection has ended.
func (c *conn) keepRest(bt *batch, left []*retainedCursor) {
	steps := restSteps
	limit := bt.o.MaxQueuedMessages
	if limit == 0 {
		limit = restSteps
	}
	for _, cur := range left {
		cur.dropPage() // the queue may have newer messages
		for more := cur.options.QoS() > 0; more; {
			found, goesOn, ok := bt.nextRetained(cur, &steps)
			more = goesOn && (ok || c.fetchRest(cur, bt.now.Add(restLookup)))
			for _, r := range found {
				qos, ok := c.wants(bt, cur, r)
				switch {
				case !ok || qos == 0:
				case c.Meter != nil && c.Meter.OutrunsStore(1):
					c.b.drop(c.sub, DropQueueFull, r.Message.Topic, r.Message.ClientID)
				default:
					bt.enqueueRetained(c.sub, cur.delivery(r.Message, qos))
				}
			}
			clear(found)
			if steps <= 0 || bt.commands() >= limit {
				return
			}
		}
	}
}

// searches returns how many connections may search in Room at once. The other half of the
// processors is left for all other work.
func searches() int { return max(cores.Count()/2, 1) }
