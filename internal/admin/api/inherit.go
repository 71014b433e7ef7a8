package api

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/uniomq/unio/internal/cluster/peer"
	"github.com/uniomq/unio/internal/observe/eventlog/roster"
	"github.com/uniomq/unio/store"
)

// A roster has only the clients that its node has served. So a node that is drained gives those
// that have not come back to the nodes that stay.

const (
	// adoptedAtOnce is how many clients one request has.
	adoptedAtOnce = 1000
)

func (l *clients) adoptHere(_ context.Context, all []roster.Entry) (struct{}, error) {
	return struct{}{}, l.EventLog.Adopt(all)
}

// HandOverRoster moves the clients of this node's roster to the nodes that stay.
func (o *Operations) HandOverRoster(ctx context.Context) (err error) {
	l := o.list
	heirs := slices.DeleteFunc(l.Nodes.Peers(),
		func(p peer.Peer) bool { return p.Here || !p.Linked || p.Leaving })
	if len(heirs) == 0 {
		return nil
	}
	parts := make([][]roster.Entry, len(heirs))
	for _, e := range l.EventLog.Roster.Absent() {
		i := int(store.ShardOf(e.Client)) % len(heirs)
		parts[i] = append(parts[i], e)
	}
	given := make(map[roster.Key]time.Time)
	for i, heir := range heirs {
		err = errors.Join(err, l.giveTo(ctx, heir.Name, parts[i], given))
	}
	// Two nodes would list a client of which they have the same record.
	return errors.Join(err,
		l.EventLog.Forget(func(c *roster.Client) bool { return given[c.Key].Equal(c.Time) }))
}

// giveTo sends entries to a node, and adds the times of those that it has got to given.
func (l *clients) giveTo(
	ctx context.Context, node string, all []roster.Entry, given map[roster.Key]time.Time,
) error {
	for some := range slices.Chunk(all, adoptedAtOnce) {
		answers, err := l.gone.adopt.Send(ctx, some, node)
		if err == nil && len(answers.Missing) > 0 {
			err = errors.New("it does not respond")
		}
		if err != nil {
			return fmt.Errorf("%s: %w", node, err)
		}
		for i := range some {
			given[roster.Key{ID: some[i].Client, MountPoint: some[i].MountPoint}] = some[i].Time
		}
	}
	return nil
}
