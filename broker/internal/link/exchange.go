package link

import (
	"cmp"
	"hash/crc32"
	"time"
)

const (
	// syncTime is after how long a broker is taken to have synced a message at QoS 0.
	syncTime = 2 * time.Second
	// pongSlack is how much longer than the shortest round trip a PINGRESP may take on a free link.
	pongSlack = 100 * time.Millisecond
	// A backlog brings at least one message for each round trip and ackTime.
	ackTime = 200 * time.Millisecond
	// The doubt ends after quietPongs answers to PINGREQ without a backlog between them, and after
	// maxDoubt at the latest. That begins anew with each message that is known to have waited.
	quietPongs, maxDoubt = 3, time.Minute
)

// exchange is what a Record knows about the latest connection.
//
// A connection begins in doubt. The other broker sends the changes that it has queued, and its
// retained messages in answer to SUBSCRIBE. These may arrive long after it has acknowledged a newer
// change of this broker, and nothing marks their end.
type exchange struct {
	connection int
	began      time.Time // This is when maxDoubt has begun.
	isInDoubt  bool
	quiet      int       // So many answers to PINGREQ have come since the last sign of a backlog.
	arrived    int       // So many messages have come since the last of them.
	lastQuiet  time.Time // Answers that come in quick succession count as one.
	hasWaited  bool      // A message that has waited has come since the last of them.
	// received counts the messages of the other broker, which sends at least window of them without
	// an acknowledgement.
	received, window int

	pinged    time.Time     // This is when the PINGREQ has left whose answer comes next, or zero.
	roundTrip time.Duration // This is the shortest time that an answer has taken.
	lastTrip  time.Duration // This is the time that the latest one has taken.
	answered  uint64        // The stored queue has nothing left up to this ordinal.
}

// Digest returns a sum of a payload that is never 0.
func Digest(payload []byte) uint64 { return 1<<32 | uint64(crc32.ChecksumIEEE(payload)) }

// Connected begins a connection. hasTwoWay says that some topics go both ways. roundTrip is how
// long CONNACK has taken. window is how many messages the other broker sends at once, at least.
func (r *Record) Connected(hasTwoWay bool, roundTrip time.Duration, window int, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.exchange = exchange{
		connection: r.connection + 1, began: now, lastQuiet: now, isInDoubt: hasTwoWay,
		roundTrip: roundTrip, window: window,
	}
	r.lastCopy = 0
}

// Disconnected notes that the changes that have left without an acknowledgement to come may be
// lost.
func (r *Record) Disconnected() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, s := range [...]stage{direct, unread, unsynced, unretained} {
		for c := r.oldest(s); c != nil; c = r.oldest(s) {
			r.makeLacking(c)
		}
	}
	// The queue forgets a message at QoS 0 when it leaves, even behind one without an answer.
	for e := r.byStage[queued].Front(); e != nil; {
		c := e.Value.(*Change)
		e = e.Next()
		if c.hasLeft && c.QoS == 0 {
			r.makeLacking(c)
		}
	}
}

// RepeatUnconfirmed has the changes sent again that have left at QoS 0, and that the other broker
// may not have retained. If that has refused one, they leave at once and at QoS 1, so that its
// answers tell which. Otherwise its clients have them, and they wait for the next connection.
func (r *Record) RepeatUnconfirmed(isRefused bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, s := range [...]stage{unread, queued} {
		for e := r.byStage[s].Front(); e != nil && e.Value.(*Change).hasLeft; {
			c := e.Value.(*Change)
			e = e.Next()
			switch {
			case c.QoS > 0:
			case isRefused:
				c.QoS = 1
				r.makeLacking(c)
			default:
				r.move(c, unretained)
			}
		}
	}
}

// AwaitsPong reports whether the answer to a PINGREQ that leaves now would confirm a change.
// isUrgent says that the other broker may change its topic, and would be overruled until then.
func (r *Record) AwaitsPong(now time.Time) (awaits, isUrgent bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	newest, c := r.byStage[unread].Back(), r.oldest(unsynced)
	awaits = r.isInDoubt || newest != nil || c != nil && now.Sub(c.since) >= syncTime
	return awaits, newest != nil && newest.Value.(*Change).IsTwoWay
}

// Pinged notes a PINGREQ that leaves while no other one awaits its answer. With a zero time, the
// next answer confirms nothing.
func (r *Record) Pinged(now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.pinged = now
	for e := r.byStage[unread].Front(); e != nil; e = e.Next() {
		e.Value.(*Change).isPinged = true
	}
}

// Ponged notes a PINGRESP, which shows that the other broker has read what has left before the
// PINGREQ. newest is the ordinal of the last message in the stored queue. isQuiet says that the
// other broker has answered each SUBSCRIBE, and that none of its messages waits for room.
func (r *Record) Ponged(newest uint64, isQuiet bool, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	pinged := r.pinged
	if pinged.IsZero() {
		return
	}
	r.pinged = time.Time{}
	r.lastTrip = now.Sub(pinged)
	r.roundTrip = min(r.roundTrip, r.lastTrip)
	for c := r.oldest(unsynced); c != nil && pinged.Sub(c.since) >= syncTime; {
		r.deliver(c, newest)
		c = r.oldest(unsynced)
	}
	for c := r.oldest(unread); c != nil && c.isPinged; c = r.oldest(unread) {
		c.since = now
		r.move(c, unsynced)
	}
	if passed := now.Sub(r.lastQuiet); passed >= time.Second/2 {
		r.quiet++
		if !isQuiet || time.Duration(r.arrived)*(r.roundTrip+ackTime) >= passed {
			r.quiet = 0
		}
		if r.isInDoubt && r.quiet > 0 && !r.hasWaited {
			r.settleDelivered()
		}
		r.lastQuiet, r.arrived, r.hasWaited = now, 0, false
	}
	if r.isInDoubt && (r.quiet >= quietPongs || now.Sub(r.began) >= maxDoubt) {
		r.endDoubt()
	}
}

// settleDelivered is called when the other broker seems to have no backlog. That is too little to
// end the doubt, but enough to keep it from passing on to the next connection.
func (r *Record) settleDelivered() {
	for e := r.byStage[delivered].Front(); e != nil; e = e.Next() {
		c := e.Value.(*Change)
		c.settledOn = cmp.Or(c.settledOn, r.connection)
	}
}

func (r *Record) endDoubt() {
	r.isInDoubt = false
	for e := r.byStage[delivered].Front(); e != nil; {
		c := e.Value.(*Change)
		e = e.Next()
		if r.isSpent(c) {
			r.remove(c)
		}
	}
}

// A Verdict says what becomes of a retained message of the other broker.
type Verdict uint8

// The verdicts.
const (
	// Accepted says that it is retained here.
	Accepted Verdict = iota
	// Replaced says that it is the replay of a value that this broker has replaced.
	Replaced
	// Conflict says that both brokers have changed its topic. The change of this one wins.
	Conflict
)

// An Arrival is a message of the other broker.
type Arrival struct {
	Topic, Payload []byte // The topic is the one that it has here.
	// IsDup says that an earlier connection may have carried it.
	IsDup bool
	// IsOfUnio says that the other broker tells which messages have waited. ReceivedAt is then the
	// date of such a one, by the clock here, and otherwise 0.
	IsOfUnio   bool
	ReceivedAt int64
}

// NoteArrival is called for each message of the other broker, to find out whether that has a
// backlog. Unless it is a Unio, their rate must tell.
func (r *Record) NoteArrival(a *Arrival, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.received++
	if !a.IsOfUnio {
		r.arrived++
	} else if a.ReceivedAt != 0 {
		r.quiet, r.began, r.hasWaited = 0, now, true
	}
}

// Judge is called for each retained message of the other broker.
func (r *Record) Judge(a *Arrival, now time.Time) Verdict {
	r.mu.Lock()
	defer r.mu.Unlock()
	c := r.changes[string(a.Topic)]
	if c == nil || !c.IsTwoWay || c.isSuperseded || c.has(a.Payload) {
		return Accepted
	}
	digest := Digest(a.Payload)
	isSettled := c.settledOn != 0 && c.settledOn < r.connection && !a.IsDup
	// A replay is never empty, and a Unio says that it has waited unless its value is brand new.
	mayBeReplay := len(a.Payload) > 0 && (!a.IsOfUnio || a.ReceivedAt != 0)
	isKnown := digest == c.Replaced || digest == c.sentBefore
	if r.isInDoubt && !isSettled && mayBeReplay && isKnown {
		return Replaced
	}
	isOlder := a.ReceivedAt != 0 && a.ReceivedAt < c.Message.Accepted
	mayBeOlder := r.isInDoubt && !isSettled && (c.connection != r.connection || isOlder)
	if !r.hasCrossed(c, now) && !mayBeOlder {
		c.isSuperseded = true
		r.move(c, delivered)
		return Accepted
	}
	// The other broker may have got the change first, and then needs it again.
	c.Replaced, c.mustRepeat = digest, c.hasLeft && c.stage != lacking
	if c.stage == lacking || c.stage >= delivered {
		r.makeLacking(c)
	}
	return Conflict
}

// hasCrossed reports whether a message that arrives now has left the other broker before that had
// read a change. Until a PINGRESP confirms a change at QoS 0, the time must decide: a reaction to
// the change takes a round trip, and cannot pass a PINGRESP that the link has held up.
func (r *Record) hasCrossed(c *Change, now time.Time) bool {
	if c.stage != unread {
		return c.stage < unread
	}
	isHeldUp := !r.pinged.IsZero() && now.Sub(r.pinged) > r.roundTrip+pongSlack
	return isHeldUp || now.Sub(c.since) < max(r.roundTrip, r.lastTrip-pongSlack)
}
