// Package kafka puts results into topics of Kafka and its relatives, such as Redpanda.
package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/uniomq/unio/internal/flow"
	"github.com/uniomq/unio/internal/sink"
)

// options are the keys of a connector.
type options struct {
	Servers   []string `toml:"servers"`
	SASL      string   `toml:"sasl"`
	Username  string   `toml:"username"`
	Encrypted bool     `toml:"tls"`
	sink.TLS
}

type connector struct {
	client  *kgo.Client
	reached atomic.Bool // the last attempt has succeeded
}

// New makes a connector to Kafka.
func New(t sink.Table) sink.Connector {
	var o options
	if !t.Decode(&o) {
		return nil
	}
	if len(o.Servers) == 0 {
		t.Wrong("servers", `expected some servers of the cluster, such as ["kafka1:9092"]`)
		return nil
	}
	opts := []kgo.Opt{
		kgo.SeedBrokers(o.Servers...), kgo.ClientID("unio"), kgo.AllowAutoTopicCreation(),
		kgo.RequiredAcks(kgo.AllISRAcks()), kgo.ProducerLinger(0),
	}
	dial := sink.NewDialer(t)
	if o.Encrypted || o.HasFiles() {
		dial = dial.WithTLS(o.Config(t))
	}
	opts = append(opts, kgo.Dialer(dial))
	if m := o.mechanism(t); m != nil {
		opts = append(opts, kgo.SASL(m))
	}
	client, err := kgo.NewClient(opts...)
	if err != nil {
		t.Wrong("servers", "%v", err)
		return nil
	}
	return &connector{client: client}
}

// mechanism returns how the client logs in, or nil if it does not.
func (o *options) mechanism(t sink.Table) sasl.Mechanism {
	password := t.Secret("password")
	switch o.SASL {
	case "":
		if o.Username != "" {
			t.Wrong("sasl", "expected plain, scram-sha-256 or scram-sha-512 for the user")
		}
	case "plain":
		return plain.Auth{User: o.Username, Pass: password}.AsMechanism()
	case "scram-sha-256":
		return scram.Auth{User: o.Username, Pass: password}.AsSha256Mechanism()
	case "scram-sha-512":
		return scram.Auth{User: o.Username, Pass: password}.AsSha512Mechanism()
	default:
		t.Wrong("sasl", "expected plain, scram-sha-256 or scram-sha-512, not %q", o.SASL)
	}
	return nil
}

// Close implements sink.Connector.
func (c *connector) Close() { c.client.Close() }

type action struct {
	*connector
	topic, key, value *flow.Template // value nil: the result as JSON
	headers           map[string]*flow.Template
	names             []string // of the headers, in their order
}

// Action implements sink.Connector.
func (c *connector) Action(t sink.Table) sink.Action {
	o := struct {
		Topic   string            `toml:"topic"`
		Key     string            `toml:"key"`
		Value   string            `toml:"value"`
		Headers map[string]string `toml:"headers"`
	}{}
	if !t.Decode(&o) {
		return nil
	}
	if o.Topic == "" {
		t.Wrong("topic", "expected a topic of Kafka")
		return nil
	}
	a := &action{
		connector: c,
		topic:     t.Template("topic", o.Topic),
		names:     slices.Sorted(maps.Keys(o.Headers)),
		headers:   make(map[string]*flow.Template),
	}
	if o.Key != "" {
		a.key = t.Template("key", o.Key)
	}
	if o.Value != "" {
		a.value = t.Template("value", o.Value)
	}
	for _, name := range a.names {
		a.headers[name] = t.Template("headers", o.Headers[name])
	}
	return a
}

// Most implements sink.Action. The client makes its own batches.
func (*action) Most() int { return 5000 }

// idHeader has the id of the message, so that who reads the topic can leave out repetitions.
const idHeader = "id"

var topicName = regexp.MustCompile(`^[\w.-]{1,249}$`)

// Make implements sink.Action.
func (a *action) Make(m *flow.Message, o flow.Output) (sink.Record, error) {
	r := &kgo.Record{Headers: []kgo.RecordHeader{{Key: idHeader, Value: []byte(m.ID)}}}
	name, err := a.topic.Append(nil, o)
	if err == nil && a.key != nil {
		r.Key, err = a.key.Append(nil, o)
	}
	if err == nil && !topicName.Match(name) {
		err = fmt.Errorf("expected 1 to 249 letters, digits, dots, _ and - as the topic for "+
			"Kafka, not %.300q", name)
	}
	if err == nil {
		r.Value, err = sink.Body(a.value, o)
	}
	for _, header := range a.names {
		if err != nil {
			break
		}
		var v []byte
		v, err = a.headers[header].Append(nil, o)
		r.Headers = append(r.Headers, kgo.RecordHeader{Key: header, Value: v})
	}
	r.Topic = string(name)
	return r, err
}

// Send implements sink.Action.
func (a *action) Send(ctx context.Context, all []sink.Record) error {
	if !a.reached.Load() { // Produce would wait, and not say why
		if err := a.client.Ping(ctx); err != nil {
			return err
		}
	}
	err := a.produce(ctx, all)
	a.reached.Store(err == nil)
	return classify(err)
}

// produce returns when ctx ends, although the client holds on to what it has sent once.
func (a *action) produce(ctx context.Context, all []sink.Record) error {
	answers := make(chan error, len(all))
	answer := func(_ *kgo.Record, err error) { answers <- err }
	for _, r := range all {
		record := *r.(*kgo.Record) // the client writes into it, and may do so after ctx has ended
		a.client.Produce(ctx, &record, answer)
	}
	var first error
	for range all {
		select {
		case err := <-answers:
			first = cmp.Or(first, err)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return first
}

func classify(err error) error {
	for _, bad := range []error{
		kerr.MessageTooLarge, kerr.InvalidRecord, kerr.CorruptMessage, kerr.InvalidTopicException,
		kerr.RecordListTooLarge,
	} {
		if errors.Is(err, bad) {
			return sink.Permanent(fmt.Errorf("the server answers: %w", err))
		}
	}
	return err
}
