package things

import (
	"context"
	"errors"
	"time"

	"github.com/uniomq/unio/internal/lib/clock"
)

// watchPeers checks once a second whether another node lacks the option things. Such a node would
// acknowledge the requests to its shards, and ignore them.
func (t *Things) watchPeers(ctx context.Context) {
	for ok := true; ok; ok = clock.Sleep(ctx, time.Second) {
		answers, err := t.enabledRequest.Send(ctx, struct{}{}, "")
		if err != nil {
			continue
		}
		var peerErr error
		for _, a := range answers.All {
			if !a.Value {
				peerErr = errors.New("the node " + a.Node + " lacks 'things true'")
			}
		}
		t.peerErr.Store(&peerErr)
	}
}

// checkAvailable returns the reason why requests must be refused, or nil.
func (t *Things) checkAvailable() error {
	if peerErr := t.peerErr.Load(); peerErr != nil {
		return *peerErr
	}
	return nil
}
