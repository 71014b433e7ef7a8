package delayed

import (
	"context"
	"unique"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/access/removal"
	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/store"
)

// A publisher is the user of the client that has published a message. It is zero for the program.
type publisher struct{ tenant, user string }

func publisherOf(d *broker.Delayed) unique.Handle[publisher] {
	tenant, user := d.User()
	return unique.Make(publisher{tenant, user})
}

// CancelOfUsers implements removal.Remover.CancelDelayed.
func (m *Messages) CancelOfUsers(ctx context.Context, u removal.Users) (int, error) {
	owned := m.o.Values.Owned()
	if !m.settings.Load().persistence || !owned.Has(store.ShardOf(broker.DelayedLog)) {
		return 0, nil
	}
	// A caller that leaves must not end the schedule in the middle of a change.
	ctx, stop := context.WithTimeout(context.WithoutCancel(ctx), fanout.Timeout)
	defer stop()
	return m.removeAll(ctx,
		func(_ string, from publisher) bool { return u.Has(from.tenant, from.user) })
}
