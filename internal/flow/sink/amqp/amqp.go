// Package amqp puts results into exchanges of RabbitMQ, and of others that speak AMQP 0-9-1.
package amqp

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/uniomq/unio/internal/flow/lang"
	"github.com/uniomq/unio/internal/flow/lang/escape"
	"github.com/uniomq/unio/internal/flow/sink"
	"github.com/uniomq/unio/internal/lib/limits/readlimit"
)

// options are the keys of a connector.
type options struct {
	URL string `toml:"url"`
	sink.TLS
}

type connector struct {
	url    string
	config amqp.Config
	dialer sink.Dialer
	limits sink.Limits
	slots  sink.Slots
	// inFlight is the size of the messages that wait for their confirmations.
	inFlight atomic.Int64

	mu   sync.Mutex
	conn *amqp.Connection // nil: not connected
	// wire is what conn reads from.
	wire *readlimit.Conn
	free []*channel // that no goroutine uses
	// The size of the largest message that the server has taken over conn.
	largest atomic.Int64
}

// channel is a channel with confirmations. The broker returns what no queue takes.
type channel struct {
	*amqp.Channel
	returned chan amqp.Return
	ended    chan *amqp.Error // why the server has ended it
	conn     *amqp.Connection
	wire     *readlimit.Conn
}

// New makes a connector to RabbitMQ.
func New(t sink.Table) sink.Connector {
	var o options
	if !t.Decode(&o) {
		return nil
	}
	u, err := url.Parse(o.URL)
	if err != nil || u.Scheme != "amqp" && u.Scheme != "amqps" || u.Host == "" {
		t.Wrong("url", "expected amqp://[USER@]HOST[:PORT][/VHOST], or amqps:// for TLS")
		return nil
	}
	if _, given := u.User.Password(); given {
		t.Wrong("url", "expected no password in the URL: use password_file")
	}
	if u.RawQuery != "" { // it could name files
		t.Wrong("url", "expected no query in the URL")
	}
	o.CheckScheme(t, u, "amqps")
	password := t.Secret("password")
	c := &connector{url: o.URL, dialer: sink.NewDialer(t), config: amqp.Config{
		Heartbeat: 10 * time.Second, Locale: "en_US",
	}}
	if u.User != nil {
		c.config.SASL = []amqp.Authentication{&amqp.PlainAuth{
			Username: u.User.Username(),
			Password: password,
		}}
	}
	c.limits = sink.LimitsOf(t)
	c.slots = c.limits.NewSlots()
	if config := o.Config(t); config != nil && u.Scheme == "amqps" {
		// The library must not add TLS, because its responses are checked above that.
		c.dialer = c.dialer.WithTLS(config)
		u.Scheme, u.Host = "amqp", net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), "5671"))
		c.url = u.String()
	}
	return c
}

// connect replaces the connection. The caller holds mu.
func (c *connector) connect(ctx context.Context) error {
	c.conn, c.free = nil, nil
	c.largest.Store(0)
	stop := func() bool { return true }
	c.config.Dial = func(network, address string) (net.Conn, error) {
		socket, err := c.dialer(ctx, network, address)
		if err != nil {
			return nil, err
		}
		c.wire = readlimit.NewConn(socket, c.limits.Response, c.frame)
		stop = context.AfterFunc(ctx, func() { _ = socket.Close() })
		// The library removes the deadline after the handshake.
		return c.wire, socket.SetDeadline(time.Now().Add(sink.DialTimeout))
	}
	conn, err := amqp.DialConfig(c.url, c.config)
	stop()
	if err == nil {
		c.conn = conn
	}
	return err
}

// abort ends a connection at once, and all calls that wait for it. The library alone would wait for
// a server that keeps sending. The socket alone would not end the library's reader, which may wait
// to deliver a response that nobody has asked for.
func abort(conn *amqp.Connection, wire net.Conn) {
	_ = wire.Close()
	_ = conn.CloseDeadline(time.Now())
}

// take returns a channel that nobody else uses.
func (c *connector) take(ctx context.Context) (*channel, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.conn == nil || c.conn.IsClosed() {
		if err := c.connect(ctx); err != nil {
			return nil, err
		}
	}
	conn, wire := c.conn, c.wire
	if slices.ContainsFunc(c.free, func(ch *channel) bool { return len(ch.returned) > 0 }) {
		c.conn = nil // the server returns messages that nobody has sent
		abort(conn, wire)
		return nil, readlimit.ErrMalformed
	}
	wire.Renew(c.inFlight.Load())
	defer context.AfterFunc(ctx, func() { abort(conn, wire) })() // the library has no timeouts
	if n := len(c.free); n > 0 {
		ch := c.free[n-1]
		c.free = c.free[:n-1]
		return ch, nil
	}
	ch, err := c.conn.Channel()
	if err != nil {
		return nil, err
	}
	if err := ch.Confirm(false); err != nil {
		return nil, errors.Join(err, ch.Close())
	}
	return &channel{
		Channel: ch, conn: c.conn, wire: wire,
		returned: ch.NotifyReturn(make(chan amqp.Return, most)),
		ended:    ch.NotifyClose(make(chan *amqp.Error, 1)),
	}, nil
}

// cause returns why the server has ended the channel, or else err.
func (ch *channel) cause(ctx context.Context, err error) error {
	if !ch.IsClosed() {
		return err
	}
	var why *amqp.Error
	select {
	case why = <-ch.ended: // the library marks the channel first, and tells the cause after that
	case <-ctx.Done():
	}
	if why == nil || !why.Server {
		return err
	}
	err = fmt.Errorf("the server responded: %s", why.Reason)
	switch why.Code {
	case amqp.PreconditionFailed, amqp.ContentTooLarge:
		return sink.Permanent(err) // about a message, mostly about its size
	case amqp.AccessRefused:
		return sink.Doubtful(err) // perhaps only for one routing key
	}
	return err
}

func (c *connector) release(ch *channel) {
	if ch.GetNextPublishSeqNo()+most > c.maxTag() {
		_ = ch.Close() // all its messages are confirmed
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if !ch.IsClosed() && ch.conn == c.conn {
		c.free = append(c.free, ch)
	}
}

// Close implements sink.Connector.
func (c *connector) Close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if wire := c.wire; c.conn != nil {
		// Each frame from the server extends the library's deadline.
		defer time.AfterFunc(time.Second, func() { _ = wire.Close() }).Stop()
		// what was not confirmed is sent again
		_ = c.conn.CloseDeadline(time.Now().Add(time.Second))
	}
}

type action struct {
	*connector
	exchange  string
	key, body *lang.Template // body nil: the result as JSON
	kind      string
	mandatory bool
}

// Action implements sink.Connector.
func (c *connector) Action(t sink.Table) sink.Action {
	o := struct {
		Exchange    string `toml:"exchange"`
		RoutingKey  string `toml:"routing_key"`
		Body        string `toml:"body"`
		ContentType string `toml:"content_type"`
		Mandatory   bool   `toml:"mandatory"`
	}{ContentType: "application/json", Mandatory: true}
	if !t.Decode(&o) {
		return nil
	}
	a := &action{
		connector: c, exchange: o.Exchange, kind: o.ContentType, mandatory: o.Mandatory,
		key: t.Template("routing_key", o.RoutingKey).As(escape.Topic),
	}
	if strings.Contains(o.Exchange, "${") {
		t.Wrong("exchange", "expected a fixed name: only routing_key and body are templates")
	}
	if o.Exchange == "" && o.RoutingKey == "" {
		t.Wrong("routing_key", "expected routing_key with the name of a queue, or exchange")
	}
	if o.Exchange != "" && a.key != nil && strings.Contains(strings.Join(a.key.Texts(), ""), ".") {
		a.key.As(escape.RoutingKey)
	}
	if o.Body != "" {
		a.body = t.Template("body", o.Body).As(escape.For(o.ContentType))
	}
	return a
}

const most = 500

// Most implements sink.Action.
func (*action) Most() int { return most }

type record struct {
	key string
	amqp.Publishing
}

// Make implements sink.Action.
func (a *action) Make(m *lang.Message, o lang.Output) (sink.Record, error) {
	key, err := a.key.Append(nil, o)
	if err != nil {
		return nil, err
	}
	if len(key) > 255 {
		return nil, errors.New("the routing key is longer than 255 bytes")
	}
	r := &record{string(key), amqp.Publishing{
		MessageId: m.ID, ContentType: a.kind, DeliveryMode: amqp.Persistent, Timestamp: m.Timestamp,
		AppId: "unio",
	}}
	r.Body, err = sink.Body(a.body, o)
	return r, err
}

// Send implements sink.Action. The server ends the channel at a message that is too large, and does
// not confirm those before it. So one that is larger than all earlier ones is sent alone.
func (a *action) Send(ctx context.Context, all []sink.Record) error {
	results := make(sink.Results, len(all))
	large := func(r sink.Record) bool { return int64(len(r.(*record).Body)) > a.largest.Load() }
	for from, to := 0, 0; from < len(all); from = to {
		to = len(all)
		if i := slices.IndexFunc(all[from:], large); i >= 0 {
			to = from + max(i, 1)
		}
		n, err := a.send(ctx, all[from:to], results[from:to])
		switch {
		case err == nil:
		case to-from == 1 && sink.IsPermanent(err):
			results[from] = err
		default:
			return results[:from+n].Then(err)
		}
	}
	return results.Err()
}

// send returns how many records have a result, and the error that has ended the channel.
func (a *action) send(ctx context.Context, all []sink.Record, to sink.Results) (int, error) {
	if err := a.slots.Acquire(ctx); err != nil {
		return 0, err
	}
	defer a.slots.Release()
	size := sizeOf(all)
	a.inFlight.Add(size)
	defer a.inFlight.Add(-size)
	ch, err := a.take(ctx)
	if err != nil {
		return 0, err
	}
	// a server without room reads nothing, and the library would wait for ever
	defer context.AfterFunc(ctx, func() { abort(ch.conn, ch.wire) })()
	n, err := a.publish(ctx, ch, all, to)
	for len(ch.returned) > 0 { // a return comes before its confirmation
		r := <-ch.returned
		same := func(sent sink.Record) bool { return sent.(*record).MessageId == r.MessageId }
		if i := slices.IndexFunc(all, same); i >= 0 {
			to[i] = sink.Missing(a.key, fmt.Errorf("no queue takes the message: exchange %q, "+
				"routing key %q: %s", r.Exchange, r.RoutingKey, r.ReplyText))
		}
	}
	if err != nil { // answers may still come
		return n, errors.Join(ch.cause(ctx, err), ignoreClosed(ch.Close()))
	}
	a.release(ch)
	return n, nil
}

// sizeOf returns about how many bytes some records have when the server returns them.
func sizeOf(all []sink.Record) (n int64) {
	const overhead = 256
	for _, r := range all {
		n += int64(overhead + len(r.(*record).key) + len(r.(*record).Body))
	}
	return n
}

var errRefused = errors.New("the server has refused the message; its queue may be full")

func (a *action) publish(
	ctx context.Context, ch *channel, all []sink.Record, to sink.Results,
) (n int, failed error) {
	var answers []*amqp.DeferredConfirmation
	for _, r := range all {
		r := r.(*record)
		answer, err := ch.PublishWithDeferredConfirmWithContext(ctx, a.exchange, r.key, a.mandatory,
			false, r.Publishing)
		if failed = err; err != nil {
			break
		}
		answers = append(answers, answer)
	}
	for i, answer := range answers {
		switch taken, err := answer.WaitContext(ctx); {
		case err != nil:
			return i, err
		case taken:
			size := int64(len(all[i].(*record).Body))
			a.largest.Store(max(a.largest.Load(), size))
		case ch.IsClosed():
			return i, errors.New("the connection has ended")
		case sink.Varies(a.key):
			to[i] = sink.Doubtful(errRefused)
		default:
			to[i] = errRefused
		}
	}
	return len(answers), failed
}

func ignoreClosed(err error) error {
	if errors.Is(err, amqp.ErrClosed) {
		return nil
	}
	return err
}
