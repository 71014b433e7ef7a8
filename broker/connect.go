package broker

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/uniomq/unio/broker/internal/handshake"
	"github.com/uniomq/unio/broker/internal/relay"
	"github.com/uniomq/unio/broker/internal/session"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/topic"
)

var (
	errStoreFull = fmt.Errorf("no room to store a session: %w", mqtt.QuotaExceeded)
	errShort     = error(&OptionError{
		"memory_limit", "", fmt.Errorf("short of memory: %w", mqtt.QuotaExceeded),
	})
	errAnonymous     = fmt.Errorf("no user name: %w", mqtt.NotAuthorized)
	errEmptyID       = fmt.Errorf("empty client id: %w", mqtt.ClientIdentifierNotValid)
	errEmptyStoredID = fmt.Errorf("empty client id without clean session: %w",
		mqtt.ClientIdentifierNotValid)
	// errKeepAlive has the code that Mosquitto sends. MQTT 3.1.1 has no code for a keep alive that
	// is too long.
	errKeepAlive = fmt.Errorf("its keep alive is too long, or off: %w",
		mqtt.ClientIdentifierNotValid)
	errIDPrefix = fmt.Errorf("client id without an allowed prefix: %w", mqtt.NotAuthorized)
	// errExpired closes a connection at Client.Expires. The will is published, because the client
	// has not sent DISCONNECT [MQTT-3.1.2-8].
	errExpired = fmt.Errorf("the client's credentials have expired: %w",
		mqtt.MaximumConnectTime)
	errDisconnects = errors.New("client disconnected during authentication")
	errVersion     = fmt.Errorf("a version that the listener does not accept: %w",
		mqtt.UnsupportedProtocolVersion)
	errNoHandshakeMemory = fmt.Errorf(
		"%w: no room for what this one has sent of it (MaxUnacceptedBytes): %w", ErrUnaccepted,
		mqtt.ServerBusy)
	errNoTurn  = fmt.Errorf("wait for the TLS handshake: %w", mqtt.ServerBusy)
	errNulInID = fmt.Errorf("a client id with NUL: %w", mqtt.ClientIdentifierNotValid)
	errNoAuth  = fmt.Errorf("no authentication method is known: %w", mqtt.BadAuthenticationMethod)
)

// Begin implements netio.Owner. It runs the handshake, until CONNACK with success or an error. Then
// it handles the packets that the client has sent directly after CONNECT. Begin may wait, because
// it runs in a goroutine of its own.
func (c *conn) Begin() error {
	c.b.wheel.Remove(&c.timeout) // from here on the deadline of the socket limits the time
	rest, err := c.handshake()
	// c has become a proxy for the broker that has the session, which is no failure.
	if errors.Is(err, relay.ErrForwarded) {
		return nil
	}
	if err == nil && len(rest) > 0 {
		_, err = c.Received(rest, nil)
	}
	return err
}

// handshake runs the handshakes of the layers below MQTT, and then CONNECT. It returns the bytes
// that the client has sent after CONNECT and AUTH.
func (c *conn) handshake() (rest []byte, err error) {
	defer c.containPanic(&err, nil)
	defer c.b.counters.unaccepted.Add(-1)
	memory := c.b.handshakes.Join(c)
	defer memory.Release()
	// delay is how long the handshake of a layer such as TLS has waited for its turn.
	delay := c.Delay()
	c.holdLogin()
	rechecks := c.b.rechecks.Load()
	timeout := c.b.options.Load().ConnectTimeout
	// A handshake that ran out of time because its turn came late would be computed in vain.
	deadline := c.seenAt().Add(timeout + delay)
	if err := c.Net().SetDeadline(deadline); err != nil {
		return nil, err
	}
	if delay > longWait && c.HungUp() {
		// The client or ConnectTimeout has closed the connection, but its first bytes can be read.
		return nil, errNoTurn
	}
	err = c.openLayers(deadline, memory)
	if err == nil {
		rest, err = c.connect(deadline, rechecks, memory)
	}
	// If the timeout has closed the socket, it is the cause, and not the read that then failed.
	if cause := c.closeCause(); err != nil && errors.Is(cause, os.ErrDeadlineExceeded) {
		if errors.As(err, &handshakeError{}) {
			cause = handshakeError{cause}
		}
		err = cause
	}
	if err != nil && RefuseCauseOf(err) == RefuseTimeout {
		err = byOption("connect_timeout", timeout.Seconds(), lateError{timeout, err})
	}
	return rest, err
}

// connect reads CONNECT, decides whether to accept the client, and attaches the session. It waits
// for the client until the deadline, which is also set on the socket. If it returns an error, the
// client has already received the answer that the specification demands.
//
// rechecks is the number of rechecks at the beginning of the handshake. recheckLogin needs it.
// [MQTT-3.1.4-5, -6]
func (c *conn) connect(
	deadline time.Time, rechecks uint64, memory *handshake.Share,
) (rest []byte, err error) {
	in := &login{
		Reader:   handshake.NewReader(c, memory, c.b.options.Load().MaxConnectSize),
		deadline: deadline, rechecks: rechecks, loginPackets: loginPacketPool.Get().(*loginPackets),
		connContext: connContext{c},
	}
	defer in.release()
	if err := c.takeTicket(in); err != nil {
		return nil, err
	}
	frame, err := c.readConnect(in)
	if err != nil {
		return nil, err
	}
	if ended := c.followConnect(&in.connect); ended != nil {
		defer func() { ended(err) }()
	}
	ctx := handshake.NewContext(in, deadline)
	defer ctx.End()
	if err := c.admitClient(ctx, in, frame); err != nil {
		c.Refuse(err)
		return nil, err
	}
	nc := c.Net()
	if err := c.attachClient(ctx, in); err != nil {
		c.Refuse(err)
		return nil, err
	}
	c.b.counters.connects.Add(1)
	// The rules may have changed after the last check, but before Clients contained c.
	if err := c.recheckLogin(ctx, nc, in); err != nil {
		c.Close(err)
	}
	c.startTimeouts()
	// In a cluster, the connection needs its CONNECT again to follow its session.
	if c.claim() != 0 {
		c.keepConnect(in.connect)
	}
	return in.endInput(), nil
}

// readConnect reads and decodes CONNECT, and fills in the Client. It returns the whole packet.
func (c *conn) readConnect(in *login) (frame []byte, err error) {
	p := &in.connect
	frame, err = in.First()
	if err := c.b.countPacket(&in.Reader, frame, err); err != nil {
		return nil, err
	}
	if err := in.ReserveToDecode(frame); err != nil {
		return nil, err
	}
	err = p.Decode(0, frame)
	c.setVersion(p.Version, err)
	if err != nil {
		c.Refuse(err)
		return nil, err
	}
	client := c.client
	_, isLink := findBridgeProperty(&p.Properties)
	client.Version, client.CleanStart, client.Bridge = p.Version, p.CleanStart, p.Bridge || isLink
	client.HasWill, client.HasExpiry = p.Will != nil, p.Properties.SessionExpiry > 0
	client.ID, client.Username = p.ClientID, p.Username
	// An empty user name counts as none, as in Mosquitto.
	client.HasUsername = p.HasUsername && p.Username != ""
	c.Lock()
	c.joinTraces()
	c.Unlock()
	c.reportReceived(p)
	return frame, nil
}

// followConnect tells the Follower of a CONNECT. It returns the function for the outcome, or nil.
func (c *conn) followConnect(p *mqtt.Connect) (ended func(error)) {
	f := c.b.options.Load().Follower
	if f == nil {
		return nil
	}
	followed := *p // The Follower may keep it.
	return f.Connect(c.client, &followed)
}

// admitClient returns why a client is refused: by a limit, by its login, by a quota, or for its
// will. frame is its CONNECT.
func (c *conn) admitClient(ctx context.Context, in *login, frame []byte) (err error) {
	if err := c.negotiate(in); err != nil {
		return err
	}
	if err := c.checkServices(); err != nil {
		return err
	}
	if err := c.logIn(ctx, in, frame); err != nil {
		return err
	}
	if err := c.mayConnect(&c.b.environment); err != nil {
		return err
	}
	if w := in.connect.Will; w != nil {
		c.withExtra().will, err = c.newWill(ctx, &c.b.wills, w)
	}
	return err
}

// attachClient gives an admitted client its session and CONNACK, unless the rules have changed to
// its disadvantage during the login.
func (c *conn) attachClient(ctx context.Context, in *login) error {
	if !c.client.Expires.IsZero() {
		c.withExtra() // It must be set before other goroutines can find c.
	}
	nc := c.Net()
	if err := c.recheckLogin(ctx, nc, in); err != nil {
		return err
	}
	// The client has done its part, so the connect timeout no longer applies to its socket.
	in.deadline = time.Time{}
	if err := nc.SetDeadline(in.deadline); err != nil {
		return err
	}
	c.markSeen(time.Now())
	return c.attach(ctx, in)
}

// startTimeouts makes the connection end with its credentials, and when its client falls silent.
func (c *conn) startTimeouts() {
	if at := c.client.Expires; !at.IsZero() {
		c.extra.lease = time.AfterFunc(time.Until(at), func() { c.Close(errExpired) })
	}
	c.keepAlive = silenceLimit(c.client.KeepAlive)
	if c.keepAlive > 0 {
		c.b.wheel.Add(&c.timeout, c, c.keepAlive)
	}
}

// logIn authenticates the client, and passes it on if another broker has its session. That comes
// first, unless only the login tells the key of the session.
func (c *conn) logIn(ctx context.Context, in *login, frame []byte) error {
	p := &in.connect
	// An enhanced authentication exchanges packets, so only the broker with the session runs it.
	late := c.ns.TenantFromLogin && !p.Properties.Has(mqtt.PropAuthMethod)
	if !late {
		if err := c.b.mode.delegate(ctx, c, p, frame, in); err != nil {
			return err
		}
	}
	if err := c.authenticateConnect(ctx, in); err != nil {
		return err
	}
	if err := c.enterTenant(late); err != nil || !late {
		return err
	}
	return c.b.mode.delegate(ctx, c, p, frame, in)
}

// reportReceived passes a packet to the event Received and to the traces of the connection.
// o.watched is false while nobody observes packets.
func (c *conn) reportReceived(p mqtt.Packet) {
	if o := c.b.options.Load(); o.watched {
		if event := o.Events.Received; event != nil {
			event(c.client, p)
		}
		c.trace(o, p, false)
	}
}

// setVersion records the protocol version of a CONNECT. From now on the broker can answer the
// client. err is the error of decoding the CONNECT.
func (c *conn) setVersion(v mqtt.Version, err error) {
	c.version = v
	if errors.Is(err, mqtt.ErrProtocolLevel) {
		c.version = mqtt.V311 // [MQTT-3.1.2-2] the answer has a form that all clients understand
	}
	if c.version == 0 {
		return // the client does not speak MQTT
	}
	c.Lock()
	defer c.Unlock()
	c.phase.Enter(session.Authenticating)
}

// Refuse answers CONNECT with the reason code of err. If err has no reason code, for example
// because the connection is broken, Refuse sends nothing. [MQTT-3.2.2-5, -7]
func (c *conn) Refuse(err error) {
	var code mqtt.ReasonCode
	if !errors.As(err, &code) {
		return
	}
	if c.version < mqtt.V5 && (code == mqtt.MalformedPacket || code == mqtt.ProtocolError ||
		code == mqtt.TopicNameInvalid) {
		return // [MQTT-3.1.4-1, MQTT-3.2.2-6] 3.1.1 has no return code for these
	}
	bt := c.b.newBatch()
	defer bt.finish(nil)
	c.Lock()
	defer c.Unlock()
	// The client's version is not known yet, or it has had its CONNACK, or c is closing.
	if c.phase != session.Authenticating {
		return
	}
	if c.client.Tenant != nil {
		// The client has got its tenant since CONNECT arrived, so more traces may select it now.
		earlier := c.marks.Load()
		c.joinTraces()
		c.marks.Or(earlier)
	}
	connack := mqtt.Connack{Reason: code.In(mqtt.CONNACK)}
	setReason(&connack.Properties, err, c.maxPacket)
	if bt.packet(c, &connack) {
		// The socket stays open for a while, so that the client can read why it was refused.
		c.LetRead()
	}
}

// authenticateConnect asks the Authenticator, if there is one, whether the client may connect.
func (c *conn) authenticateConnect(ctx context.Context, in *login) error {
	p := &in.connect
	extended := p.Properties.Has(mqtt.PropAuthMethod)
	auth := c.b.options.Load().Authenticator
	if auth == nil {
		if extended {
			return errNoAuth // [MQTT-4.12.0-1]
		}
		return nil
	}
	if p.Will != nil {
		ctx = context.WithValue(ctx, willKey{}, p.Will)
	}
	began, err := time.Now(), error(nil)
	if extended {
		err = c.exchange(ctx, auth, in)
	} else {
		err = authError(auth.Authenticate(ctx, c.client, p.Password))
	}
	c.b.counters.observe(AuthenticationLatency, began)
	c.b.counters.authenticated[authenticationOutcome(err)].Add(1)
	return err
}

// authError returns err with a reason code: NotAuthorized if err has none. It returns nil for nil.
func authError(err error) error {
	if _, hasCode := errors.AsType[mqtt.ReasonCode](err); hasCode || err == nil {
		return err
	}
	return fmt.Errorf("%w: %w", err, mqtt.NotAuthorized)
}

// checkTopic returns an error if a client must not use the topic name.
func (o *Options) checkTopic(name []byte) error {
	if err := topic.ValidName(name); err != nil {
		return fmt.Errorf("%w: %w", err, mqtt.TopicNameInvalid)
	}
	return o.checkLevels(name)
}

// checkLevels is checkTopic for a name that mqtt.Publish.Decode has already found valid.
func (o *Options) checkLevels(name []byte) error {
	// a name has at most one level more than it has bytes
	if len(name) >= o.MaxTopicLevels && topic.Levels(name) > o.MaxTopicLevels {
		return errTooDeep
	}
	return nil
}

var (
	errTooDeep        = fmt.Errorf("too many topic levels: %w", mqtt.TopicNameInvalid)
	errMountedTooLong = fmt.Errorf("topic too long with the mount point: %w", mqtt.TopicNameInvalid)
)
