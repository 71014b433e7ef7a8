package broker

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/uniomq/unio/broker/internal/handshake"
	"github.com/uniomq/unio/broker/internal/session"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/topic"
)

var (
	errNoConnect = errors.New("the first packet is not CONNECT")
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
	errNoHandshakeRoom = fmt.Errorf(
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
	if errors.Is(err, errForwarded) {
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
	defer c.contain(&err, nil)
	defer c.b.counters.unaccepted.Add(-1)
	memory := c.b.handshakes.Join(c)
	defer memory.Release()
	delay := c.Delay()
	c.holdLogin()
	judged := c.b.rechecks.Load()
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
	err = c.open(deadline, memory)
	if err == nil {
		rest, err = c.connect(deadline, judged, memory)
	}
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
// judged is the number of rechecks at the beginning of the handshake. recheckLogin needs it.
// [MQTT-3.1.4-5, -6]
func (c *conn) connect(
	deadline time.Time, judged uint64, memory *handshake.Share,
) (rest []byte, err error) {
	in := handshakeReader{
		c: c, memory: memory, limit: c.b.options.Load().MaxConnectSize, deadline: deadline,
	}
	defer in.endLogin()
	if err := in.takeTicket(); err != nil {
		return nil, err
	}
	packets := loginPacketPool.Get().(*loginPackets)
	defer packets.release()
	p, connack := &packets.connect, &packets.connack
	frame, err := in.first()
	if err != nil {
		return nil, err
	}
	if err := in.roomToDecode(frame); err != nil {
		return nil, err
	}
	err = p.Decode(0, frame)
	c.setVersion(p.Version, err)
	if err != nil {
		c.refuse(err)
		return nil, err
	}
	c.client.Version, c.client.CleanStart, c.client.HasWill, c.client.Bridge =
		p.Version, p.CleanStart, p.Will != nil, p.Bridge
	c.client.HasExpiry = p.Properties.SessionExpiry > 0
	c.client.ID, c.client.Username = p.ClientID, p.Username
	// an empty user name counts as none, as in Mosquitto
	c.client.HasUsername = p.HasUsername && p.Username != ""
	c.Lock()
	c.join()
	c.Unlock()
	c.reportReceived(p)
	if f := c.b.options.Load().Follower; f != nil {
		followed := *p // the Follower may keep it
		if ended := f.Connect(c.client, &followed); ended != nil {
			defer func() { ended(err) }()
		}
	}
	ctx := &loginContext{parent: connContext{c}, deadline: deadline}
	defer ctx.end()
	if err = cmp.Or(c.accept(p, connack), c.unserved()); err == nil {
		err = c.logIn(ctx, &in, p, frame, connack)
	}
	if err == nil {
		err = c.mayConnect()
	}
	if err == nil && p.Will != nil {
		c.withExtra().will, err = c.newWill(ctx, p.Will)
	}
	if !c.client.Expires.IsZero() {
		c.withExtra()
	}
	nc := c.Net()
	if err == nil {
		err = c.recheckLogin(ctx, nc, &judged)
	}
	if err == nil {
		in.deadline = time.Time{}
		err = nc.SetDeadline(in.deadline)
	}
	if err == nil {
		c.seen(time.Now())
		err = c.b.attach(ctx, c, p.CleanStart, connack, &in)
	}
	if err != nil {
		c.refuse(err)
		return nil, err
	}
	c.b.counters.connects.Add(1)
	// The rules may have changed after the last check, but before Clients contained c. So check
	// again.
	if err := c.recheckLogin(ctx, nc, &judged); err != nil {
		c.Close(err)
	}
	if at := c.client.Expires; !at.IsZero() {
		c.extra.lease = time.AfterFunc(time.Until(at), func() { c.Close(errExpired) })
	}
	if c.keepAlive > 0 {
		c.b.wheel.Add(&c.timeout, c, c.keepAlive)
	}
	if c.claim() != 0 {
		c.keepConnect(*p)
	}
	return in.p, nil
}

// loginPackets are the packets of one login. They are large, and of no use after it.
type loginPackets struct {
	connect mqtt.Connect
	connack mqtt.Connack
}

var loginPacketPool = sync.Pool{New: func() any { return new(loginPackets) }}

func (l *loginPackets) release() {
	*l = loginPackets{}
	loginPacketPool.Put(l)
}

// logIn authenticates the client, and passes it on if another broker has its session. That comes
// first, unless only the login tells the key of the session.
func (c *conn) logIn(
	ctx context.Context, in *handshakeReader, p *mqtt.Connect, frame []byte, connack *mqtt.Connack,
) error {
	late := c.ns.TenantFromLogin && !p.Properties.Has(mqtt.PropAuthMethod)
	if !late {
		if err := c.b.mode.delegate(ctx, c, p, frame, in); err != nil {
			return err
		}
	}
	if err := c.authenticateConnect(ctx, in, p, connack); err != nil {
		return err
	}
	if err := c.enterTenant(late); err != nil || !late {
		return err
	}
	return c.b.mode.delegate(ctx, c, p, frame, in)
}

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
	if c.version = v; errors.Is(err, mqtt.ErrProtocolLevel) {
		c.version = mqtt.V311 // [MQTT-3.1.2-2] the answer has a form that all clients understand
	}
	if c.version == 0 {
		return // the client does not speak MQTT
	}
	c.Lock()
	defer c.Unlock()
	c.phase.Enter(session.Authenticating)
}

// refuse answers CONNECT with the reason code of err. If err has no reason code, for example
// because the connection is broken, refuse sends nothing. [MQTT-3.2.2-5, -7]
func (c *conn) refuse(err error) {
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
	if c.phase != session.Authenticating {
		return
	}
	if c.client.Tenant != nil {
		// The client has got its tenant since CONNECT arrived, so more traces may select it now.
		earlier := c.marks.Load()
		c.join()
		c.marks.Or(earlier)
	}
	connack := mqtt.Connack{Reason: code.In(mqtt.CONNACK)}
	setReason(&connack.Properties, err, c.maxPacket)
	if bt.packet(c, &connack) {
		c.LetRead()
	}
}

// handshakeReader reads the packets that arrive before CONNACK. Its memory grows with the bytes
// that arrive, up to limit, and as far as the handshake budget allows.
type handshakeReader struct {
	c        *conn
	memory   *handshake.Share
	ticket   *ticket   // of a connection that has moved here, or nil
	term     *term     // It counts this login, or is nil: see term.beginLogin.
	limit    uint32    // how many bytes of MaxConnectSize are left
	deadline time.Time // of the socket
	p        []byte    // bytes that have arrived, and that next has not returned yet
	// size of the buffer that contains CONNECT; it is needed until the client is accepted
	kept int
	size int // size of the buffer of p; 0: p is in the buffer that contains CONNECT
}

// first returns CONNECT. If the client speaks another protocol, first recognizes that by the first
// bytes, and does not wait for a complete packet. [MQTT-3.1.0-1]
func (r *handshakeReader) first() ([]byte, error) {
	for len(r.p) == 0 {
		if err := r.read(); err != nil {
			return nil, err
		}
	}
	if r.p[0] != byte(mqtt.CONNECT)<<4 {
		if what := foreignProtocol(r.p); what != "" {
			return nil, fmt.Errorf("%w but %s: %w", errNoConnect, what, mqtt.ProtocolError)
		}
		if mqtt.Type(r.p[0]>>4) != mqtt.CONNECT {
			return nil, fmt.Errorf("%w: %w", errNoConnect, mqtt.ProtocolError)
		}
	}
	frame, err := r.next()
	r.kept, r.size = r.size, 0
	return frame, err
}

// roomToDecode takes room for the user properties of a CONNECT. They need much more memory than in
// the packet, and stay while the login waits.
func (r *handshakeReader) roomToDecode(frame []byte) error {
	n := bytes.Count(frame, []byte{byte(mqtt.PropUser), 0}) // those with short names
	if n == 0 {
		return nil
	}
	r.kept += n * partCost
	return r.memory.Hold(r.kept)
}

// foreignProtocol returns the name of the protocol that data with the first bytes p belongs to,
// with the reason why this listener does not accept it. It knows only protocols that clients often
// use with the wrong port or the wrong configuration. For others it returns "".
func foreignProtocol(p []byte) string {
	for _, f := range foreignProtocols {
		if bytes.HasPrefix(p, []byte(f.prefix)) {
			return f.name
		}
	}
	return ""
}

var foreignProtocols = []struct{ prefix, name string }{
	{"\x16\x03", "TLS, which this listener does not speak"},
	{"GET ", "HTTP, which this listener does not speak"},
	{"POST ", "HTTP, which this listener does not speak"},
	{"HEAD ", "HTTP, which this listener does not speak"},
	{"PROXY ", "a PROXY header, and enable_proxy_protocol is off"},
	{"\r\n\r\n\x00\r\nQUIT\n", "a PROXY header, and enable_proxy_protocol is off"},
}

// next returns the next packet. It waits until the packet is complete.
func (r *handshakeReader) next() ([]byte, error) {
	for {
		frame, rest, err := mqtt.Split(r.p, r.limit)
		if err != nil {
			return nil, explainSize(err, r.p, r.limit, r.c.b.options.Load().MaxPacketSize)
		}
		if frame != nil {
			r.p = rest
			// 1 allows no packet, but 0 would mean: no limit
			r.limit = max(r.limit-uint32(len(frame)), 1)
			r.c.b.counters.count(packetsReceived+packetType(frame), 1)
			r.c.b.counters.count(bytesReceived, int64(len(frame)))
			return frame, nil
		}
		if err := r.read(); err != nil {
			return nil, err
		}
	}
}

// read waits for more bytes, and appends them to r.p.
func (r *handshakeReader) read() error {
	if len(r.p) < cap(r.p) {
		return r.fill()
	}
	size := max(min(max(firstRead, 2*len(r.p)), int(r.limit)), len(r.p)+maxHeader)
	if err := r.memory.Hold(r.kept + size); err != nil {
		return err
	}
	r.size = size
	if len(r.p) > 0 {
		r.p = append(make([]byte, 0, size), r.p...)
		return r.fill()
	}
	// Most CONNECTs are far smaller than the first buffer, so only a copy is kept.
	buffer := firstReads.Get().(*[firstRead]byte)
	defer firstReads.Put(buffer)
	defer clear(buffer[:]) // it may contain a password
	r.p = buffer[:0:size]
	err := r.fill()
	r.p = append([]byte(nil), r.p...)
	return err
}

var firstReads = sync.Pool{New: func() any { return new([firstRead]byte) }}

// fill waits for more bytes, and reads them into the free capacity of r.p.
func (r *handshakeReader) fill() error {
	if err := r.memory.SetReceiving(true); err != nil {
		return err
	}
	n, err := r.c.Net().Read(r.p[len(r.p):cap(r.p)])
	if err := r.memory.SetReceiving(false); err != nil {
		return err
	}
	r.p = r.p[:len(r.p)+n]
	if n > 0 {
		return nil
	}
	return err
}

// stays returns an error if the client has closed the connection.
func (r *handshakeReader) stays(ctx context.Context) error {
	if err := r.c.remains(ctx); err != nil {
		return err
	}
	if err := r.c.Net().SetDeadline(time.Now().Add(time.Millisecond)); err != nil {
		return err
	}
	if err := r.read(); err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
		return err
	}
	return r.c.Net().SetDeadline(r.deadline)
}

const (
	firstRead = 512 // size in bytes of the first buffer of a handshake
	maxHeader = 5   // maximum size in bytes of a packet's type and length
)

// accept checks the requests of CONNECT against the limits, and sets the properties of CONNACK.
// [MQTT-3.1.4-2]
func (c *conn) accept(p *mqtt.Connect, connack *mqtt.Connack) error {
	l := c.b.options.Load()
	if c.b.memory.IsShort() {
		return errShort
	}
	if c.extra != nil && c.extra.identifyErr != nil {
		return authError(c.extra.identifyErr)
	}
	if t := c.client.Transport; t != nil && t.Username != "" {
		p.Username, p.HasUsername = t.Username, true
		c.client.Username, c.client.HasUsername = t.Username, true
	}
	c.nameTenant()
	if c.ns.RefuseAnonymous && !c.client.HasUsername && !p.Properties.Has(mqtt.PropAuthMethod) {
		return byOption("allow_anonymous", false, errAnonymous)
	}
	if err := c.identify(p, connack); err != nil {
		return err
	}
	if err := c.atCapacity(); err != nil {
		return err
	}
	c.maxPacket, c.receiveMaximum = mqtt.MaxPacketSize, 65535
	if p.Properties.Has(mqtt.PropMaximumPacketSize) {
		c.maxPacket = p.Properties.MaximumPacketSize
	}
	if _, forwarded := c.Net().(*forwardedConn); c.b.draining.Load() && !forwarded {
		return c.b.drained(c.ns.door())
	}
	if p.Version < mqtt.V5 {
		if !p.CleanStart {
			c.expiry = l.maxSessionExpiry()
		}
		return c.setKeepAlive(p, connack)
	}
	props := &p.Properties
	c.terse = props.Has(mqtt.PropRequestProblemInfo) && props.RequestProblemInfo == 0
	if props.Has(mqtt.PropReceiveMaximum) {
		c.receiveMaximum = props.ReceiveMaximum
	}
	if props.Has(mqtt.PropTopicAliasMaximum) {
		c.aliasMaximum = props.TopicAliasMaximum
	}
	c.describe(props, connack)
	return c.setKeepAlive(p, connack)
}

// describe sets the properties of a v5 CONNACK that tell the client the limits and features of the
// broker. [MQTT-3.2.2-9]
func (c *conn) describe(props *mqtt.Properties, connack *mqtt.Connack) {
	l, out := c.b.options.Load(), &connack.Properties
	if n := c.ns.MaxTopicAlias; n > 0 {
		out.SetTopicAliasMaximum(uint16(n))
	}
	if l.RefuseRetained {
		out.SetRetainAvailable(false)
	}
	if n := c.ns.MaxQoS; n < 2 {
		out.SetMaximumQoS(byte(n))
	}
	out.SetMaximumPacketSize(l.MaxPacketSize)
	out.SetReceiveMaximum(uint16(l.MaxInflight))
	if props.Has(mqtt.PropSessionExpiry) {
		c.expiry = min(props.SessionExpiry, l.maxSessionExpiry())
		if c.expiry != props.SessionExpiry {
			out.SetSessionExpiry(c.expiry)
		}
	}
	if props.Has(mqtt.PropRequestResponseInfo) && props.RequestResponseInfo == 1 &&
		l.ResponseInformation != nil {
		if info := l.ResponseInformation(c.client); info != "" {
			// [MQTT-3.1.2-28] only if the client asks for it
			out.SetResponseInfo(info)
		}
	}
}

// identify determines the client id, and checks it. [MQTT-3.1.3-5]
func (c *conn) identify(p *mqtt.Connect, connack *mqtt.Connack) error {
	if len(c.ns.Versions) > 0 && !slices.Contains(c.ns.Versions, p.Version) {
		return byOption("accept_protocol_versions", versions(c.ns.Versions), errVersion)
	}
	if c.ns.UsernameAsClientID {
		if c.client.Username == "" {
			return byOption("use_username_as_clientid", true, errAnonymous)
		}
		c.client.ID = c.client.Username
	}
	if c.client.ID == "" {
		if err := c.assignID(p, connack); err != nil {
			return err
		}
	}
	if strings.ContainsRune(c.client.ID, 0) {
		// possible if it is a user name; store.Key does not allow it
		return errNulInID
	}
	if isReservedID(c.client.ID) {
		return errReservedID
	}
	for _, prefix := range c.ns.ClientIDPrefixes {
		if strings.HasPrefix(c.client.ID, prefix) {
			return nil
		}
	}
	if len(c.ns.ClientIDPrefixes) > 0 {
		return byOption("clientid_prefixes", strings.Join(c.ns.ClientIDPrefixes, " "), errIDPrefix)
	}
	return nil
}

// assignID gives an id to a client that has sent none [MQTT-3.1.3-6]. With 3.1.1 the client must
// ask for a clean session [MQTT-3.1.3-8]. With 3.1 an empty client id is always an error.
// [MQTT-3.2.2-16]
func (c *conn) assignID(p *mqtt.Connect, connack *mqtt.Connack) error {
	switch {
	case p.Version == mqtt.V31:
		return errEmptyID
	case c.ns.RefuseEmptyClientID:
		return byOption("allow_zero_length_clientid", false, errEmptyID)
	case p.Version == mqtt.V311 && !p.CleanStart:
		return errEmptyStoredID
	}
	c.client.ID = c.ns.AutoIDPrefix + uuid()
	if p.Version == mqtt.V5 {
		connack.Properties.SetAssignedClientID(c.client.ID) // [MQTT-3.1.3-7]
	}
	return nil
}

// versions returns protocol versions as unio.conf has them.
func versions(all []mqtt.Version) string {
	names := make([]string, len(all))
	for i, v := range all {
		names[i] = fmt.Sprint(int(v))
	}
	return strings.Join(names, ", ")
}

// uuid returns a random UUID (version 4 of RFC 9562) in capital letters, as Mosquitto does.
func uuid() string {
	var p [16]byte
	_, _ = rand.Read(p[:]) // rand.Read never fails
	p[6], p[8] = p[6]&0x0F|0x40, p[8]&0x3F|0x80
	return fmt.Sprintf("%X-%X-%X-%X-%X", p[:4], p[4:6], p[6:8], p[8:10], p[10:])
}

// setKeepAlive determines the keep alive. If a v5 client asks for more than the maximum, CONNACK
// tells it to use the maximum [MQTT-3.1.2-21]. Older clients cannot be told, so they are refused. A
// client that turns the keep alive off asks for more than any maximum below 65,535 seconds.
// [MQTT-3.2.2-22]
func (c *conn) setKeepAlive(p *mqtt.Connect, connack *mqtt.Connack) error {
	limit, ask := c.b.options.Load().MaxKeepAlive, p.KeepAlive
	if ask > limit || ask == 0 && limit < 65535 {
		if p.Version < mqtt.V5 {
			return byOption("max_keepalive", limit, errKeepAlive)
		}
		ask = limit
		connack.Properties.SetServerKeepAlive(ask)
	}
	c.useKeepAlive(ask)
	return nil
}

func (c *conn) useKeepAlive(seconds uint16) {
	c.client.KeepAlive = seconds
	c.keepAlive = time.Duration(seconds) * time.Second * 3 / 2
}

// authenticateConnect asks the Authenticator, if there is one, whether the client may connect.
func (c *conn) authenticateConnect(
	ctx context.Context, in *handshakeReader, p *mqtt.Connect, connack *mqtt.Connack,
) error {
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
		err = c.exchange(ctx, auth, in, p, connack)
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
func (b *Broker) checkTopic(name []byte) error {
	if err := topic.ValidName(name); err != nil {
		return fmt.Errorf("%w: %w", err, mqtt.TopicNameInvalid)
	}
	return b.options.Load().checkLevels(name)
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
