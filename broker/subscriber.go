package broker

import (
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/broker/internal/filterset"
	"github.com/uniomq/unio/broker/internal/mount"
	"github.com/uniomq/unio/broker/internal/session"
	"github.com/uniomq/unio/broker/internal/sessiontable"
	"github.com/uniomq/unio/internal/lib/limits/metering"
	"github.com/uniomq/unio/store"
)

// subscriber stands for a session in the rest of the broker. The sessionTable finds it by its
// key, and the router by the filters of its subscriptions. It exists as long as the session,
// whether the client is connected or not. A new session of the client is a new subscriber.
type subscriber struct {
	key    string               // store.Key
	stored atomic.Uint64        // This is the store.Ref, or 0 if the session is not stored.
	conn   atomic.Pointer[conn] // nil: the client is not connected

	// nil: the session belongs to a client, not to the program
	mailbox atomic.Pointer[mailbox]

	isBeforeV5 atomic.Bool   // the client last used a version before 5.0, or may have
	receiver   atomic.Uint32 // This is the kind of its receiver, such as forClient.
	state      sessiontable.State
	hasSlot    bool // the session counts for MaxSessions; only the holder of the session may use it
	// unchecked is how many more messages the stored queue may get before the trimmer looks at it.
	// It is negative while a look is due.
	unchecked atomic.Int32
	// nil: the client is connected. Only the holder of the session changes it
	away    atomic.Pointer[away]
	filters filterset.Set // the filters of its subscriptions; any goroutine may use it
	// revoked holds the filters that the Authorizer has denied in a Recheck, without $share and the
	// group. nil: none. They are not stored, so a restart forgets them.
	revoked atomic.Pointer[filterset.Set]
	// nil: no limits; only the holder of the session changes it
	limits atomic.Pointer[sessionLimits]
	// meter is charged for the memory of the session. It is nil if nothing limits that.
	meter atomic.Pointer[metering.Meter]
	// long is nil until the queue gets a message of a burst, or reaches its floor.
	long atomic.Pointer[longQueue]
}

// Key implements sessiontable.Session and router.Session.
func (s *subscriber) Key() string { return s.key }

// Filters implements router.Session.
func (s *subscriber) Filters() *filterset.Set { return &s.filters }

// WantsOneCopy implements router.Session.
func (s *subscriber) WantsOneCopy() bool { return s.isBeforeV5.Load() }

// IsConnected implements router.Session. A Consumer counts as a connection.
func (s *subscriber) IsConnected() bool { return s.target() != nil }

// IsPresent implements router.Session. It is false only for a client that is offline.
func (s *subscriber) IsPresent(options byte) bool {
	return s.conn.Load() != nil || s.mailbox.Load() != nil || options&storesQoS0 != 0
}

// State implements sessiontable.Session.
func (s *subscriber) State() *sessiontable.State { return &s.state }

// Ref returns the number of the session in the store. Zero: the session is not stored, and ends
// with its connection. The holder sets it before the first subscription, but operators may look at
// the session earlier.
func (s *subscriber) Ref() store.Ref { return store.Ref(s.stored.Load()) }

func (s *subscriber) setRef(ref store.Ref) { s.stored.Store(uint64(ref)) }

// away is the state of a session that exists only while its client is not connected. Only the
// holder of the session may use will, unsaved and recorded. The next fields do not change. Times
// are instants, see package clock.
type away struct {
	will     *will // the delayed will; nil: none
	unsaved  bool  // the store must get the deadlines again
	restored bool  // see Absence.Restored
	// knowsUser is false if the session was restored without its username.
	knowsUser bool
	// the last connection may come with a ticket; any goroutine may clear it
	moving atomic.Bool
	// due in the store, in nanoseconds since 1970, if it is from another run or broker; otherwise 0
	recorded int64
	// leftAt is the date for a since that is zero, in milliseconds since 1970. 0: it is not known
	leftAt atomic.Int64

	due      time.Time // when the session expires; zero: never
	since    time.Time // when the connection ended; zero: before the start of the broker
	cause    error     // why the connection ended; nil after DISCONNECT
	username string

	// what the session has counted; nil: nothing
	tally atomic.Pointer[session.Tally]
	// counted is what tally had when the client left, or nil. Its next connection writes to tally,
	// perhaps while an operator still looks at it.
	counted *counted
	timer   sessiontable.Timer
}

// counted are the numbers of a session.Tally that the lock of a connection guards.
type counted struct{ received, receivedBytes, sent, sentBytes uint64 }

func countedOf(t *session.Tally) *counted {
	return &counted{t.In.Messages, t.In.Bytes, t.Out.Messages, t.Out.Bytes}
}

// Tenant returns the name of the session's tenant, or "".
func (s *subscriber) Tenant() string {
	name, _ := SplitTenant(s.mountPoint())
	return name
}

// clientID returns the client id of the session's client.
func (s *subscriber) clientID() string {
	id, _ := store.SplitKey(s.key)
	return id
}

// mountPoint returns the mount point of the session's client.
func (s *subscriber) mountPoint() string {
	_, point := store.SplitKey(s.key)
	return point
}

// hasPublished reports whether the session has published a message that comes from another broker.
// It compares the client id and the tenant, because that broker's listeners may differ. A delayed
// message has store.OriginNode, and is from no session any more.
func (s *subscriber) hasPublished(m *store.Message) bool {
	return s.clientID() == m.ClientID && s.Tenant() == mount.PublishingTenant(m) &&
		m.Origin != store.OriginNode
}
