// Package nats puts results into subjects of NATS, and into the streams of its JetStream.
package nats

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/uniomq/unio/internal/flow/lang"
	"github.com/uniomq/unio/internal/flow/lang/escape"
	"github.com/uniomq/unio/internal/flow/sink"
	"github.com/uniomq/unio/internal/lib/failover"
	"github.com/uniomq/unio/internal/lib/lazyregexp"
	"github.com/uniomq/unio/internal/lib/limits/readlimit"
)

// options are the keys of a connector.
type options struct {
	URL             string `toml:"url"`
	Username        string `toml:"username"`
	CredentialsFile string `toml:"credentials_file"`
	sink.TLS
}

type connector struct {
	urls    []string
	history failover.History
	dial    sink.Dialer
	tls     *tls.Config // nil: only if the server requires it
	limits  sink.Limits
	slots   sink.Slots
	options []nats.Option

	mu     sync.Mutex
	free   []*link // that no goroutine uses
	closed bool
}

// link is a connection. Each Send has one of its own, because an error of the server does not name
// its message.
type link struct {
	*nats.Conn
	socket net.Conn
	reader *readlimit.Reader
	stream jetstream.JetStream
	denied []string // the errors about permissions; complete when ended is closed
	ended  chan struct{}
}

// New makes a connector to NATS.
func New(t sink.Table) sink.Connector {
	var o options
	if !t.Decode(&o) {
		return nil
	}
	if !strings.HasPrefix(o.URL, "nats://") && !strings.HasPrefix(o.URL, "tls://") {
		t.Wrong("url", "expected nats://HOST[:PORT], or tls://")
		return nil
	}
	if strings.Contains(o.URL, "@") {
		t.Wrong("url", "expected no password in the URL: use username and password_file")
	}
	c := &connector{urls: splitURLs(o.URL), dial: sink.NewDialer(t), options: []nats.Option{
		nats.Name("unio"), nats.NoReconnect(), nats.NoEcho(),
		nats.SkipHostLookup(), nats.IgnoreDiscoveredServers(),
	}}
	c.limits = sink.LimitsOf(t)
	c.slots = c.limits.NewSlots()
	c.options = append(c.options,
		nats.UserInfo(o.Username, t.Secret("password")), nats.Token(t.Secret("token")))
	if o.CredentialsFile != "" && t.Uses("credentials_file", o.CredentialsFile) {
		c.options = append(c.options, nats.UserCredentials(o.CredentialsFile))
	}
	_, query, _ := strings.Cut(o.URL, "?") // the URL may be a list, so the dialer names the host
	secure := strings.Contains(strings.ToLower(o.URL), "tls://")
	c.tls = o.For(t, &url.URL{RawQuery: query}, secure)
	return c
}

// take returns a connection that nobody else uses.
func (c *connector) take(ctx context.Context) (l *link, err error) {
	c.mu.Lock()
	c.free = slices.DeleteFunc(c.free, func(l *link) bool { return l.IsClosed() })
	if n := len(c.free); n > 0 {
		l, c.free = c.free[n-1], c.free[:n-1]
	}
	if c.mu.Unlock(); l != nil {
		return l, nil
	}
	return failover.Search[*link]{
		Servers: c.urls, Try: c.connect, Discard: func(l *link) { l.Close() },
	}.First(ctx, &c.history)
}

// splitURLs returns the URLs of a list in a random order, which spreads brokers over the servers.
func splitURLs(list string) (urls []string) {
	for one := range strings.SplitSeq(list, ",") {
		one = strings.TrimSpace(one)
		if one != "" { // the library takes no URL for its default
			urls = append(urls, one)
		}
	}
	rand.Shuffle(len(urls), func(i, j int) { urls[i], urls[j] = urls[j], urls[i] })
	return urls
}

// connect makes a link to one server.
func (c *connector) connect(ctx context.Context, server string) (l *link, err error) {
	l = &link{ended: make(chan struct{})}
	d := &dialer{connector: c, ctx: ctx}
	l.Conn, err = nats.Connect(server, append(slices.Clip(c.options),
		nats.SetCustomDialer(d),
		nats.ErrorHandler(func(_ *nats.Conn, _ *nats.Subscription, err error) {
			l.denied = append(l.denied, err.Error())
		}),
		nats.ClosedHandler(func(*nats.Conn) { close(l.ended) }))...)
	if err != nil {
		return nil, err
	}
	l.socket, l.reader = d.socket, d.conn.Reader
	l.stream, err = jetstream.New(l.Conn, jetstream.WithPublishAsyncTimeout(sink.DialTimeout))
	if err != nil {
		l.Close()
	}
	return l, err
}

func (c *connector) release(l *link) {
	c.mu.Lock()
	keep := !c.closed && l.LastError() == nil
	if keep {
		c.free = append(c.free, l)
	}
	if c.mu.Unlock(); !keep {
		l.Close()
	}
}

// Close implements sink.Connector.
func (c *connector) Close() {
	c.mu.Lock()
	free := c.free
	c.free, c.closed = nil, true
	c.mu.Unlock()
	for _, l := range free {
		l.Close()
	}
}

type action struct {
	*connector
	subject *lang.Template
	data    *lang.Template // nil: the result as JSON
	stored  bool           // a stream must have the message
	system  bool           // the template means a subject of the server
}

// Action implements sink.Connector.
func (c *connector) Action(t sink.Table) sink.Action {
	var o struct {
		Subject   string `toml:"subject"`
		Data      string `toml:"data"`
		JetStream bool   `toml:"jetstream"`
	}
	if !t.Decode(&o) {
		return nil
	}
	if o.Subject == "" {
		t.Wrong("subject", "expected a subject of NATS, such as 'plant.${clientid}'")
		return nil
	}
	a := &action{
		connector: c, subject: t.Template("subject", o.Subject).As(escape.Subject),
		stored: o.JetStream,
	}
	a.system = a.subject != nil &&
		(a.subject.HasRaw() || strings.HasPrefix(a.subject.Texts()[0], "$"))
	if o.Data != "" {
		a.data = t.Template("data", o.Data)
	}
	return a
}

// systemSubject finds requests to the server, such as $JS.API.STREAM.DELETE.
var systemSubject = lazyregexp.New(`^\$[A-Z]+\.`)

// Most implements sink.Action.
func (*action) Most() int { return 500 }

// Make implements sink.Action.
func (a *action) Make(m *lang.Message, o lang.Output) (sink.Record, error) {
	subject, err := a.subject.Append(nil, o)
	if err != nil {
		return nil, err
	}
	if bytes.Contains(slices.Concat([]byte("."), subject, []byte(".")), []byte("..")) ||
		systemSubject.Match(subject) && !a.system {
		return nil, fmt.Errorf("the subject %.200q has an empty token, or is the server's", subject)
	}
	msg := nats.NewMsg(string(subject))
	msg.Header.Set(jetstream.MsgIDHeader, m.ID) // a stream leaves out repetitions
	msg.Data, err = sink.Body(a.data, o)
	return msg, err
}

// Send implements sink.Action.
func (a *action) Send(ctx context.Context, all []sink.Record) error {
	if err := a.slots.Acquire(ctx); err != nil {
		return err
	}
	defer a.slots.Release()
	l, err := a.take(ctx)
	if err != nil {
		return err
	}
	defer a.release(l)
	// If the server reads nothing, the library waits for a minute with its lock held.
	defer context.AfterFunc(ctx, func() { _ = l.socket.Close() })()
	l.reader.Renew(a.requestBytes(all))
	results, answers := make(sink.Results, len(all)), make([]jetstream.PubAckFuture, len(all))
	for i, r := range all {
		msg := new(*r.(*nats.Msg)) // the library writes into it
		if a.stored {
			answers[i], err = l.stream.PublishMsgAsync(msg)
		} else {
			err = l.PublishMsg(msg)
		}
		if results[i] = classify(err); err != nil && !sink.IsPermanent(results[i]) {
			results.Fill(i, err)
			break
		}
	}
	// the server has got everything before its answer, or has said that it refuses something
	if err := l.FlushWithContext(ctx); err != nil {
		l.Close()
		return cmp.Or(context.Cause(ctx), l.reader.Err(), err)
	}
	if err := l.LastError(); err != nil {
		return a.denials(l, all, results, err)
	}
	for i, f := range answers {
		if f == nil {
			continue
		}
		select {
		case <-f.Ok():
		case err := <-f.Err():
			results[i] = a.explain(err)
		case <-l.ended:
			results.Fill(i, cmp.Or(context.Cause(ctx), l.reader.Err(), nats.ErrConnectionClosed))
			return results
		case <-ctx.Done():
			results.Fill(i, context.Cause(ctx))
			return results
		}
	}
	return results.Err()
}

// requestBytes returns the size of some records without their data, which no response quotes.
func (a *action) requestBytes(all []sink.Record) (n int64) {
	const overhead = 96
	for _, r := range all {
		n += overhead + int64(len(r.(*nats.Msg).Subject))
	}
	if a.stored { // the library tries again if no stream responds
		n *= 1 + jetstream.DefaultPubRetryAttempts
	}
	return n
}

// denials returns the results after the server has sent errors. last is one of them.
func (a *action) denials(l *link, all []sink.Record, results sink.Results, last error) error {
	l.Close()
	<-l.ended
	found := 0
	for i, r := range all {
		end := "Publish to " + strconv.Quote(r.(*nats.Msg).Subject)
		at := slices.IndexFunc(l.denied, func(e string) bool { return strings.HasSuffix(e, end) })
		switch {
		case results[i] != nil:
		case at >= 0:
			results[i], found = sink.Denied(a.subject, errors.New(l.denied[at])), found+1
		case a.stored: // its answer is lost, and the stream leaves out the repetition
			results[i] = errors.New("the server has denied another message")
		}
	}
	if found == 0 || found != len(l.denied) {
		return last
	}
	return results
}

// explain classifies the answer of a stream.
func (a *action) explain(err error) error {
	if errors.Is(err, jetstream.ErrNoStreamResponse) && sink.Varies(a.subject) {
		return sink.Doubtful(err) // no stream has the subject, or it has no leader now
	}
	return classify(err)
}

func classify(err error) error {
	if errors.Is(err, nats.ErrMaxPayload) || errors.Is(err, nats.ErrBadSubject) {
		return sink.Permanent(err)
	}
	if e, ok := errors.AsType[*jetstream.APIError](err); ok &&
		(e.ErrorCode == messageTooLarge || e.ErrorCode == headerTooLarge) {
		return sink.Permanent(err)
	}
	return err
}

// Errors of a stream that are about a message.
const (
	messageTooLarge jetstream.ErrorCode = 10054
	headerTooLarge  jetstream.ErrorCode = 10097
)
