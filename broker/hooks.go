package broker

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/mqtt"
)

// Client describes a client to hooks and events. After CONNACK only Rights changes.
type Client struct {
	ID          string
	Username    string
	HasUsername bool
	Version     mqtt.Version
	CleanStart  bool
	HasWill     bool // CONNECT had a will
	HasExpiry   bool // CONNECT had a Session Expiry Interval above 0, which only MQTT 5 has
	// CONNECT had the bridge bit (protocol level 0x83 or 0x84), which Mosquitto's bridges set
	// before 5.0, or the user property by which those of Unio introduce themselves with 5.0
	Bridge bool
	// the Authenticator has verified the user name, and has set this field; if false, Username is
	// only a claim
	LoggedIn bool
	// Trusted says that the client is a part of the program, which may do everything. The
	// Authorizer is not asked about it.
	Trusted bool
	// Partial says that only ID, Username, Listener and the name of the Tenant are known. Examples
	// are the publisher of a retained message that is no longer connected, and the client of a will
	// after a restart.
	Partial bool
	// Granted says that rights came with the login, for example in a token. The Authenticator sets
	// it. It is also known of a Partial client, though the rights are not.
	Granted    bool
	KeepAlive  uint16 // seconds; the value that applies, which may differ from that in CONNECT
	connected  uint32 // time of CONNACK, in seconds since 1970
	RemoteAddr net.Addr
	LocalAddr  net.Addr
	Listener   string     // the name given in ListenerOptions
	Transport  *Transport // the result of ListenerOptions.Identify; may be nil
	// Tenant is nil if the client has none. Before the login it is what ListenerOptions.TenantOf
	// has named. The Authenticator must check that, and may replace it by a Tenant of the same
	// name.
	Tenant *Tenant
	// for the Authenticator, which may use it as it likes during authentication
	Auth any
	// Attributes are other facts that the Authenticator knows about the client: groups, roles, the
	// claims of a token. The Authenticator sets them during authentication. They do not change
	// after that.
	Attributes map[string][]string
	stamp      uint64 // Serial, and in the low milliBits the milliseconds after connected
	// Rights is for the Authorizer, which may keep there what it has computed about the client. Any
	// goroutine may use it. It is nil at first.
	Rights atomic.Pointer[any]
	// Expires is the time at which the broker closes the connection, with MaximumConnectTime. The
	// Authenticator may set it during authentication. Zero means never.
	Expires time.Time
}

// ConnectedAt returns when the client was accepted, to the second.
func (c *Client) ConnectedAt() time.Time { return time.Unix(int64(c.connected), 0) }

// ConnectedAtMilli returns when the client was accepted, in milliseconds since 1970. It is 0 before
// that.
func (c *Client) ConnectedAtMilli() int64 {
	return int64(c.connected)*1000 + int64(c.stamp%(1<<milliBits))
}

// milliBits is how many low bits of Client.stamp hold the milliseconds, 0 to 999.
const milliBits = 10

// Serial returns a number that is higher for each later connection with this client id, also in a
// cluster. It is close to the microseconds since 1970, and 0 before the client was accepted.
func (c *Client) Serial() int64 { return int64(c.stamp >> milliBits) }

// IP returns the IP address of the client, without a zone. It is not valid if the client has none.
func (c *Client) IP() netip.Addr {
	if tcp, ok := c.RemoteAddr.(*net.TCPAddr); ok {
		return tcp.AddrPort().Addr().Unmap().WithZone("")
	}
	return netip.Addr{}
}

// Attributes that have the same meaning for all Authenticators and Authorizers.
const (
	AttributeGroup = "group" // names of groups
	AttributeRole  = "role"  // names of roles
)

// An Authenticator decides who may connect. To check only passwords, use [AuthenticatorFunc].
//
// Its methods run in a goroutine of the connection, and may block until ctx ends. [Gone] tells
// whether the client is still connected. If a method returns an error, the client is refused. The
// client receives the mqtt.ReasonCode that the error is or wraps, or else NotAuthorized.
type Authenticator interface {
	// Authenticate checks the user name and the password of a CONNECT that has no authentication
	// method.
	Authenticate(ctx context.Context, c *Client, password []byte) error
	// Exchange begins an enhanced authentication (AUTH, v5) with the method that the client has
	// named. It is called at CONNECT, and again each time the client re-authenticates.
	Exchange(ctx context.Context, c *Client, method string) (Exchange, error)
}

// AuthenticatorFunc is an [Authenticator] that checks user names and passwords by calling a
// function. It refuses clients that ask for enhanced authentication.
type AuthenticatorFunc func(ctx context.Context, c *Client, password []byte) error

// Authenticate calls f.
func (f AuthenticatorFunc) Authenticate(ctx context.Context, c *Client, password []byte) error {
	return f(ctx, c, password)
}

// Exchange returns mqtt.BadAuthenticationMethod for every method.
func (AuthenticatorFunc) Exchange(context.Context, *Client, string) (Exchange, error) {
	return nil, mqtt.BadAuthenticationMethod
}

// A Revalidator is an Authenticator that can decide again about a client that it has accepted.
type Revalidator interface {
	// Revalidate returns an error if the Authenticator would no longer accept the client. The
	// broker calls it if RecheckLogins or Recheck was called while the client was logging in. It
	// may block, and it refuses a client in the same way as Authenticate. It must not change the
	// client.
	Revalidate(ctx context.Context, c *Client) error
}

// An Exchange is one enhanced authentication.
type Exchange interface {
	// Next gets authentication data from the client, and returns the data to send to the client. If
	// done is true, the client is authenticated, and reply is sent in CONNACK or in the last AUTH.
	Next(ctx context.Context, data []byte) (reply []byte, done bool, err error)
}

// Action is what a client wants to do with a topic.
type Action uint8

// The actions that the broker asks an Authorizer about.
const (
	ActionPublish Action = iota + 1 // a message to Topic
	// a message on Topic, also a retained one; the broker asks when it delivers the message
	ActionReceive
	ActionSubscribe   // to the filter Topic, which is without $share and the group
	ActionUnsubscribe // from the filter Topic, which is without $share and the group
	// a will to Topic; the broker asks when the client connects, and again when it publishes the
	// will
	ActionWill
	ActionConnect // after the client was authenticated; Topic is empty
	actions
)

var actionNames = [actions]string{
	"", "publish", "receive", "subscribe", "unsubscribe", "will", "connect",
}

// String returns the action in one word.
func (a Action) String() string {
	if a > 0 && a < actions {
		return actionNames[a]
	}
	return fmt.Sprintf("action %d", uint8(a))
}

// Actions is a number above each Action, for arrays.
const Actions = int(actions)

// Access is one question to an Authorizer. Topic is valid only during the call. Fields that have no
// meaning for the action are zero.
type Access struct {
	Client *Client
	Action Action
	Topic  []byte
	Share  string // the group of a shared subscription
	Size   int    // bytes of the payload
	QoS    byte   // of the message; for ActionSubscribe, the QoS that the client asks for
	Retain bool
	Dup    bool // the DUP flag that the publisher has set
	// Source says that the question is about a message that the broker has already accepted and
	// retained, maybe as a will: may its publisher still publish it?
	Source bool
	// Spelled is a number of levels at the beginning of Topic. A rule that allows must name these
	// levels literally. A rule with a wildcard in one of them can only deny. Topic is then the path
	// of a request, and an administrator who allows all topics does not think of such paths.
	Spelled uint8
	// Alias says that Topic is another name for something that is already allowed. So only a rule
	// that denies this name matters.
	Alias bool
	// Direct says that the question is about a message for this client alone, which needs no
	// subscription: see Broker.Answer and Session.SendDirect.
	Direct bool
	// Existing says that the question is about a subscription that the session has already, after a
	// Recheck or when the session is resumed. A denial ends that subscription. An Authorizer that
	// decides only at SUBSCRIBE allows it.
	Existing bool
}

// An Authorizer decides what a client may do. The broker asks it for every message, from many
// goroutines, and sometimes with the lock of a connection held. So it must not block or do I/O.
type Authorizer interface {
	Authorize(Access) bool
}

// An Interceptor may change, refuse or take a message. The broker passes it the messages of
// clients, after the Authorizer has allowed them, wills, and messages of the program that uses the
// broker. p points into the read buffer of the connection. An Interceptor may set the fields of p
// to memory of its own. An error refuses the message, with a reason code as for an Authenticator,
// unless the error is ErrTaken.
//
// An Interceptor runs in the goroutine that reads the connection of the client. On Linux this
// goroutine may read other connections, too. So an Interceptor may delay it only for a moment,
// unless it is [Blocking]. No lock is held. If an Interceptor calls Publish, it is also asked about
// that message, and from.Client is then nil.
type Interceptor interface {
	Intercept(from Source, p *mqtt.Publish) error
}

// A Selective is an Interceptor that gets only the messages to some topics: those for which
// Concerns returns true.
type Selective interface {
	Interceptor
	Concerns(topic []byte) bool
}

// A Blocking is an Interceptor that may wait, for example for a disk. It runs in a goroutine of the
// connection, never in an event loop, and the broker does not read from the client meanwhile. To
// leave the event loop costs some microseconds for each message. So it should concern few messages.
type Blocking interface {
	Selective
	// MayBlock returns true if the Interceptor may wait. Otherwise it may do so only for messages
	// of more than 4 KiB, see [Source.MayWait].
	MayBlock() bool
}

// ErrTaken is the error that an Interceptor returns if it has taken a message for itself. The
// broker then does not deliver or retain the message, and acknowledges it as accepted. It asks no
// other Interceptor. If the error also wraps a mqtt.ReasonCode for a failure, the broker closes the
// connection with this code afterwards.
var ErrTaken = errors.New("broker: message taken by an interceptor")

// ErrUndecided is wrapped by the error of an Interceptor that cannot decide now. Before v5 a
// refusal looks like an acknowledgement, so such a client is disconnected instead, and retries.
var ErrUndecided = fmt.Errorf("the message cannot be checked now: %w", mqtt.ServerBusy)
