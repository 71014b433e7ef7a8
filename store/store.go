// Package store defines what a broker keeps of a client after its connection has ended. The
// interface Store keeps it.
//
// A stored session has a queue of deliveries, like a mailbox. A publisher puts deliveries into the
// queue, whether the client is connected or not. The connection that owns the session takes them
// out with Next, in order, as far as its client's window allows. It settles each delivery when the
// client has acknowledged it. The broker has no second queue for such a session. So a client that
// comes back after a restart, a client that comes back after a minute and a client that never left
// are served in the same way.
//
// A Store reports results with callbacks. Commit returns at once. The Store calls the transaction's
// Done when all commands of the transaction will survive. Only then may the broker acknowledge
// anything to a client. A Store that keeps nothing after the process has ended calls Done before
// Commit returns.
//
// A Store does not match topics, read a clock or make protocol decisions. The commands contain all
// times. So the same commands always give the same state, on one node or on several.
//
// A Store also has tables of values, for parts of a broker that need a state of their own. Put and
// Delete are commands like all others. So one transaction can settle a delivery, queue a message
// and put a value, and all of it happens or nothing.
//
// Sessions that end with their connection never come here. Deliveries at QoS 0 come here only for a
// client that is offline.
package store

import (
	"context"
	"errors"
	"net/netip"
	"time"
)

// Errors of a Store. They may be wrapped. If an error wraps a mqtt.ReasonCode, the broker sends
// this code to the clients that the error concerns: mqtt.ServerUnavailable if the store can store
// nothing for now, mqtt.SessionTakenOver if another broker has the session.
var (
	// ErrClosed is the error of every call after Close.
	ErrClosed = errors.New("store: closed")
	// ErrNotOwner means that another process of the cluster owns the shard, or none for now. Part
	// of a transaction may have been applied.
	ErrNotOwner = errors.New("store: another process has this part of the sessions")
)

// A Ref identifies one stored session. A Ref is never used again for another session, so a command
// that was staged for an earlier session of the same client has no effect. The zero Ref identifies
// no session.
type Ref uint64

// A Store keeps sessions, their queued deliveries, the retained messages and tables of values.
// Several goroutines may call its methods at the same time.
type Store interface {
	// Start makes the store ready. It first gives everything that was kept to the functions of the
	// Recovery, before it returns. After that, the store calls wake with the owners of attached
	// sessions for which Next has something new. It calls wake without locks and from any
	// goroutine, after the Commit, or the reading ahead, that brought the new deliveries.
	Start(wake func(owners []any), r Recovery) error

	// Attach gives the session of a client to the caller. Depending on the request, the store
	// resumes the session, begins a new one, or stores none. When the store calls done, an earlier
	// owner has lost the session. The store may call done before Attach returns. If ctx has ended
	// when the store begins with the request, done gets the error of ctx, and nothing has changed.
	Attach(ctx context.Context, a Attach, done func(Attached, error))

	// Commit applies the transaction's commands in order, as a whole, and calls tx.Done once when
	// they are durable or have failed. Transactions that touch the same session apply in the order
	// of their Commits. The transaction belongs to the store until Done is called.
	Commit(tx *Tx)

	// Next appends committed deliveries of the session to dst and returns the extended slice. It
	// appends them in order, only those with an ordinal above after, and only up to cap(dst). It
	// never waits. A store that must first read from a disk returns what it has and wakes the owner
	// later. It may begin that read only at the next call, so call Next until it returns nothing.
	Next(ref Ref, after uint64, dst []Delivery) []Delivery

	// Waiting returns how much of a session's queue was not sent yet. It may wait for a disk if no
	// connection has the session.
	Waiting(ref Ref) (Waiting, error)

	// Peek is like Next, but it changes nothing, works for sessions that no connection has, too,
	// and may wait for a disk. It is for operators who look at a queue.
	Peek(ref Ref, after uint64, dst []Delivery) ([]Delivery, error)

	// Get returns the value that a table has under a key. found is false if there is none. The
	// caller must not change data.
	//
	// When Done of a transaction is called, Get and Scan show its values. They may show them a
	// little earlier. Then a power cut can still undo them.
	//
	// Get, Scan and Peek may wait for a disk. Do not call them in an event loop or in a callback of
	// the store.
	Get(table, key string) (data []byte, found bool, err error)

	// Scan calls fn for the keys of a range, in the order of their bytes, until fn returns false.
	// fn must not change data, but may keep it. Commits continue meanwhile, so Scan may show a part
	// of a transaction that is committed at the same time. fn may call the store. It should not
	// wait long, because the store keeps old data until Scan returns.
	Scan(r Range, fn func(key string, data []byte) bool) error

	// Full reports whether the store has no room for more. The store may still accept what is
	// committed. But until Full returns false, the broker should refuse new sessions, and new
	// messages and values that would be stored.
	Full() bool

	// Close waits for everything that was committed and releases all resources.
	Close() error
}

// A Staller is a Store that may be unable to write for some time. Then Full is true, and Commit and
// Attach wait in memory until it can write again.
type Staller interface {
	// Stalled returns why the store cannot write now, or nil. Meanwhile the broker should refuse
	// all that needs a commit, also for sessions that are stored already.
	Stalled() error
	// StopWaiting is called when the broker begins to stop. From then on, what the store cannot
	// write at once fails.
	StopWaiting()
}

// Recovery receives what a store has. The store does not call a nil function.
//
// Session and Retained come during Start for what the store has kept, from several goroutines at
// once. A store that gets sessions and retained messages from elsewhere may call them later, too,
// from any goroutine, while the broker works.
type Recovery struct {
	Now time.Time // when sessions count as detached that were connected when the last process ended
	// Session may wait. It fails if the broker has the client's session already.
	Session func(Session) error
	// Retained replaces the retained message of the topic. An empty payload clears it.
	Retained func(*Message) error
	// Orphaned receives the deliveries of shared subscriptions that an ended session still had in
	// its queue. They come in parts and in order. First come those that are left from before the
	// start, then those of each session that ends. The store may call Orphaned at any time after
	// Start has begun, from any goroutine, without locks. Orphaned must not wait. For each
	// delivery, the broker must give a transaction with a Forget to Commit. Then it must call done,
	// and the store sends the next part. A store that keeps nothing needs neither Forget nor done.
	// If Orphaned is nil, these deliveries end with their session.
	Orphaned func(ref Ref, ds []Delivery, done func())

	// A process of a cluster owns some shards, and the store tells the broker which. It calls these
	// functions one after the other, and they may wait.
	//
	// When the process has gained a shard, Session gets its sessions, RetainedOf its retained
	// messages, which replace all others in the shard, and Parcel what is in its outbox. Then
	// Gained is called, and the shard can be used. From then on Parcel also gets what comes into
	// the outbox, in the order of the numbers. It must not wait, and not change data. Lost says
	// that the process does not own the shard any more: the broker must forget its sessions, and
	// must end their connections.
	//
	// A store may also come from a cluster to a broker that is alone. Then it calls Parcel during
	// Start for what is still in the outboxes, from several goroutines at once.
	RetainedOf func(shard byte, all []*Message)
	Parcel     func(shard byte, number uint64, data []byte) error
	Gained     func(shard byte, epoch uint64)
	Lost       func(shard byte)
	// Dropped is called for a message that a full queue drops after its transaction has already
	// failed with ErrNotOwner. key is that of the session. It must not wait, and it may be nil.
	Dropped func(key, topic, publisher string)
}

// Attach is a request for the session of a client.
type Attach struct {
	ClientID   string
	MountPoint string    // of the client's listener; a client id has one session per mount point
	Clean      bool      // [MQTT-3.1.2-4] end the stored session of the client
	Keep       bool      // create a stored session if there is none; it outlives the connection
	Expiry     uint32    // seconds that the session outlives the connection; ExpiryNever: for ever
	Will       *Will     // the will of this connection, nil: none
	Now        time.Time // a session that has expired by now is not resumed; zero: none has
	Owner      any       // the store gives it to the wake function of Start
	// Username is that of the client, and empty for an anonymous one. It counts only with
	// KnowsUser. A store may keep both for the Session that it recovers.
	Username  string
	KnowsUser bool
}

// ExpiryNever is the Session Expiry Interval of a session that does not expire.
const ExpiryNever = 0xFFFFFFFF

// Attached is the result of Attach.
type Attached struct {
	Ref     Ref  // zero: nothing is stored for this client
	Present bool // an existing session was resumed
	// Received has the QoS 2 messages that the client has sent and not yet released. It maps the
	// packet id to the digest that Tx.Receive was given. 0: the digest is not known.
	Received map[uint16]uint64
	// the ordinals of the newest delivery in the queue, and of the newest one that was sent or
	// settled; zero: none
	Newest, Sent uint64
}

// Session is a stored session as Start recovers it; its client is not connected.
type Session struct {
	Ref           Ref
	ClientID      string
	MountPoint    string // of the client's listener
	Expiry        uint32
	ExpiresAt     time.Time // zero: never
	Subscriptions []Subscription
	Will          *Will // not yet published; nil: none
	// AbandonedAt is set if the client was connected when an earlier owner in a cluster lost the
	// session. It is when a later owner got it.
	AbandonedAt time.Time
	// LeftAt is the time of the Detach of a session that never expires, if the store has kept it.
	LeftAt time.Time
	// Username and KnowsUser are those of the last Attach, if the store has kept them.
	Username  string
	KnowsUser bool
}

// Will is a will message. It is immutable.
type Will struct {
	Message *Message
	Delay   uint32 // Will Delay Interval, seconds
	// Expiry is the Message Expiry Interval in seconds. It begins when the will is published. It
	// counts only with HasExpiry.
	Expiry    uint32
	HasExpiry bool
	At        time.Time // when the will is due; zero: its connection has not ended
}

// Subscription is one filter with the options byte of SUBSCRIBE and the subscription identifier, 0
// for none.
type Subscription struct {
	Filter  string
	Options byte
	ID      uint32
}

// Message is an application message as the store keeps it. It is immutable, so all deliveries of a
// message can share it. It fills a size class of the allocator: one more byte would cost each
// retained and each queued message 16.
type Message struct {
	Topic   string
	Payload []byte
	// wire form of the properties that are forwarded unchanged (mqtt.Properties.AppendForwarded)
	Properties []byte
	// Expires is the end of the Message Expiry Interval, in milliseconds since 1970. 0: never. The
	// interval continues while the broker is down.
	Expires  int64
	ClientID string // the publisher
	Username string
	Listener string      // that received it; see also SetAttributes
	Address  *netip.Addr // of the publisher; nil: not known
	QoS      byte
	Retain   bool
	// Origin is known in memory only: a store on a disk does not keep it, and returns zero.
	Origin Origin
	Hops   uint8 // how many brokers and flows the message has come through, at most MaxHops
	// Accepted is when the broker has accepted the message, in milliseconds since 1970. 0: not
	// known
	Accepted int64
}

// AcceptedAt returns when the broker has accepted the message. It is zero if that is not known.
func (m *Message) AcceptedAt() time.Time { return timeOf(m.Accepted) }

// ExpiresAt returns when the message expires. It is zero if the message never does.
func (m *Message) ExpiresAt() time.Time { return timeOf(m.Expires) }

func timeOf(milliseconds int64) time.Time {
	if milliseconds == 0 {
		return time.Time{}
	}
	return time.UnixMilli(milliseconds)
}

// Origin says how a message has come into the broker.
type Origin uint8

// The origins of messages.
const (
	OriginClient   Origin = iota // a client has published it
	OriginWill                   // it is the will of a client
	OriginEmbedder               // the program that the broker is part of has published it
	OriginBridge                 // it came by a bridge from another broker
	OriginFlow                   // a flow has made it
	OriginNode                   // another node of the cluster has accepted it
	// OriginReplay is OriginBridge for a retained message that the other broker has sent again for
	// a SUBSCRIBE, and that this broker has already.
	OriginReplay
)

// MaxHops is how many brokers a message may come through. One with more goes round in a circle.
const MaxHops = 8

// Size returns the number of bytes that count for limits of queued bytes.
func (m *Message) Size() int64 {
	return int64(len(m.Topic) + len(m.Payload) + len(m.Properties))
}

// Expired reports whether the message's expiry interval has passed.
func (m *Message) Expired(now time.Time) bool {
	return m.Expires != 0 && now.UnixMilli() >= m.Expires
}

// Waiting is how much waits in a queue.
type Waiting struct {
	Messages int
	Bytes    int64 // Message.Size of all of them
}

// State is the state of a delivery.
type State uint8

// The states of a delivery in its session's queue.
const (
	Queued   State = iota // not sent yet
	Sent                  // sent; the broker sends it again with DUP when the session is resumed
	Released              // QoS 2: PUBREC has come, so the broker repeats PUBREL instead
)

// Delivery is one message for one session.
type Delivery struct {
	Ordinal uint64 // position in the session's queue, from 1 without gaps; assigned by the store
	Message *Message
	// the whole shared subscription ("$share/...") that the message came by; empty: none.
	// Any other text is a mark of the broker.
	Group          string
	SubscriptionID uint32
	// in the order of ordinals, from 1 to 65535 and again from 1; assigned by the store; 0 at QoS 0
	PacketID  uint16
	QoS       byte
	Retain    bool // the RETAIN flag to send
	State     State
	Uncertain bool // the state is Queued, but the message may have been sent before a crash
}
