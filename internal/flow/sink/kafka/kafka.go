// Package kafka puts results into topics of Kafka and its relatives, such as Redpanda.
package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/semaphore"

	"github.com/uniomq/unio/internal/flow/lang"
	"github.com/uniomq/unio/internal/flow/lang/escape"
	"github.com/uniomq/unio/internal/flow/sink"
	"github.com/uniomq/unio/internal/lib/amount"
)

// options are the keys of a connector.
type options struct {
	Servers   []string     `toml:"servers"`
	SASL      string       `toml:"sasl"`
	Username  string       `toml:"username"`
	Encrypted bool         `toml:"tls"`
	Codec     string       `toml:"compression"`
	MaxBytes  amount.Bytes `toml:"max_record_bytes"`
	sink.TLS
}

// The limits of max_record_bytes. The default is that of Kafka's message.max.bytes.
const (
	leastBytes = 1 << 10
	usualBytes = 1<<20 + 12
	mostBytes  = 64 << 20
)

var codecs = map[string]kgo.CompressionCodec{
	"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(),
	"lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression(),
}

type connector struct {
	options []kgo.Opt
	codec   kgo.CompressionCodec
	seeds   seeds
	dial    sink.Dialer
	limits  sink.Limits
	client  atomic.Pointer[client]
	reached atomic.Bool // the server has answered the last attempt
	// The client puts the records of all workers into its batches. Who takes all turns is alone.
	turns  *semaphore.Weighted
	runway *semaphore.Weighted // held while records are given to the client

	mu     sync.Mutex // guards closed, and is held while client is replaced
	closed bool
}

const allTurns = 1 << 20

type client struct {
	*kgo.Client
	footprint *footprint // nil unless the connector is a tenant's
}

// New makes a connector to Kafka.
func New(t sink.Table) sink.Connector {
	o := options{Codec: "snappy", MaxBytes: usualBytes}
	if !t.Decode(&o) {
		return nil
	}
	if len(o.Servers) == 0 {
		t.Wrong("servers", `expected some servers of the cluster, such as ["kafka1:9092"]`)
		return nil
	}
	codec, known := codecs[o.Codec]
	if !known {
		t.Wrong("compression", "expected none, gzip, snappy, lz4 or zstd, not %q", o.Codec)
		return nil
	}
	if o.MaxBytes < leastBytes || o.MaxBytes > mostBytes {
		t.Wrong("max_record_bytes", "expected a number from %d to %d", leastBytes, mostBytes)
		return nil
	}
	opts := []kgo.Opt{
		kgo.ProducerBatchMaxBytes(int32(o.MaxBytes)),
		kgo.MetadataMinAge(100 * time.Millisecond), // so a missing topic is known soon
		kgo.SeedBrokers(o.Servers...), kgo.ClientID("unio"),
		kgo.RequiredAcks(kgo.AllISRAcks()), kgo.ProducerLinger(0), kgo.WithHooks(lineUp{}),
	}
	c := &connector{
		dial: sink.NewDialer(t), limits: sink.LimitsOf(t), turns: semaphore.NewWeighted(allTurns),
		seeds: seeds{all: o.Servers, turn: make(chan struct{}, 1)}, codec: codec,
		runway: semaphore.NewWeighted(1),
	}
	if o.Encrypted || o.HasCertificates() {
		c.dial = c.dial.WithTLS(o.Config(t))
	}
	// The library requires that fetches fit, although the connector makes none.
	responseBytes := int32(c.limits.Response)
	opts = append(opts, kgo.BrokerMaxReadBytes(responseBytes), kgo.FetchMaxBytes(responseBytes),
		kgo.DisableClientMetrics())
	if m := o.mechanism(t); m != nil {
		opts = append(opts, kgo.SASL(m))
	}
	c.options = opts
	if err := c.newClient(); err != nil {
		t.Wrong("servers", "%v", err)
		return nil
	}
	return c
}

func (c *connector) newClient() error {
	next, err := c.clientWith(append(slices.Clip(c.options), kgo.AllowAutoTopicCreation()))
	if err == nil {
		c.client.Store(next)
	}
	return err
}

func (c *connector) clientWith(options []kgo.Opt) (_ *client, err error) {
	next, dial := new(client), c.dial
	if c.limits.OfTenant {
		next.footprint = newFootprint()
		dial = next.footprint.dialer(dial, c.limits.Response)
	}
	// The library writes to the list of codecs, so clients cannot share that option.
	options = append(slices.Clip(options), kgo.ProducerBatchCompression(c.codec), kgo.Dialer(dial))
	next.Client, err = kgo.NewClient(options...)
	return next, err
}

// replaceFullClient replaces a client that has seen too many brokers or partitions.
func (c *connector) replaceFullClient(ctx context.Context) error {
	full := c.client.Load()
	if full.footprint.err() == nil {
		return nil
	}
	if err := c.turns.Acquire(ctx, allTurns); err != nil {
		return err
	}
	defer c.turns.Release(allTurns)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed || c.client.Load() != full {
		return nil
	}
	full.Close()
	return c.newClient()
}

// Close implements sink.Connector.
func (c *connector) Close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closed = true
	c.client.Load().Close()
}

type action struct {
	*connector
	topic, key, value *lang.Template // value nil: the result as JSON
	byClient          bool           // the key is the client id
	headers           map[string]*lang.Template
	names             []string // of the headers, in their order
}

// Action implements sink.Connector.
func (c *connector) Action(t sink.Table) sink.Action {
	o := struct {
		Topic   string            `toml:"topic"`
		Key     *string           `toml:"key"`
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
		topic:     t.Template("topic", o.Topic).As(escape.Topic),
		names:     slices.Sorted(maps.Keys(o.Headers)),
		headers:   make(map[string]*lang.Template),
	}
	if a.byClient = o.Key == nil; o.Key != nil && *o.Key != "" {
		a.key = t.Template("key", *o.Key)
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

// Make implements sink.Action.
func (a *action) Make(m *lang.Message, o lang.Output) (sink.Record, error) {
	r := &kgo.Record{Headers: []kgo.RecordHeader{{Key: idHeader, Value: []byte(m.ID)}}}
	if a.byClient { // one key has one partition, and only that has an order
		r.Key = []byte(cmp.Or(m.ClientID, m.Topic))
	}
	name, err := a.topic.Append(nil, o)
	if err == nil && a.key != nil {
		r.Key, err = a.key.Append(nil, o)
	}
	if err == nil && !sink.KafkaTopic.Match(name) {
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
	if err := a.replaceFullClient(ctx); err != nil {
		return err
	}
	if !a.reached.Load() { // Produce would wait, and not say why
		if err := a.ping(ctx); err != nil {
			return err
		}
	}
	results := a.produce(ctx, 1, all)
	a.forgetRecreated(all, results)
	a.isolate(ctx, all, results)
	full := a.client.Load().footprint.err() // the client only retries after such a response
	for i, err := range results {
		results[i] = a.classify(err)
		if full != nil && errors.Is(err, context.DeadlineExceeded) {
			results[i] = full
		}
	}
	a.reached.Store(slices.ContainsFunc(results,
		func(err error) bool { return err == nil || sink.IsPermanent(err) }))
	return results.Err()
}

// produce returns when ctx ends, although the client holds on to what it has sent once.
func (a *action) produce(ctx context.Context, turns int64, all []sink.Record) sink.Results {
	results := make(sink.Results, len(all))
	results.Fill(0, context.DeadlineExceeded)
	if a.turns.Acquire(ctx, turns) != nil {
		return results
	}
	defer a.turns.Release(turns)
	for i, f := range a.launchAll(ctx, all) {
		select {
		case <-f.landed:
		case <-ctx.Done():
		}
		if f.hasLanded() {
			results[i] = f.err
		}
	}
	return results
}

// launchAll gives records to the client, with none of another worker between them: the client would
// not consult the Context of a record that shares a batch with one before it.
func (a *action) launchAll(ctx context.Context, all []sink.Record) []*flight {
	if a.runway.Acquire(ctx, 1) != nil {
		return nil
	}
	defer a.runway.Release(1)
	together := &convoy{last: make(map[partition]*flight)}
	flights := make([]*flight, len(all))
	for i, r := range all {
		flights[i] = a.launch(ctx, r.(*kgo.Record), together)
	}
	return flights
}

// launch gives a record to the client, unless that still has it from an attempt that has timed out,
// or has delivered it since.
func (a *action) launch(ctx context.Context, r *kgo.Record, together *convoy) *flight {
	if r.Context != nil {
		if f := r.Context.Value(flightKey{}).(*flight); !f.hasLanded() || f.err == nil {
			return f
		}
	}
	f := &flight{Context: ctx, convoy: together, landed: make(chan struct{})}
	r.Context = context.WithValue(context.Background(), flightKey{}, f)
	c := a.client.Load()
	if err := c.footprint.addTopic(r.Topic, 0); err != nil {
		f.land(err)
		return f
	}
	record := *r // The client writes into the copy.
	record.Context = f
	c.Produce(ctx, &record, func(_ *kgo.Record, err error) { f.land(err) })
	return f
}

// forgetRecreated makes the client forget the topics that were deleted and created again. It would
// refuse their records for ever, so this lets the next attempt succeed.
func (a *action) forgetRecreated(all []sink.Record, results sink.Results) {
	topics := make(map[string]bool)
	for i, err := range results {
		if errors.Is(err, kerr.UnknownTopicID) {
			topics[all[i].(*kgo.Record).Topic] = true
		}
	}
	a.client.Load().PurgeTopicsFromClient(slices.Collect(maps.Keys(topics))...)
}

// isolate finds the records that are at fault. The client fails all that wait for a partition with
// the error of one, so the refused ones are sent again in halves, while no other worker sends.
func (a *action) isolate(ctx context.Context, all []sink.Record, results sink.Results) {
	var refused []int
	for i, err := range results {
		if aboutRecord(err) {
			refused = append(refused, i)
		}
	}
	for part := range slices.Chunk(refused, max((len(refused)+1)/2, 1)) {
		some := make([]sink.Record, len(part))
		for k, i := range part {
			some[k] = all[i]
		}
		again := a.produce(ctx, allTurns, some)
		if len(some) > 1 {
			a.isolate(ctx, some, again)
		}
		for k, i := range part {
			results[i] = again[k]
		}
	}
}

func isOneOf(err error, all ...error) bool {
	return slices.ContainsFunc(all, func(e error) bool { return errors.Is(err, e) })
}

func aboutRecord(err error) bool {
	return isOneOf(err, kerr.MessageTooLarge, kerr.InvalidRecord, kerr.CorruptMessage,
		kerr.RecordListTooLarge, kerr.InvalidTimestamp)
}

func (a *action) classify(err error) error {
	switch {
	case aboutRecord(err):
		return sink.Permanent(err)
	case isOneOf(err, kerr.TopicAuthorizationFailed):
		return sink.Denied(a.topic, err)
	case isOneOf(err, kerr.UnknownTopicOrPartition, kerr.InvalidTopicException):
		return sink.Missing(a.topic, err)
	}
	return err
}
