package bridge

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/broker"
)

// State is what a bridge does.
type State string

// The states of a bridge.
const (
	Waiting    State = "waiting"    // it connects again after a time
	Connecting State = "connecting" // it dials, or waits for CONNACK
	Connected  State = "connected"
	Blocked    State = "blocked" // connected, but one of the brokers takes or sends no messages
	Idle       State = "idle"    // a lazy bridge that has nothing to send
	Ended      State = "ended"   // start_type once: it does not connect again
	// another machine of the cluster runs it, or none for now
	Elsewhere State = "elsewhere"
)

// Status describes a bridge for operators.
type Status struct {
	Name    string    `json:"name"`
	Address string    `json:"address"` // of the other broker: the current one, or the last one
	State   State     `json:"state"`
	Since   time.Time `json:"since"` // of the state
	// DownSince is when the bridge lost its last connection, or first failed to connect. Unlike
	// Since, it does not change with each attempt. It is zero unless the last attempt has failed.
	DownSince time.Time `json:"down_since,omitzero"`
	// Pending says that a reload has changed the bridge, but it still has its old settings.
	Pending bool `json:"pending,omitempty"`
	// Fallback says that it is connected with MQTT 3.1.1, because the other broker refuses 5.0.
	Fallback bool `json:"fallback,omitempty"`
	// Oldest is the first message of the queue. It is only set while there is a Cause.
	Oldest *OldestMessage `json:"oldest,omitempty"`
	// Session is the client id of its queue.
	Session string `json:"session,omitempty"`
	// Node is the machine of the cluster that runs the bridge. It is empty if the broker is alone,
	// and while no machine runs it.
	Node string `json:"node,omitempty"`
	// Cause is why the bridge is not connected, or is blocked; empty if it has not tried yet.
	Cause string `json:"cause,omitempty"`
	// Summary is Cause in one short sentence.
	Summary string `json:"summary,omitempty"`
	// Queue is the number of messages that the other broker has not accepted yet. Age is how many
	// seconds the oldest one has waited, at least.
	Queue int     `json:"queue"`
	Age   float64 `json:"age"`
	// Behind is set while the bridge sends, but Age is above five minutes.
	Behind *Backlog `json:"behind,omitempty"`
	// DeadLetters are the rejected messages that are kept. LetterCause is that of the newest one.
	DeadLetters int    `json:"dead_letters"`
	LetterCause string `json:"dead_letter_cause,omitempty"`
	// The numbers below are since the start of the broker.
	MessagesIn  int64 `json:"messages_in"`
	MessagesOut int64 `json:"messages_out"`
	BytesIn     int64 `json:"bytes_in"` // payloads
	BytesOut    int64 `json:"bytes_out"`
	Connections int64 `json:"connections"`
	Failures    int64 `json:"failures"` // attempts that did not succeed, and connections that broke
	// Resent are messages that were sent again because the other broker had lost the session.
	Resent int64 `json:"resent_after_session_loss"`
	// Retried is how often a message was sent again because the other broker had refused it for
	// now, or had not acknowledged it.
	Retried int64 `json:"retried,omitempty"`
	// Rejected are messages that have left the queue because the other broker has refused them.
	Rejected int64 `json:"rejected"`
	// Conflicts are retained messages of the other broker for topics that this one had changed,
	// too.
	Conflicts int64 `json:"conflicts,omitempty"`
	// DroppedLetters are the rejected messages that are lost: newer dead letters have displaced
	// them, or the bridge keeps none.
	DroppedLetters int64 `json:"dropped_dead_letters"`
	// Dropped are messages that the bridge has not got, or has not sent, by their causes.
	Dropped map[string]int64 `json:"dropped,omitempty"`
	// Ignored are messages of the other broker that no topic line asks for.
	Ignored int64 `json:"ignored"`
	// Lossy says what to do about the messages that the bridge drops while it is not connected.
	Lossy string `json:"-"`
}

// Refusals says what the remote broker has refused, if the bridge has dead letters.
func (r *Status) Refusals() string {
	if r.DeadLetters == 0 {
		return ""
	}
	return "the remote broker has refused messages: " + r.LetterCause
}

// OldestMessage is the message that a bridge sends next.
type OldestMessage struct {
	ID    uint64 `json:"id"`
	Topic string `json:"topic"`
	Bytes int    `json:"bytes"` // This is the size of its payload.
}

// status collects the Status of a bridge.
type status struct {
	messagesIn, messagesOut, bytesIn, bytesOut atomic.Int64
	resent, retried, rejected, conflicts       atomic.Int64
	droppedLetters                             atomic.Int64
	ignored                                    tally
	dropped                                    [broker.DropCauses]tally
	// fallsBack is set if the attempt, or its connection, uses 3.1.1.
	fallsBack atomic.Bool

	mu       sync.Mutex
	state    State
	since    time.Time
	down     time.Time // see Status.DownSince
	earlier  error     // the cause of an outage from before the restart, until a connection
	address  string
	node     string
	cause    error
	obstacle error     // why the connection is blocked; nil: it is not
	denied   error     // about a subscription of this connection
	blocked  time.Time // since when
	warned   time.Time // when the log was last told of an obstacle
	accepted int64
	failures int64
	queue    queue
}

// inherit keeps the losses and the outage of a bridge visible after it was changed.
func (s *status) inherit(old *status) {
	old.mu.Lock()
	s.down = old.down
	old.mu.Unlock()
	s.rejected.Store(old.rejected.Load())
	s.droppedLetters.Store(old.droppedLetters.Load())
	for i := range s.dropped {
		s.dropped[i].Store(old.dropped[i].Load())
	}
}

// tally counts messages that have not arrived.
type tally struct {
	atomic.Int64
	first atomic.Pointer[string] // the topic of the first one
	told  atomic.Bool            // the log has a line about it
}

func (t *tally) add(name string) {
	if t.Add(1); t.first.Load() == nil {
		t.first.Store(new(name))
	}
}

// news returns the topic of the first message, once.
func (t *tally) news() (name string, ok bool) {
	if first := t.first.Load(); first != nil && !t.told.Swap(true) {
		return *first, true
	}
	return "", false
}

// block notes why messages stand still; nil: they go on. It reports whether the log must say so. It
// gets one such line a minute at most, and one for the end of each.
func (s *status) block(cause error) (news bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now, was := time.Now(), s.obstacle != nil
	if s.obstacle = cause; cause == nil {
		return was && !s.warned.Before(s.blocked)
	}
	if !was {
		s.blocked = now
	}
	if news = s.warned.IsZero() || now.Sub(s.warned) >= time.Minute; news {
		s.warned = now
	}
	return news
}

// deny notes that the other broker has refused a subscription.
func (s *status) deny(cause error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.denied = cause
}

func (s *status) enter(state State, cause error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	wasAtRest := s.state == Elsewhere || s.state == Idle
	if s.earlier != nil && wasAtRest && time.Since(s.since) > maxRestInOutage {
		s.earlier, s.down = nil, time.Time{}
	}
	s.state, s.since, s.denied = state, time.Now(), nil
	switch state {
	case Connected:
		s.accepted++
		s.cause, s.earlier, s.down = nil, nil, time.Time{}
	case Waiting:
		s.cause = cause
	case Elsewhere:
		s.address, s.cause, s.queue = "", nil, nil
	case Connecting, Blocked, Idle, Ended:
	}
	if state != Connected {
		s.obstacle = nil
	}
}

// dial is called before each attempt to connect.
func (s *status) dial(address string) {
	s.enter(Connecting, nil)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.address = address
}

// fail is called after a connection, or an attempt, has failed. It reports whether the cause is
// another one than that of the attempt before.
func (s *status) fail(cause error) (news bool) {
	s.mu.Lock()
	s.failures++
	if s.down.IsZero() {
		s.down = time.Now()
		if s.obstacle != nil { // the outage began when the messages stood still
			s.down = s.blocked
		}
	}
	news = s.cause == nil || s.cause.Error() != cause.Error()
	s.mu.Unlock()
	s.enter(Waiting, cause)
	return news
}

// forgetOutage is called when another node takes the bridge over.
func (s *status) forgetOutage() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.earlier, s.down = nil, time.Time{}
}

// maxRestInOutage is how long after a restart a bridge may be idle, or on another node, and still
// continue its earlier outage.
const maxRestInOutage = time.Minute

// resumeOutage continues an outage from before the restart, unless the bridge has connected since.
func (s *status) resumeOutage(since time.Time, cause error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.accepted == 0 {
		s.down, s.earlier = since, cause
	}
}

func (s *status) now() State {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.state
}

// messages returns how many messages have crossed the bridge.
func (s *status) messages() int64 { return s.messagesIn.Load() + s.messagesOut.Load() }

// report returns the Status. The mailbox has got so many messages ever, and so many wait.
func (s *status) report(name string, got uint64, waiting int) Status {
	sent := got - min(got, uint64(waiting))
	s.mu.Lock()
	defer s.mu.Unlock()
	r := Status{
		Name: name, Address: s.address, State: s.state, Since: s.since, Node: s.node,
		Queue: waiting, Age: s.queue.age(time.Now(), got, sent).Seconds(),
		MessagesIn: s.messagesIn.Load(), MessagesOut: s.messagesOut.Load(),
		BytesIn: s.bytesIn.Load(), BytesOut: s.bytesOut.Load(), Connections: s.accepted,
		Failures: s.failures, Resent: s.resent.Load(), Rejected: s.rejected.Load(),
		Ignored: s.ignored.Load(), Retried: s.retried.Load(), Conflicts: s.conflicts.Load(),
		DroppedLetters: s.droppedLetters.Load(),
		Fallback:       s.state == Connected && s.fallsBack.Load(),
	}
	if s.cause != nil {
		r.Cause, r.DownSince = s.cause.Error(), s.down
	} else if s.earlier != nil && (s.state == Waiting || s.state == Connecting) {
		r.Cause, r.DownSince = s.earlier.Error(), s.down
	}
	if s.denied != nil {
		r.State, r.Cause = Blocked, s.denied.Error()
	}
	if s.obstacle != nil && s.state == Connected {
		r.State, r.Since, r.Cause = Blocked, s.blocked, s.obstacle.Error()
	}
	for i := range s.dropped {
		if n := s.dropped[i].Load(); n > 0 {
			if r.Dropped == nil {
				r.Dropped = make(map[string]int64)
			}
			r.Dropped[broker.DropCause(i).String()] = n
		}
	}
	return r
}

// queue tells how long the oldest message has waited. It notes from time to time how many messages
// had come until then.
type queue []note

type note struct {
	at  time.Time
	got uint64
}

// maxNotes is the size at which every other note is forgotten. The result is then less exact.
const maxNotes = 128

// age returns how long the oldest message has waited, at least.
func (q *queue) age(now time.Time, got, sent uint64) time.Duration {
	all := *q
	for len(all) > 0 && all[0].got <= sent {
		all = all[1:]
	}
	if n := len(all); got > sent && (n == 0 || all[n-1].got < got) {
		all = append(all, note{now, got})
	}
	if len(all) > maxNotes {
		half := all[:0]
		for i := 1; i < len(all); i += 2 {
			half = append(half, all[i])
		}
		all = half
	}
	*q = all
	if len(all) == 0 {
		return 0
	}
	return now.Sub(all[0].at)
}
