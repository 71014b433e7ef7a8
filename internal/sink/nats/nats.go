// Package nats puts results into subjects of NATS, and into the streams of its JetStream.
package nats

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/uniomq/unio/internal/flow"
	"github.com/uniomq/unio/internal/flow/escape"
	"github.com/uniomq/unio/internal/sink"
)

// options are the keys of a connector.
type options struct {
	URL             string `toml:"url"`
	Username        string `toml:"username"`
	CredentialsFile string `toml:"credentials_file"`
	sink.TLS
}

type connector struct {
	url     string
	dialer  sink.Dialer
	options []nats.Option

	mu     sync.Mutex
	conn   *nats.Conn // nil: not connected yet
	stream jetstream.JetStream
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
	c := &connector{url: o.URL, dialer: sink.NewDialer(t), options: []nats.Option{
		nats.Name("unio"), nats.NoReconnect(), nats.NoEcho(),
		nats.SkipHostLookup(),
		nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}), // see Send
	}}
	c.options = append(c.options,
		nats.UserInfo(o.Username, t.Secret("password")), nats.Token(t.Secret("token")))
	if o.CredentialsFile != "" && t.Uses("credentials_file", o.CredentialsFile) {
		c.options = append(c.options, nats.UserCredentials(o.CredentialsFile))
	}
	_, query, _ := strings.Cut(o.URL, "?") // the URL may be a list, so the library names the host
	secure := strings.HasPrefix(o.URL, "tls://")
	if config := o.For(t, &url.URL{RawQuery: query}, secure); config != nil {
		c.options = append(c.options, nats.Secure(config))
	}
	return c
}

// connect returns the connection, or makes a new one.
func (c *connector) connect(ctx context.Context) (*nats.Conn, jetstream.JetStream, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.conn != nil && !c.conn.IsClosed() {
		return c.conn, c.stream, nil
	}
	conn, err := nats.Connect(c.url,
		append(c.options, nats.SetCustomDialer(c.dialer.Within(ctx)))...)
	if err != nil {
		return nil, nil, err
	}
	stream, err := jetstream.New(conn, jetstream.WithPublishAsyncTimeout(sink.DialTimeout))
	if err != nil {
		conn.Close()
		return nil, nil, err
	}
	c.conn, c.stream = conn, stream
	return conn, stream, nil
}

// Close implements sink.Connector.
func (c *connector) Close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.conn != nil {
		c.conn.Close()
	}
}

type action struct {
	*connector
	subject *flow.Template
	data    *flow.Template // nil: the result as JSON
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
var systemSubject = regexp.MustCompile(`^\$[A-Z]+\.`)

// Most implements sink.Action.
func (*action) Most() int { return 500 }

// Make implements sink.Action.
func (a *action) Make(m *flow.Message, o flow.Output) (sink.Record, error) {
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
	conn, stream, err := a.connect(ctx)
	if err != nil {
		return err
	}
	var answers []jetstream.PubAckFuture
	for _, r := range all {
		msg := new(*r.(*nats.Msg)) // the library writes into it
		if !a.stored {
			err = conn.PublishMsg(msg)
		} else {
			var f jetstream.PubAckFuture
			if f, err = stream.PublishMsgAsync(msg); err == nil {
				answers = append(answers, f)
			}
		}
		if err != nil {
			return classify(err)
		}
	}
	if !a.stored {
		// the server has got everything before its answer, or has said that it refuses something
		if err = cmp.Or(conn.FlushWithContext(ctx), conn.LastError()); err != nil {
			conn.Close()
		}
		return err
	}
	for _, f := range answers {
		select {
		case <-f.Ok():
		case err := <-f.Err():
			return classify(err)
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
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
