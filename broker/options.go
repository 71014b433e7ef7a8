package broker

import (
	"cmp"
	"context"
	"math"
	"net"
	"time"

	"github.com/uniomq/unio/broker/internal/delay"
	"github.com/uniomq/unio/internal/lib/limits/queueroom"
	"github.com/uniomq/unio/internal/lib/limits/resources"
	"github.com/uniomq/unio/internal/lib/sizes"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/topic"
)

// Options configure a Broker. The zero value works: the broker then keeps everything in memory, and
// every client may do everything.
type Options struct {
	Limits
	Store store.Store // nil: store/memory
	// Cluster is nil for a broker that is alone. With one, the Store must have shards.
	//
	// Deprecated: It is internal to Unio's cluster. To run a cluster, embed package unio.
	Cluster Cluster

	Authenticator Authenticator // nil: the broker does not check who a client is
	Authorizer    Authorizer    // nil: everything is allowed, see WithoutRules
	Limiter       Limiter       // nil: only Limits apply
	Interceptors  []Interceptor // asked in this order about each message that comes into the broker
	// Deliveries are asked in this order about each message that a client is about to get. While
	// there are none, they cost nothing. While there are some, the broker encodes a message for
	// each client and not only once.
	Deliveries []DeliveryFunc
	// Delivering is told about each message that the Deliveries have let pass, and who has
	// published it. It costs as much as one of them, has the same rules, and must not change p.
	Delivering func(to *Client, p *mqtt.Publish, fromID, fromUsername string)
	// Dropping is like Events.Dropped, and also gets the client id of the publisher, or "". The
	// store.Key tells the client's tenant.
	Dropping func(key string, cause DropCause, topic, fromID string)
	// Routed is told where each message of a client has gone. Like Events, it must not wait.
	Routed   func(Routed)
	Events   Events
	Follower Follower // nil: nobody follows messages
	// KeepAddresses gives each message of a client its store.Message.Address, also in the store.
	KeepAddresses bool
	// KeepAttributes, if it is set, returns store.Message.Attributes for the messages of a client
	// that has Attributes. It must not wait.
	KeepAttributes func(c *Client) string
	// Explain returns why the Authorizer denied something. A v5 client gets the text as reason
	// string. Nil or "": no reason string.
	Explain func(Access) string
	// AcceptsDeniedWill, if it is set, is asked about a will that the Authorizer has denied in
	// CONNECT. If it returns true, the client is accepted. The will is dropped when it is due,
	// unless the Authorizer allows it by then.
	AcceptsDeniedWill func(Access) bool
	// CheckClientID, if it is set, may refuse a client that has logged in, before it ends, resumes
	// or replaces any session. It may wait until ctx ends. A broker that is alone asks again while
	// nobody else can get the existing session. The error is as for an Authenticator.
	CheckClientID func(ctx context.Context, c *Client, mountPoint string) error
	// GoroutinePerConnection makes the broker read each connection in its own goroutine on Linux,
	// too. This costs some kilobytes for each connection. Without it, a few goroutines read all
	// sockets on Linux. The connections of a SocketListener are always read that way.
	GoroutinePerConnection bool
	// ResponseInformation returns the Response Information in CONNACK, for a v5 client that asks
	// for it [MQTT-3.1.2-28]. By convention it is a topic prefix for responses. Nil or "": none.
	ResponseInformation func(*Client) string
	// HoldLogin is called before the handshake of each client, and must not block. If it returns a
	// channel, the client waits until that is closed, but at most for half of ConnectTimeout. It is
	// for the time in which new rules are being read. Nil: no client waits.
	HoldLogin func() <-chan struct{}
	// AutoSubscribe returns subscriptions that a client gets at each login, as if it had asked for
	// them. It must not wait, and may be nil.
	AutoSubscribe func(*Client) []mqtt.Subscription
	// SharedStrategies has ShareByTopic or ShareByClient by share name, or by * for all others.
	// With any other value, the members take turns.
	SharedStrategies map[string]string
	// HoldTenant returns a tenant as it is now, for a will whose client is long gone. It may wait.
	// If it returns nil, or is nil, the will keeps the Tenant that it has.
	HoldTenant func(ctx context.Context, name string) (_ *Tenant, release func())
	// Restored is called by Start when the store can be read, before any stored will is published.
	// It is not called in a cluster, and may be nil. Start returns its error.
	Restored func() error
	// LastRun is when the broker has run before this start, or zero. Start needs it for
	// [Broker.AgeOf] in a cluster, and if release 0.5.0 or an earlier one has written the store.
	LastRun time.Time
	// Services get requests in the mailbox of a shard.
	Services []*Service
	// Feeds serve the subscriptions whose messages do not come from routing, such as streams.
	Feeds []FeedSource
	// Audience returns "" for an ordinary topic. Otherwise only sessions whose client ids begin
	// with the result get messages to the topic, once each, and no shared subscription does. It
	// must not wait, and may be nil.
	Audience func(topic []byte) string
	// Delay turns delayed messages on. If it is nil, topics with $delayed/ are ordinary ones.
	Delay *DelayOptions
	// Sender tells subscribers who has published a message. If it is nil, they are not told.
	Sender *SenderOptions
	// Routing is told about each message that this broker has accepted, once, before it is routed.
	// In a cluster the other brokers are not told. It must not wait or keep the topic. It may be
	// nil.
	Routing func(topic []byte, payloadBytes int, unixMilli int64)
	// TenantResponseTopics adds the prefix of a tenant to the Response Topics that its clients
	// send, and removes it from those that they get. One below TenantRoot is refused in any case.
	TenantResponseTopics bool

	tracers []*Tracer     // see Broker.Trace; never changed; nil elements are free
	extras  int           // messages at QoS 0 that may wait beyond MaxBufferedBytes
	watched bool          // somebody observes packets
	taps    []*Tap        // see Broker.Tap; never changed
	delays  *delay.Parser // nil: Delay is nil
	// queueFloor is that of the queues of clients. It is zero if the room does not bound them.
	queueFloor store.Limit
}

// None means "none" in a field of Limits or ListenerOptions: no limit, or no topic aliases. Zero
// means the field's default.
const None = -1

// DefaultBridgeInflight is the default of Limits.MaxBridgeInflight. With a round trip of 200 ms it
// allows 5,000 messages a second at QoS 1, and half as many at QoS 2.
const DefaultBridgeInflight = 1024

// Limits limit what clients may do. If a field is zero, the default at the end of its comment
// applies. None turns the limit off. The defaults are those of Mosquitto, where Mosquitto has the
// option.
type Limits struct {
	MaxPacketSize uint32 // bytes, of packets from clients; 2,000,000
	// bytes, of CONNECT and AUTH packets together, before the client is accepted; 102,400
	MaxConnectSize uint32
	MaxMessageSize uint32 // bytes of payload; larger messages are refused with 0x95; none
	// QoS 1 and 2 messages in flight to a client; 20. None: 65,535
	MaxInflight int
	// those in flight from a v5 client, as CONNACK announces; MaxInflight if that is set, or 65,535
	ReceiveMaximum uint16
	// MaxBridgeInflight is the number to which the window grows, in each direction, on a connection
	// of MQTT 5.0 that a [Link] has made; MaxInflight if that is set, or 1,024
	MaxBridgeInflight int
	// payload bytes in flight to a client; when they are reached, no other message is sent; none
	MaxInflightBytes int64
	// MaxQueuedMessages limits the waiting messages of a session, without those in flight. If it is
	// zero, a queue takes each message at QoS 1 and 2 while there is room in the store or in
	// QueueMemory. One that has over 1,000 messages, and alone holds more than is still free, stops
	// growing: each new message displaces its oldest. After 30 days away, a session without an
	// expiry takes no more than 1,000 messages or what it has.
	MaxQueuedMessages int
	MaxQueuedBytes    int64 // bytes of these messages; none
	// QueueMemory is the room of all queues in memory, in bytes. One that ends with its connection
	// takes at most 64 MiB. The default is an eighth of the memory of the cgroup or the host.
	QueueMemory int64
	// bytes that wait for the socket of a connection; more messages at QoS 0 are dropped; 1 MiB and
	// then as many messages at QoS 0 as MaxQueuedMessages says, or 1000
	MaxBufferedBytes int
	MaxKeepAlive     uint16        // seconds, of v5 clients; 65,535
	MaxTopicLevels   int           // of topic names and filters; 201
	MaxSessionExpiry time.Duration // how long a session may stay offline before it ends; none
	MaxConnections   int           // connected clients at once; none
	MaxSessions      int           // sessions at once, connected or not; none
	// connections at once whose CONNECT is not accepted yet; more connections are closed; none
	MaxUnaccepted int
	// bytes received from all connections that are not accepted yet; the first 4 KiB of each do not
	// count; 16 MiB
	MaxUnacceptedBytes int
	// connections within a second from one address (IPv6: from one /64); more connections are
	// closed; none
	MaxConnectionRate int
	// from accept to the end of authentication, including all handshakes, plus the time that a TLS
	// handshake has waited for its turn; 10 s
	ConnectTimeout time.Duration
	WriteTimeout   time.Duration // until a client that reads nothing is disconnected; 20 s
	RetainedSweep  time.Duration // between two searches for expired retained messages; none
	RefuseRetained bool          // as retain_available false in Mosquitto
	// deliver a retained message only if its publisher may still publish it
	CheckRetainSource bool
	// deliver at the subscription's QoS, even if the message was published at a lower one
	UpgradeOutgoingQoS bool
	// AllowDuplicates sends a client before v5 one copy of a message for each of its subscriptions
	// that match. Without it, such a client gets one copy, at the highest QoS granted. v5 clients
	// always get one copy for each subscription, with its subscription identifier.
	AllowDuplicates bool
	QueueQoS0       bool // queue messages at QoS 0, too, for stored sessions that are offline
	// MaxSubscriptions limits the subscriptions of one session; 10,000. MaxSharedSubscriptions
	// limits the shared ones among them, because any number of these can match one message; 1,000.
	// A session keeps the subscriptions that it has, and may replace them.
	MaxSubscriptions, MaxSharedSubscriptions int
	// DropOldest makes the queue of a client drop its oldest unsent message at a limit, and not the
	// new one. DropNewest makes a queue that has run out of room drop the new one.
	DropOldest, DropNewest bool
	// Timestamp adds the user property timestamp to deliveries: when the message was accepted.
	Timestamp bool
}

func (o *Options) setDefaults() {
	o.extras = 0
	// Only the default buffer takes extra messages at QoS 0. A configured size is exact.
	if o.MaxBufferedBytes == 0 {
		o.extras = cmp.Or(max(o.MaxQueuedMessages, 0), queueroom.SessionFloor)
	}
	o.queueFloor = store.Limit{}
	if o.MaxQueuedMessages == 0 {
		o.queueFloor.Messages = sizes.QueueFloor(queueroom.SessionFloor)
	}
	o.Limits.setDefaults()
}

func (l *Limits) setDefaults() {
	def(&l.MaxPacketSize, 2_000_000)
	def(&l.MaxConnectSize, 100<<10) // Mosquitto accepts 100,000
	def(&l.MaxUnacceptedBytes, 16<<20)
	l.MaxConnectSize = min(l.MaxConnectSize, l.MaxPacketSize)
	if l.MaxInflight < 0 || l.MaxInflight > math.MaxUint16 {
		l.MaxInflight = math.MaxUint16
	}
	def(&l.QueueMemory, resources.Memory(0).Queues())
	def(&l.ReceiveMaximum, cmp.Or(uint16(l.MaxInflight), math.MaxUint16))
	def(&l.MaxBridgeInflight, cmp.Or(l.MaxInflight, DefaultBridgeInflight))
	if l.MaxBridgeInflight < 0 || l.MaxBridgeInflight > math.MaxUint16 {
		l.MaxBridgeInflight = math.MaxUint16
	}
	def(&l.MaxInflight, 20)
	l.MaxBridgeInflight = max(l.MaxBridgeInflight, l.MaxInflight)
	l.MaxQueuedMessages = max(l.MaxQueuedMessages, 0)
	def(&l.MaxSubscriptions, 10_000)
	def(&l.MaxSharedSubscriptions, 1000)
	def(&l.MaxBufferedBytes, 1<<20)
	def(&l.MaxKeepAlive, 65535)
	def(&l.MaxTopicLevels, topic.MaxLevels+1)
	def(&l.ConnectTimeout, 10*time.Second)
	def(&l.WriteTimeout, 20*time.Second)
}

// def sets *v to the default d if it is zero.
func def[T comparable](v *T, d T) {
	var zero T
	if *v == zero {
		*v = d
	}
}

// deliveryQoS returns the QoS at which a subscription gets a message [MQTT-3.8.4-8].
func (l *Limits) deliveryQoS(published byte, o mqtt.SubscribeOptions) byte {
	if l.UpgradeOutgoingQoS {
		return o.QoS()
	}
	return min(published, o.QoS())
}

func (l *Limits) queueLimit() store.Limit {
	return store.Limit{Messages: l.MaxQueuedMessages, Bytes: l.MaxQueuedBytes}
}

// maxSessionExpiry returns MaxSessionExpiry in seconds.
func (l *Limits) maxSessionExpiry() uint32 {
	if l.MaxSessionExpiry <= 0 || l.MaxSessionExpiry >= store.ExpiryNever*time.Second {
		return store.ExpiryNever
	}
	return uint32(l.MaxSessionExpiry / time.Second)
}

// ListenerOptions are the options that can differ between the listeners of one Broker. If a field
// is zero, the default at the end of its comment applies.
type ListenerOptions struct {
	Name  string // for logs, and Client.Listener
	Order int    // see Forwarded
	// Reference is the host and port under which clients reach this listener. In a cluster, other
	// brokers tell it to clients with MQTT 5.0 that have their session here. Without it they pass
	// on what these clients send.
	Reference           string
	RefuseAnonymous     bool   // refuse a CONNECT without user name, with reason code 0x87
	RefuseEmptyClientID bool   // as allow_zero_length_clientid false in Mosquitto
	MaxQoS              int    // of messages from clients, 1 or 2; None: only QoS 0; 2
	MaxConnections      int    // connected clients at once; none
	MaxTopicAlias       int    // topic aliases that a client may use, 65,535 at most; 10
	MaxTopicAliasBroker int    // topic aliases that the broker uses when it sends to a client; 10
	AutoIDPrefix        string // of client ids that the broker assigns; "auto-"
	// use the user name as client id; a CONNECT without user name is refused
	UsernameAsClientID bool
	// ClientIDPrefixes, if there are any, are the allowed beginnings of client ids. Other client
	// ids are refused with reason code 0x87.
	ClientIDPrefixes []string
	// Versions, if there are any, are the protocol versions that the listener accepts. Others are
	// refused with reason code 0x84.
	Versions []mqtt.Version
	// MountPoint is a prefix. The broker adds it to the topics and filters of this listener's
	// clients, and removes it before it sends a message to them. Hooks get topics with the prefix.
	// The broker refuses a topic that is longer than topic.MaxBytes with the prefix. If clients
	// under two mount points have the same client id, they are different clients, with different
	// sessions.
	MountPoint string
	// DropDeniedWill accepts a client whose will is not authorized, and drops the will. Otherwise
	// the client is refused with reason code 0x87.
	DropDeniedWill bool
	// TenantOf, if it is set, returns the [Tenant] that a client asks for, or nil. It is called
	// before the login, and may change Username and HasUsername. The tenant's prefix replaces
	// MountPoint.
	TenantOf func(*Client) *Tenant
	// TenantFromLogin lets the Authenticator set Client.Tenant, except in an enhanced
	// authentication. In a cluster, a client may then be authenticated twice: by the broker that
	// has accepted it, and by the one that has its session.
	TenantFromLogin bool
	// Admitted says that the listener itself has called Broker.AdmitAddress for each connection.
	Admitted bool
	// Proxied says that a connection has the address of a load balancer until the handshakes of its
	// layers are over. Only then the broker reports the connection (Events.Opened). One of the
	// layers must call Broker.AdmitAddress with the client's address.
	Proxied bool
	// Harmless, if it is set, reports whether the error of a handshake means that nothing was
	// wrong. For example, a load balancer may only have checked whether the listener is alive. The
	// broker then closes the connection, and does not count or report it as refused.
	Harmless func(error) bool
	// Identify, if it is set, returns what the layers below MQTT know about a client. The broker
	// calls it after all handshakes. If it returns an error, the broker refuses the CONNECT that
	// follows, with the error's reason code or else with NotAuthorized.
	Identify func(net.Conn) (*Transport, error)
	// Verify, if it is set, reports whether the result of Identify for a connection is still valid,
	// for example after a certificate was revoked. The broker calls it for a login that began
	// before Broker.RecheckLogins or Recheck was called, and that ends after that. If Verify
	// returns an error, the broker refuses the client, with the error's reason code or else with
	// NotAuthorized.
	Verify func(net.Conn) error
}

func (l *ListenerOptions) setDefaults() {
	def(&l.MaxTopicAlias, 10)
	def(&l.MaxTopicAliasBroker, 10)
	def(&l.MaxQoS, 2)
	for _, n := range []*int{&l.MaxTopicAlias, &l.MaxTopicAliasBroker, &l.MaxQoS} {
		*n = min(max(*n, 0), math.MaxUint16)
	}
	def(&l.AutoIDPrefix, "auto-")
}
