package bridge

import (
	"fmt"
	"slices"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/internal/lib/state"
	"github.com/uniomq/unio/store"
)

// A queued message may outlive the topic line that took it, and still needs that line's prefix. So
// the store remembers the outgoing lines, in the shard of the mailbox.

// maxFormer is how many removed lines are remembered.
const maxFormer = 1000

type outLine struct {
	Pattern string `json:"pattern"`
	Local   string `json:"local"`
	Remote  string `json:"remote"`
}

// outLines has the newest lines first.
type outLines struct {
	Lines []outLine `json:"lines"`
}

// recallTopics sets b.former, and stores the present lines.
func (b *bridge) recallTopics() error {
	s, id := b.broker.Store(), b.cfg.LocalClientID
	var was, now outLines
	data, found, err := s.Get(format.BridgeTopicsTable, id)
	if found {
		err = format.BridgeTopics.Unmarshal(data, &was)
	}
	if err != nil {
		return fmt.Errorf("its former topic lines in the store: %w", err)
	}
	for _, l := range b.cfg.Topics {
		if l.Out {
			now.Lines = append(now.Lines, outLine{l.Pattern, l.Local, l.Remote})
		}
	}
	b.former = nil
	for _, l := range was.Lines {
		if len(b.former) < maxFormer && !slices.Contains(now.Lines, l) {
			now.Lines = append(now.Lines, l)
			b.former = append(b.former,
				config.BridgeTopic{Out: true, Pattern: l.Pattern, Local: l.Local, Remote: l.Remote})
		}
	}
	moves := func(l outLine) bool { return l.Local != l.Remote }
	if slices.Equal(was.Lines, now.Lines) || !slices.ContainsFunc(now.Lines, moves) {
		return nil
	}
	if data, err = format.BridgeTopics.Marshal(now); err != nil {
		return err
	}
	return state.Commit(s, func(tx *store.Tx) error {
		return tx.Put(format.BridgeTopicsTable, id, data)
	})
}
