package stream

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/cluster/sharded"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/stream/coverage"
	"github.com/uniomq/unio/store/wire"
)

// request is what a Reader asks the owner of a partition.
type request struct {
	Log       string
	Selection Selection
	// Seek, if it is set, asks only for the Position of a Start.
	Seek *Start `json:",omitempty"`
	// AsksForCut asks only for what the partition lacks.
	AsksForCut bool `json:",omitempty"`
	// AsksForErasures asks only for answer.ErasedBatches.
	AsksForErasures bool `json:",omitempty"`
	// AsksIfErased, if it is set, is the topic of the message at Position, and asks only for
	// answer.IsErased.
	AsksIfErased string `json:",omitempty"`
	// Buckets, if it is set, asks only for answer.Buckets.
	Buckets *BucketQuery `json:",omitempty"`
	// isCharged says that the goroutine which asks is charged for its CPU time already. It does not
	// travel to another node.
	isCharged bool
	// Turn asks only for the position before the message that a reverse reader has passed last.
	Turn bool `json:",omitempty"`

	Position Position
	Epoch    uint64 // If it is the partition's, the Position need not be verified.
	Limit    int
	Bytes    int64
}

// answer is the response to a request.
type answer struct {
	Position     Position // This is after the last message that the owner has examined.
	Epoch        uint64
	Horizon      int64 // This is the time of that message.
	Missed       int64
	End          bool
	CompleteFrom int64  `json:",omitempty"` // This is the result of partition.completeFrom.
	Encoded      []byte `json:",omitempty"` // It has the entries on their way to another node.

	// CoveredFrom is since when the partition has the filters for the Selection, or 0. Gaps are
	// those in its range. GapsEnd is when the last of them has ended.
	CoveredFrom int64          `json:",omitempty"`
	Gaps        []coverage.Gap `json:",omitempty"`
	GapsEnd     int64          `json:"Revived,omitempty"`

	// ErasedBefore is the time before which messages of the Selection may have been erased, or 0.
	ErasedBefore  int64  `json:",omitempty"`
	ErasedBatches uint64 `json:",omitempty"`
	IsErased      bool   `json:",omitempty"`

	Buckets *bucketAnswer `json:",omitempty"`

	entries []Entry
}

// encode moves the entries into Encoded.
func (a *answer) encode() {
	for i := range a.entries {
		e := &a.entries[i]
		for _, n := range [...]uint64{
			uint64(e.Offset.Partition), e.Offset.Ordinal, uint64(e.Time), uint64(e.missedBefore),
		} {
			a.Encoded = binary.AppendUvarint(a.Encoded, n)
		}
		a.Encoded = wire.AppendSized(a.Encoded, e.Message)
	}
	a.entries = nil
}

// decode is the reverse of encode.
func (a *answer) decode() error {
	d := wire.Decoder{P: a.Encoded}
	for len(d.P) > 0 && !d.Bad {
		var e Entry
		e.Offset.Partition, e.Offset.Ordinal = int(d.Uint()), d.Uint()
		e.Time, e.missedBefore = int64(d.Uint()), int64(d.Uint())
		e.Message = d.Sized()
		e.Offset.Accepted = e.Message.Accepted
		a.entries = append(a.entries, e)
	}
	a.Encoded = nil
	return d.Err()
}

// head is the end of a partition. A node that sends it asks to wait until that has changed.
type head struct {
	Log    string
	Newest uint64
	Epoch  uint64
}

const (
	retryTime = 50 * time.Millisecond
	// pollTime is how long an owner holds a request for a head.
	pollTime = fanout.Timeout / 2
	// remoteReads is how many requests for pages a node has open at other nodes.
	remoteReads = fanout.IdleConnections
	// remoteBuckets is the same for buckets. These take far longer, so pages never wait for them.
	remoteBuckets = 16
)

var errNotHere = errors.New("no node has opened the partition")

// owners sends requests to the owners of partitions, on this node or on others.
type owners struct {
	local sync.Map // It has the open partitions of this node, by the ids of their logs.

	nodes *fanout.Nodes
	read  *fanout.Request[request, answer]
	poll  *fanout.Request[head, head]
	// These semaphores have remoteReads and remoteBuckets places.
	slots, bucketSlots chan struct{}

	ctx     context.Context // It ends at close.
	cancel  context.CancelFunc
	polling sync.WaitGroup
	mu      sync.Mutex
	polls   map[head]chan struct{} // Each channel is closed when its head may have changed.
}

func newOwners(m *fanout.Nodes) *owners {
	o := &owners{
		nodes: m, slots: make(chan struct{}, remoteReads),
		bucketSlots: make(chan struct{}, remoteBuckets), polls: make(map[head]chan struct{}),
	}
	o.ctx, o.cancel = context.WithCancel(context.Background())
	if m != nil {
		o.read = fanout.AddInternal(m, "stream-read", o.answerRead)
		o.poll = fanout.AddInternal(m, "stream-poll", o.answerPoll)
	}
	return o
}

func (o *owners) close() {
	o.mu.Lock()
	o.cancel()
	o.mu.Unlock()
	o.polling.Wait()
}

// partition returns nil unless this node has the partition open.
func (o *owners) partition(id string) *partition {
	found, _ := o.local.Load(id)
	p, _ := found.(*partition)
	return p
}

// ask returns the answer of a partition's owner. It retries for fanout.Timeout, as long as the
// stream exists.
func (o *owners) ask(ctx context.Context, q request, exists func() bool) (answer, error) {
	for began := time.Now(); exists(); {
		a, err := o.askOnce(ctx, q)
		switch {
		case err == nil:
			return a, nil
		case time.Since(began) > fanout.Timeout || o.ctx.Err() != nil:
			return a, fmt.Errorf("%w: %s", ErrUnavailable, err.Error())
		case !clock.Sleep(ctx, retryTime):
			return a, ctx.Err()
		}
	}
	return answer{}, ErrDeleted
}

func (o *owners) askOnce(ctx context.Context, q request) (answer, error) {
	if p := o.partition(q.Log); p != nil {
		return p.answer(ctx, &q)
	}
	if !o.isElsewhere(q.Log) {
		return answer{}, errNotHere
	}
	slots := o.slots
	if q.Buckets != nil {
		slots = o.bucketSlots
	}
	leave, err := sharded.Enter(ctx, slots)
	if err != nil {
		return answer{}, err
	}
	defer leave()
	a, err := o.read.SendToOwner(ctx, q.Log, q)
	if errors.Is(err, fanout.ErrNoOwner) || err == nil && a.Epoch == 0 {
		return answer{}, errNotHere
	}
	if err != nil {
		return answer{}, err
	}
	return a, a.decode()
}

// isElsewhere reports whether another node owns a log.
func (o *owners) isElsewhere(id string) bool {
	node := o.nodes.Home(id)
	return node != "" && node != o.nodes.Here()
}

// answerRead answers another node. An answer without an epoch asks it to try again, which is normal
// during a failover.
func (o *owners) answerRead(ctx context.Context, q request) (answer, error) {
	if p := o.partition(q.Log); p != nil {
		if a, err := p.answer(ctx, &q); err == nil {
			a.encode()
			return a, nil
		}
	}
	return answer{}, nil
}

// await waits until a partition may have a message after an ordinal, or another epoch.
func (o *owners) await(ctx context.Context, id string, after, epoch uint64) {
	if p := o.partition(id); p != nil {
		p.await(ctx, after, epoch)
		return
	}
	select {
	case <-o.sharedPoll(head{id, after, epoch}):
	case <-ctx.Done():
	}
}

// sharedPoll returns a channel that is closed when another node's partition may have grown beyond a
// head. Readers that keep up wait for the same head, so they share one request.
func (o *owners) sharedPoll(h head) <-chan struct{} {
	o.mu.Lock()
	defer o.mu.Unlock()
	if changed := o.polls[h]; changed != nil {
		return changed
	}
	changed := make(chan struct{})
	if o.ctx.Err() != nil {
		close(changed)
		return changed
	}
	o.polls[h] = changed
	o.polling.Go(func() {
		if o.isElsewhere(h.Log) {
			// After an error the readers ask for a page, and get that error.
			_, _ = o.poll.SendToOwner(o.ctx, h.Log, h)
		}
		o.mu.Lock()
		defer o.mu.Unlock()
		delete(o.polls, h)
		close(changed)
	})
	return changed
}

func (o *owners) answerPoll(ctx context.Context, h head) (head, error) {
	if p := o.partition(h.Log); p != nil {
		ctx, cancel := context.WithTimeout(ctx, pollTime)
		defer cancel()
		p.await(ctx, h.Newest, h.Epoch)
		h.Newest, h.Epoch = p.log.Size().Newest, p.epoch
	}
	return h, nil
}
