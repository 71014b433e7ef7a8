package replay

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/lib/sizes"
	"github.com/uniomq/unio/internal/stream"
	"github.com/uniomq/unio/internal/stream/catalog"
	"github.com/uniomq/unio/internal/stream/pace"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

const (
	// checkPeriod is how often a job that waits checks that it may go on.
	checkPeriod = time.Second
	// fullPause is how long a job waits after the broker had no room for a message.
	fullPause = 100 * time.Millisecond
	// maxOffset keeps the pace of a very slow replay within a time.Duration.
	maxOffset = 100 * 365 * 24 * time.Hour
	// clientID is the one for which the limits of a tenant are found.
	clientID = "$replay"
)

// pageSize is how many messages a job reads at once.
func pageSize() int { return sizes.Choose("page of a replay", 256, 1) }

var (
	errRights = errors.New("the operator who has started it has lost the right to do so")
	errTenant = errors.New("its tenant is not active")
	errLoop   = errors.New("the stream was changed, and now takes the topics below the prefix")
)

// A job is one replay. Only its goroutine uses the fields below status.
type job struct {
	s      *Replays
	stream *catalog.Stream
	slot   int // No other running job of this node has this number.
	// allowed reports whether the operator still has the rights with which the job was started.
	allowed func() bool
	cancel  context.CancelCauseFunc
	ended   chan struct{}
	// status is guarded by s.mu, but the fields of the request never change.
	status Replay

	reader *stream.Reader
	// pageRead is when the reader has returned the messages that are published next.
	pageRead time.Time
	// out is a mailbox without subscriptions. Its Units report when their messages are durable.
	out   *broker.Consumer
	pacer *broker.Pacer
	// gaveUpOnNodes is when other nodes have last taken too long to make room.
	gaveUpOnNodes time.Time
	// results gets the result of each Unit, and open counts those that were not received yet.
	results chan error
	open    int
	// firstTime is the original time of the first message, and began is when it was published.
	firstTime int64
	began     time.Time
	checked   time.Time

	tenant     *broker.Tenant   // It is nil for a stream of the broker.
	allowance  broker.Allowance // It may be nil.
	limitsRead time.Time        // This is when allowance was made.
}

func (j *job) update(change func(*Replay)) {
	j.s.mu.Lock()
	defer j.s.mu.Unlock()
	change(&j.status)
}

func (j *job) snapshot() (status Replay) {
	j.update(func(r *Replay) { status = *r })
	return status
}

// run publishes all messages of the reader.
func (j *job) run(ctx context.Context) (err error) {
	o := &j.s.o
	if name := j.stream.Tenant; name != "" {
		var release func()
		j.tenant, release, err = o.Tenants.Hold(ctx, name)
		if err != nil {
			return err
		}
		defer release()
		defer j.setAllowance(nil)
	}
	if err := j.openMailbox(ctx); err != nil {
		return err
	}
	defer func() { j.out.Close(true) }()
	j.results = make(chan error, pace.MaxBatch)
	j.pacer = broker.NewPacer(o.Broker, pace.Patience)
	for end := false; !end; {
		end, err = j.replayPage(ctx)
		if err != nil {
			return err
		}
	}
	return nil
}

// openMailbox opens j.out. In a cluster it is stored in a shard of this node, if there is one,
// because only the outbox of a shard waits for the subscribers of other nodes.
func (j *job) openMailbox(ctx context.Context) error {
	b := j.s.o.Broker
	o := broker.MailboxOptions{ID: "$service/replay/" + j.status.ID, Tenant: j.stream.Tenant}
	if b.InCluster() {
		owned, _ := b.Shards()
		for shard := range owned.All {
			stored := o
			stored.ID = store.KeyIn(shard, fmt.Sprintf("$service/replay/%d/", j.slot))
			stored.Stored = true
			if out, err := b.Consume(ctx, stored); err == nil {
				j.out = out
				return nil
			}
			break
		}
	}
	out, err := b.Consume(ctx, o)
	if err == nil {
		j.out = out
	}
	return err
}

// replayPage publishes the next page, and reports whether it was the last one.
func (j *job) replayPage(ctx context.Context) (end bool, _ error) {
	if err := j.check(ctx); err != nil {
		return false, err
	}
	page, err := j.reader.Next(ctx, pageSize(), false)
	if errors.Is(err, stream.ErrUnavailable) {
		j.update(func(r *Replay) { r.Error = err.Error() })
		return false, j.sleep(ctx, checkPeriod)
	} else if err != nil {
		return false, err
	}
	j.pageRead = time.Now()
	j.update(func(r *Replay) { r.Missed += page.Missed })
	for i := range page.Entries {
		if err := j.replayEntry(ctx, &page.Entries[i]); err != nil {
			return false, err
		}
	}
	return page.End, j.awaitStore(ctx)
}

func (j *job) replayEntry(ctx context.Context, e *stream.Entry) error {
	m := &store.Message{
		Topic: j.stream.Mount + j.status.Prefix +
			strings.TrimPrefix(e.Message.Topic, j.stream.Mount),
		Payload: e.Message.Payload, Properties: e.Message.Properties, QoS: e.Message.QoS,
	}
	if now := j.s.o.Streams.Find(j.stream.Tenant, j.stream.Name); now != nil && now.Takes(m.Topic) {
		return errLoop
	}
	if err := j.keepPace(ctx, e.Time); err != nil {
		return err
	}
	if err := j.keepRates(ctx, m); err != nil {
		return err
	}
	if err := j.awaitSubscribers(ctx, m); err != nil {
		return err
	}
	var refusal error
	for {
		if isErased, err := j.isErased(ctx, e); isErased || err != nil {
			return err
		}
		refusal = j.publish(m)
		if errors.Is(refusal, broker.ErrMailboxClosed) { // Its shard has moved.
			if err := j.openMailbox(ctx); err != nil {
				return err
			}
			refusal = j.publish(m)
		}
		if !errors.Is(refusal, mqtt.QuotaExceeded) {
			break
		}
		j.update(func(r *Replay) { r.Error = "it waits: " + refusal.Error() })
		if err := j.sleep(ctx, fullPause); err != nil {
			return err
		}
	}
	j.update(func(r *Replay) {
		r.Position = time.UnixMilli(e.Time).UTC()
		if refusal != nil {
			r.Refused++
			r.Error = fmt.Sprintf("%.300s", refusal)
			return
		}
		r.Published++
		if r.Refused == 0 {
			r.Error = ""
		}
	})
	return nil
}

// freshPage is how long the messages of a page are published without asking the stream again.
const freshPage = 500 * time.Millisecond

// isErased reports whether an operator has erased an entry while it has waited for its turn.
func (j *job) isErased(ctx context.Context, e *stream.Entry) (bool, error) {
	for time.Since(j.pageRead) > freshPage {
		isErased, err := j.reader.IsErased(ctx, e)
		if !errors.Is(err, stream.ErrUnavailable) {
			return isErased, err
		}
		j.update(func(r *Replay) { r.Error = err.Error() })
		if err := j.sleep(ctx, checkPeriod); err != nil {
			return false, err
		}
	}
	return false, nil
}

// awaitSubscribers waits until they have room for a message.
func (j *job) awaitSubscribers(ctx context.Context, m *store.Message) error {
	if j.open >= pace.Batch(j.pacer, m, 1) {
		if err := j.awaitStore(ctx); err != nil {
			return err
		}
	}
	for j.pacer.MustWait(m) {
		if err := j.sleep(ctx, pace.Poll); err != nil {
			return err
		}
	}
	return nil
}

// publish begins to publish a message. After an error nobody has got it.
func (j *job) publish(m *store.Message) error {
	unit := broker.Unit{
		Publish: []*store.Message{m}, Backlog: time.Since(j.gaveUpOnNodes) > pace.UnpacedTime,
	}
	err := j.out.Commit(unit, func(err error) { j.results <- err })
	if err == nil {
		j.open++
		j.tenant.Add(broker.UseReceived, 1)
		j.tenant.Add(broker.UseReceivedBytes, int64(len(m.Payload)))
	}
	return err
}

// awaitStore waits until all that the job has published is durable.
func (j *job) awaitStore(ctx context.Context) error {
	for began := time.Now(); j.open > 0; j.open-- {
		select {
		case err := <-j.results:
			if time.Since(began) > pace.Patience {
				j.gaveUpOnNodes = time.Now()
			}
			if err != nil {
				return fmt.Errorf("a message may not have been stored: %w", err)
			}
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// keepPace waits until it is the turn of a message with an original time.
func (j *job) keepPace(ctx context.Context, original int64) error {
	if j.status.Speed == 0 {
		return j.check(ctx)
	}
	if j.began.IsZero() {
		j.firstTime, j.began = original, time.Now()
	}
	offset := float64(original-j.firstTime) * float64(time.Millisecond) / j.status.Speed
	return j.sleep(ctx, time.Until(j.began.Add(time.Duration(min(offset, float64(maxOffset))))))
}

// keepRates waits until the rates of the tenant allow a message.
func (j *job) keepRates(ctx context.Context, m *store.Message) error {
	// The limits may have changed. That is not looked up while the Allowance waits for its turn.
	if j.tenant != nil && time.Since(j.limitsRead) >= checkPeriod {
		j.limitsRead = time.Now()
		j.setAllowance(j.s.o.Allowance(j.tenant, clientID))
	}
	size := int(m.Size()) - len(j.stream.Mount)
	for j.allowance != nil {
		wait, exceeded := j.allowance.Take(broker.ActionPublish, size, time.Now(), broker.MustWait)
		if exceeded == nil {
			break
		}
		if wait == 0 { // The limit would disconnect a client.
			wait = checkPeriod
		}
		if err := j.sleep(ctx, min(wait, checkPeriod)); err != nil {
			return err
		}
	}
	return nil
}

// sleep waits for a time, which may be negative, unless the job must end.
func (j *job) sleep(ctx context.Context, d time.Duration) error {
	for end := time.Now().Add(d); time.Now().Before(end); {
		clock.Sleep(ctx, min(time.Until(end), checkPeriod))
		if err := j.check(ctx); err != nil {
			return err
		}
	}
	return j.check(ctx)
}

// check returns why the job must end.
func (j *job) check(ctx context.Context) error {
	o := &j.s.o
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case j.tenant != nil && !o.Tenants.Active(j.tenant):
		return errTenant
	case time.Since(j.checked) < checkPeriod:
		return nil
	case !j.allowed():
		return errRights
	case !o.Streams.Catalog.Has(j.stream):
		return stream.ErrDeleted
	}
	j.checked = time.Now()
	return nil
}

func (j *job) setAllowance(next broker.Allowance) {
	if j.allowance != nil {
		j.allowance.End()
	}
	j.allowance = next
}
