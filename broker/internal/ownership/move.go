package ownership

import (
	"context"
	"slices"
	"time"

	"github.com/uniomq/unio/internal/lib/clock"
)

// handOverTime is how long after ExpectLoss a shard is expected to leave. It is below the time
// after which a proxy returns with its ticket, so that a new connection comes first.
const handOverTime = 2 * time.Second

// loginPoll is how often AwaitLogins looks at the terms.
const loginPoll = 2 * time.Millisecond

// ExpectLoss makes new clients of some shards wait for handOverTime. It returns their terms.
func (s *Shards) ExpectLoss(shards []byte) []*Term {
	terms := make([]*Term, len(shards))
	for i, shard := range shards {
		terms[i] = s.Term(shard)
		terms[i].leavesBy.Store(new(time.Now().Add(handOverTime)))
	}
	return terms
}

// AwaitLogins gives the clients that are getting their sessions the time to finish, until ctx ends.
func AwaitLogins(ctx context.Context, terms []*Term) {
	hasLogins := func(t *Term) bool { return t.logins.Load() > 0 }
	for slices.ContainsFunc(terms, hasLogins) {
		if !clock.Sleep(ctx, loginPoll) {
			return
		}
	}
}

// AwaitMove waits while the shard is being handed over. A client that was accepted now would be too
// late to follow its session, and so be disconnected with its will. It returns at once for a shard
// that the broker does not own, whose Term has no context.
func (t *Term) AwaitMove(ctx context.Context) {
	for t.ctx != nil {
		deadline := t.leavesBy.Load()
		if deadline == nil || !time.Now().Before(*deadline) {
			return
		}
		select {
		case <-time.After(time.Until(*deadline)): // ExpectLoss may have extended it.
		case <-t.ctx.Done():
			return
		case <-ctx.Done():
			return
		}
	}
}

// BeginLogin makes a move wait for a client until EndLogin. If the move has begun, the client waits
// instead. The error is ErrMoved if the term has ended.
func (t *Term) BeginLogin(ctx context.Context) error {
	t.AwaitMove(ctx)
	if t.ctx == nil || t.ctx.Err() != nil {
		return ErrMoved
	}
	t.logins.Add(1)
	return nil
}

// EndLogin follows each BeginLogin that has succeeded. t may be nil.
func (t *Term) EndLogin() {
	if t != nil {
		t.logins.Add(-1)
	}
}
