package bridge

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/transport/client"
	"github.com/uniomq/unio/mqtt"
)

// testSuffix is what Test adds to the client id, so that it does not end a bridge that runs.
const testSuffix = "-test"

// Test connects to each address of a bridge, and writes each step and its result to w. It returns
// an error if a step has failed. It publishes nothing, and leaves no session at the other broker.
func Test(ctx context.Context, cfg *config.Bridge, w io.Writer) error {
	b := &settings{Bridge: *cfg}
	if option, err := loadPasswords(&b.Bridge); err != nil {
		err = fmt.Errorf("%s: %w", option, err)
		(&test{out: w}).say("FAILED", "%v", err)
		return err
	}
	return b.test(ctx, w)
}

// Report is the result of a test.
type Report struct {
	OK    bool   `json:"ok"`
	Steps string `json:"steps" doc:"a line for each"`
}

// Test is the function [Test] for a bridge in force or, with a draft, for one that is not saved.
func (s *Bridges) Test(ctx context.Context, name string, draft *Definition) (_ Report, err error) {
	s.mu.Lock()
	wanted := s.wanted
	s.mu.Unlock()
	var b *settings
	switch i := slices.IndexFunc(wanted, func(b *settings) bool { return b.Name == name }); {
	case draft != nil:
		if _, b, err = s.accept(ctx, name, *draft); err != nil {
			return Report{}, err
		}
		b.network = s.o.Network
	case i < 0:
		return Report{}, ErrUnknown
	default:
		b, _ = wanted[i].withRenewedPasswords() // The bridge would use the earlier ones, too.
	}
	var steps strings.Builder
	r := Report{OK: b.test(ctx, &steps) == nil}
	if r.Steps = steps.String(); b.reach.Confined {
		r.Steps = inPEM.Replace(r.Steps)
	}
	return r, nil
}

func (b *settings) test(ctx context.Context, w io.Writer) error {
	var errs []error
	for _, a := range b.Addresses {
		t := &test{cfg: b, out: w}
		err := t.run(ctx, a)
		if t.awaitsConnack && (b.needs311(err) || b.mayNeed311(err)) {
			t.say("MQTT", "5.0 has failed. The bridge falls back to 3.1.1 if that works")
			t.fallsBack = true
			err = t.run(ctx, a)
		}
		if err != nil {
			t.say("FAILED", "%v", explain(err))
			errs = append(errs, fmt.Errorf("%s: %w", a.Host, err))
		}
	}
	return errors.Join(errs...)
}

// test is a test of one address.
type test struct {
	cfg *settings
	out io.Writer
	// fallsBack makes the test use 3.1.1.
	fallsBack bool
	// awaitsConnack is set from CONNECT until the other broker has accepted it.
	awaitsConnack bool
}

func (t *test) say(step, format string, args ...any) {
	fmt.Fprintf(t.out, "%-10s %s\n", step, fmt.Sprintf(format, args...))
}

func (t *test) run(ctx context.Context, a config.BridgeAddress) error {
	ctx, cancel := context.WithTimeout(ctx, client.DefaultTimeout)
	defer cancel()
	t.say("address", "%s, port %d", a.Host, a.Port)
	if net.ParseIP(a.Host) == nil && t.cfg.Proxy == "" { // A proxy resolves the name itself.
		found, err := net.DefaultResolver.LookupHost(ctx, a.Host)
		if err != nil {
			return err
		}
		t.say("DNS", "%v", found)
	}
	d, err := newDialer(ctx, t.cfg, a)
	if err != nil {
		return err
	}
	if d.Proxy != nil {
		t.say("proxy", "%v", d.Proxy)
	}
	began := time.Now()
	nc, shown, err := t.cfg.open(ctx, d, a)
	if shown != nil {
		t.describe(shown)
	}
	if err != nil {
		return err
	}
	t.say("connected", "after %v", time.Since(began).Round(time.Millisecond))
	b := &bridge{cfg: t.cfg}
	b.status.fallsBack.Store(t.fallsBack)
	t.awaitsConnack = true
	c, err := client.Connect(ctx, nc, client.Options{Connect: b.visitPacket(b.private())})
	if err != nil {
		return err
	}
	t.awaitsConnack = false
	defer func() { _ = c.Disconnect(ctx, nil) }() // the test has its results already
	t.accepted(c.Connack())
	return t.subscribe(ctx, c)
}

// describe writes what TLS has agreed on.
func (t *test) describe(s *tls.ConnectionState) {
	t.say("TLS", "%s, %s", tls.VersionName(s.Version), tls.CipherSuiteName(s.CipherSuite))
	for _, c := range s.PeerCertificates {
		t.say("", "%s, for %v, issued by %s, valid until %s", c.Subject, c.DNSNames, c.Issuer,
			c.NotAfter.UTC().Format(time.DateTime))
	}
}

// accepted writes the limits of the other broker.
func (t *test) accepted(ack *mqtt.Connack) {
	p := &ack.Properties
	t.say("MQTT", "the client id %s%s is accepted", t.cfg.RemoteClientID, testSuffix)
	if p.Has(mqtt.PropMaximumQoS) {
		t.say("", "messages at QoS %d at most; higher ones are sent at this QoS", p.MaximumQoS)
	}
	if p.Has(mqtt.PropRetainAvailable) && p.RetainAvailable == 0 {
		t.say("", "no retained messages; they are sent without the retain flag")
	}
	if p.Has(mqtt.PropMaximumPacketSize) {
		t.say("", "packets of at most %d bytes", p.MaximumPacketSize)
	}
	if p.Has(mqtt.PropReceiveMaximum) {
		t.say("", "at most %d messages in flight", p.ReceiveMaximum)
	}
	if p.Has(mqtt.PropServerKeepAlive) {
		t.say("", "a keep alive of %d seconds", p.ServerKeepAlive)
	}
}

// subscribe tries the topics that the bridge gets from the other broker.
func (t *test) subscribe(ctx context.Context, c *client.Client) error {
	refused := 0
	for _, l := range t.cfg.Topics {
		filter := l.Remote + l.Pattern
		if !l.In {
			t.say("topic", "%s goes out; this is not tested", filter)
			continue
		}
		if sharePrefix(filter) > 0 {
			t.say("topic", "%s is not tested, because that would take its messages", filter)
			continue
		}
		ack, err := c.Subscribe(ctx, &mqtt.Subscribe{Subscriptions: []mqtt.Subscription{
			{Filter: filter, Options: mqtt.SubscribeOptions(l.QoS)},
		}})
		if err != nil {
			return fmt.Errorf("SUBSCRIBE to %s: %w", filter, err)
		}
		if ack.Reasons[0].Failed() {
			refused++
			t.say("topic", "%s is REFUSED: %v", filter, ack.Reasons[0])
		} else {
			t.say("topic", "%s is granted at QoS %d", filter, ack.Reasons[0])
		}
	}
	if refused > 0 {
		return fmt.Errorf("the remote broker refuses %d topics", refused)
	}
	return nil
}

// explain adds what to do about an error.
func explain(err error) error {
	hint := ""
	switch {
	case errors.As(err, new(*handshakeError)):
		return err
	case errors.As(err, new(x509.UnknownAuthorityError)):
		hint = "bridge_cafile must name the CA that signed the certificate"
	case errors.As(err, new(x509.HostnameError)):
		hint = "address must have a name that is in the certificate"
	case errors.Is(err, mqtt.NotAuthorized), errors.Is(err, mqtt.BadUserNameOrPassword):
		hint = "check remote_username and remote_password, and what the remote broker lets this " +
			"user do"
	case errors.Is(err, mqtt.ClientIdentifierNotValid):
		hint = "the remote broker may allow only the client id of remote_clientid"
	case errors.Is(err, mqtt.UnsupportedProtocolVersion):
		hint = "check bridge_protocol_version; before 5.0, some brokers need 'try_private false'"
	default:
		return err
	}
	return fmt.Errorf("%w; %s", err, hint)
}
