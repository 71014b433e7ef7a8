package bridge

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/lib/errno"
	"github.com/uniomq/unio/internal/transport/client"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// manner is the way in which a bridge connects.
type manner int

const (
	withBit    manner = iota // CONNECT says that the client is a bridge
	withoutBit               // it does not
	probing                  // it does not, and the connection ends with errProbed after CONNACK
)

var errProbed = errors.New("the remote broker accepts a client that is not a bridge")

// isProbe has the connections of an experiment. The order is irregular, because a load balancer may
// take turns between brokers of which some are away.
var isProbe = []bool{true, false, false, false, true, true, false}

// experiment reports whether the other broker fails a CONNECT because of its form, and not because
// it is away: it must accept each probe, and fail each try. A try that is accepted runs until its
// end. The error is that of the last connection.
func (b *bridge) experiment(
	ctx context.Context, probe, try func() error, hasFailed func(error) bool,
) (isProven bool, err error) {
	for i, probes := range isProbe {
		// Services limit the rate of CONNECTs.
		if i > 0 && !clock.Sleep(ctx, min(b.cfg.Restart.Base, time.Second)) {
			return false, ctx.Err()
		}
		if probes {
			if err = probe(); !errors.Is(err, errProbed) {
				return false, err
			}
		} else if err = try(); !hasFailed(err) {
			return false, err
		}
	}
	return true, err
}

// private reports whether the bridge tries the bridge bit.
func (b *bridge) private() bool { return b.cfg.TryPrivate && b.version() < mqtt.V5 }

// attemptVersion is attempt for one version. It begins with the bridge bit.
//
// A broker that does not know the bit refuses the protocol version, or just closes the connection.
// But a proxy closes it, too, while nobody is behind it. So that counts only after an experiment.
func (b *bridge) attemptVersion(ctx context.Context) error {
	if !b.private() {
		return b.connect(ctx, withoutBit)
	}
	try := func() error { return b.connect(ctx, withBit) }
	probe := func() error { return b.connect(ctx, probing) }
	isRefused, err := false, try()
	if b.wasClosed(err) {
		isRefused, err = b.experiment(ctx, probe, try, b.wasClosed)
	}
	if isRefused || !b.accepted && errors.Is(err, mqtt.UnsupportedProtocolVersion) {
		return b.connect(ctx, withoutBit)
	}
	return err
}

// wasClosed reports whether the last connection, which has ended with err, was closed before
// CONNACK.
func (b *bridge) wasClosed(err error) bool { return !b.accepted && isClosed(err) }

func isClosed(err error) bool { return errors.Is(err, io.EOF) || errno.Is(err, syscall.ECONNRESET) }

// connect runs one connection, until its end.
func (b *bridge) connect(ctx context.Context, m manner) error {
	b.accepted = false
	a := b.cfg.Addresses[b.address]
	name := net.JoinHostPort(a.Host, strconv.Itoa(int(a.Port)))
	b.status.dial(name)
	for b.outdated.Load() { // Bridges.report is about to replace the bridge
		if !clock.Sleep(ctx, lazyCheck) {
			return ctx.Err()
		}
	}
	cfg, unread := b.cfg.withRenewedPasswords()
	nc, err := dial(ctx, cfg, a)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	var watch sync.WaitGroup
	defer watch.Wait()
	defer cancel(nil)
	watch.Go(func() { b.watch(ctx, cancel) })
	peer := b.peer(name, m)
	peer.Connect.Password = []byte(cfg.RemotePassword)
	err = b.link.Load().Run(ctx, nc, peer)
	if unread != nil && isAny(err, mqtt.NotAuthorized, mqtt.BadUserNameOrPassword) {
		return fmt.Errorf("%w; %w", err, unread)
	}
	return err
}

// answers reports whether a broker is at an address. A proxy accepts connections even if none is.
func (b *bridge) answers(ctx context.Context, a config.BridgeAddress) bool {
	cfg, _ := b.cfg.withRenewedPasswords() // A refused login is an answer, too.
	visitor := &bridge{cfg: cfg}
	err := visitor.visit(ctx, a)
	if b.cfg.needs311(err) || b.cfg.mayNeed311(err) {
		err = visitor.with311(func() error { return visitor.visit(ctx, a) })
	}
	// It may allow only the client id of the bridge.
	return err == nil ||
		isAny(err, mqtt.ClientIdentifierNotValid, mqtt.NotAuthorized, mqtt.BadUserNameOrPassword)
}

// visit connects to an address, and disconnects after CONNACK.
func (b *bridge) visit(ctx context.Context, a config.BridgeAddress) error {
	ctx, cancel := context.WithTimeout(ctx, client.DefaultTimeout)
	defer cancel()
	nc, err := dial(ctx, b.cfg, a)
	if err != nil {
		return err
	}
	c, err := client.Connect(ctx, nc, client.Options{Connect: b.visitPacket(false)})
	if err == nil {
		_ = c.Disconnect(ctx, nil) // It has answered.
	}
	return err
}

// peer describes the other broker for one connection.
func (b *bridge) peer(address string, m manner) broker.Peer {
	p := broker.Peer{
		Connect: b.connectPacket(m == withBit), Username: b.cfg.LocalUsername,
		MaxPacketSize: b.cfg.MaxPacketSize, MaxRate: b.cfg.MaxMessageRate, Fits: b.fits,
		Incoming: b.incoming, Lost: b.hasNoPlace, Outgoing: newOutgoing(b),
		Conflict: b.noteConflict,
		MaxQoS:   func(m *store.Message) byte { return b.topics.maxQoS(m.Topic) },
		Accepted: func(ack *mqtt.Connack) error {
			if m == probing {
				return errProbed
			}
			b.accepted = true
			b.reportFallbacks(ack, m)
			return nil
		},
		Ready: func(codes []mqtt.ReasonCode) {
			b.status.enter(Connected, nil)
			b.log.Info("Bridge " + b.cfg.Name + " is connected to " + address + ".")
			b.notify(true, "")
			b.reportRefused(codes)
		},
		Resubscribed: b.resubscribed,
		Sent: func(bytes int) {
			b.status.messagesOut.Add(1)
			b.status.bytesOut.Add(int64(bytes))
		},
		Resent:   func() { b.status.resent.Add(1) },
		Retried:  func() { b.status.retried.Add(1) },
		Rejected: b.rejected, Keep: b.keep, Blocked: b.blocked,
		Unannounced: func(code mqtt.ReasonCode) {
			b.warn("the remote broker refuses the state on %s: %s. 'notifications_local_only "+
				"true' does not send it", b.cfg.NotificationTopic, code.String())
		},
	}
	// Before 5.0 a broker cannot name its limit. Mosquitto 2.0 acknowledges what exceeds it, at QoS
	// 1 too, and discards it (process_bad_message in its handle_publish.c).
	if p.MaxInflightQoS2 = b.cfg.MaxInflightQoS2; p.Connect.Version < mqtt.V5 {
		p.MaxInflightQoS2 = max(p.MaxInflightQoS2, 1)
	}
	if m == probing {
		p.Connect.Will = nil
	}
	p.Subscribe, p.Unsubscribe = b.subscriptions()
	if b.notifiesRemote() {
		p.Announce = &mqtt.Publish{
			Topic: []byte(b.cfg.NotificationTopic), Payload: []byte("1"), QoS: 1, Retain: true,
		}
	}
	return p
}

// subscriptions returns the subscriptions that the bridge has at the other broker, and the filters
// that it must not have there.
func (b *bridge) subscriptions() (wanted []mqtt.Subscription, unwanted []string) {
	for _, l := range b.cfg.Topics {
		switch filter := l.Remote + l.Pattern; {
		case l.In:
			options := mqtt.SubscribeOptions(l.QoS)
			if b.version() == mqtt.V5 {
				options = options.Bridged()
			}
			if sharePrefix(filter) > 0 {
				options &^= noLocal // [MQTT-3.8.3-4]
			}
			wanted = append(wanted, mqtt.Subscription{Filter: filter, Options: options})
		case b.cfg.AttemptUnsubscribe:
			unwanted = append(unwanted, filter)
		}
	}
	for _, s := range wanted { // messages between UNSUBSCRIBE and SUBSCRIBE would be lost
		unwanted = slices.DeleteFunc(unwanted, func(f string) bool { return f == s.Filter })
	}
	return wanted, unwanted
}

// noLocal is the bit of the subscription option No Local.
const noLocal = 1 << 2

func (b *bridge) notifiesRemote() bool {
	return b.cfg.Notifications && !b.cfg.NotificationsLocalOnly
}

func (b *bridge) connectPacket(bit bool) mqtt.Connect {
	c := b.cfg
	p := mqtt.Connect{
		Version: b.version(), Bridge: bit, CleanStart: c.CleanSession,
		KeepAlive: c.KeepAlive, ClientID: c.RemoteClientID,
		HasUsername: c.RemoteUsername != "", Username: c.RemoteUsername,
		HasPassword: c.RemotePassword != "", Password: []byte(c.RemotePassword),
	}
	if b.notifiesRemote() {
		p.Will = &mqtt.Will{Topic: c.NotificationTopic, Payload: []byte("0"), QoS: 1, Retain: true}
	}
	if p.Version == mqtt.V5 {
		if !c.CleanSession {
			p.Properties.SetSessionExpiry(c.SessionExpiry)
		}
		if c.ReceiveMaximum > 0 {
			p.Properties.SetReceiveMaximum(c.ReceiveMaximum)
		}
		if c.MaxTopicAlias > 0 {
			p.Properties.SetTopicAliasMaximum(c.MaxTopicAlias)
		}
	}
	return p
}

// visitPacket returns a CONNECT that neither touches the session of the bridge nor leaves one.
func (b *bridge) visitPacket(bit bool) mqtt.Connect {
	p := b.connectPacket(bit)
	p.ClientID, p.CleanStart, p.Will = p.ClientID+testSuffix, true, nil
	p.Properties.Clear(mqtt.PropSessionExpiry)
	return p
}

// warn logs a sentence about the bridge.
func (b *bridge) warn(format string, args ...any) {
	b.log.Warn("Bridge " + b.cfg.Name + ": " + fmt.Sprintf(format, args...) + ".")
}

// reportFallbacks logs what this connection does otherwise than the configuration says.
func (b *bridge) reportFallbacks(ack *mqtt.Connack, m manner) {
	b.reportVersion()
	if m == withoutBit && b.private() {
		b.warn("the remote broker does not accept the bridge bit, so this connection is without " +
			"it: messages may come back, and lose their retain flag. The next one tries the bit " +
			"again, unless you set 'try_private false'")
	}
	p := &ack.Properties
	lowered := func(l config.BridgeTopic) bool { return l.Out && l.QoS > p.MaximumQoS }
	if p.Has(mqtt.PropMaximumQoS) && slices.ContainsFunc(b.cfg.Topics, lowered) {
		b.warn("the remote broker accepts only QoS %d, so messages are sent at this QoS",
			p.MaximumQoS)
	}
	if p.Has(mqtt.PropRetainAvailable) && p.RetainAvailable == 0 && b.cfg.OutgoingRetain {
		b.warn("the remote broker retains no messages, so they are sent without the retain flag")
	}
}

// reportRefused logs the topics that the other broker does not send, or sends at a lower QoS.
func (b *bridge) reportRefused(codes []mqtt.ReasonCode) {
	wanted, _ := b.subscriptions()
	for i, code := range codes {
		switch s := wanted[i]; {
		case code.Failed():
			cause := refusal(s.Filter, code)
			b.status.deny(cause)
			b.warn("%v", cause)
		case byte(code) < s.Options.QoS():
			b.warn("the remote broker sends %s only at QoS %d", s.Filter, byte(code))
		}
	}
}

func refusal(filter string, code mqtt.ReasonCode) error {
	return fmt.Errorf("the remote broker refuses to send %s: %s", filter, code.String())
}

// resubscribed notes the answers to a further attempt. Only its success is logged.
func (b *bridge) resubscribed(codes []mqtt.ReasonCode) {
	if i := slices.IndexFunc(codes, mqtt.ReasonCode.Failed); i >= 0 {
		wanted, _ := b.subscriptions()
		b.status.deny(refusal(wanted[i].Filter, codes[i]))
		return
	}
	b.status.deny(nil)
	b.log.Info("Bridge " + b.cfg.Name + ": the remote broker has now granted all subscriptions.")
}

// rejected counts a message that is given up because the other broker has not accepted it.
func (b *bridge) rejected(code mqtt.ReasonCode) {
	if b.status.rejected.Add(1) == 1 {
		b.warn("the remote broker rejected a message: %s. The bridge's status counts further "+
			"ones", code.String())
	}
}

// blocked notes why messages stand still; nil: they go on.
func (b *bridge) blocked(cause error) {
	switch news := b.status.block(cause); {
	case news && cause != nil:
		b.log.Warn("Bridge " + b.cfg.Name + " is blocked: " + cause.Error() + ". Messages are " +
			"queued.")
	case news:
		b.log.Info("Bridge " + b.cfg.Name + " is no longer blocked.")
	}
}
