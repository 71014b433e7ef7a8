package things

import (
	"context"
	"errors"
	"time"

	"github.com/uniomq/unio/internal/admin/sharded"
	"github.com/uniomq/unio/internal/lib/clock"
)

// watchPeers notes whether another node lacks the option things. It would acknowledge the requests
// to its shards, and ignore them.
func (t *Things) watchPeers(ctx context.Context) {
	for ok := true; ok; ok = clock.Sleep(ctx, time.Second) {
		found, err := t.enabled.Ask(sharded.AsNode(ctx), struct{}{}, "")
		if err != nil {
			continue
		}
		var lack error
		for _, a := range found.All {
			if !a.Value {
				lack = errors.New("the node " + a.Node + " lacks 'things true'")
			}
		}
		t.lack.Store(&lack)
	}
}

// available returns why requests must be refused, or nil.
func (t *Things) available() error {
	if lack := t.lack.Load(); lack != nil && *lack != nil {
		return *lack
	}
	return t.ready()
}
