package pernode

import (
	"context"
	"strconv"

	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/cluster/fanout"
)

// ShareSessions makes the session of a browser count on all nodes.
func ShareSessions(a *admin.API, m *fanout.Nodes) {
	q := fanout.Add(m, "session", func(_ context.Context, q admin.SessionQuery) (*accounts.User,
		error,
	) {
		return a.AnswerSession(q), nil
	})
	a.Roam(admin.Roaming{
		Here: func() string {
			for _, p := range m.Peers() {
				if p.Here {
					return strconv.FormatUint(p.ID, 10)
				}
			}
			return ""
		},
		Ask: func(ctx context.Context, node string, in admin.SessionQuery) *accounts.User {
			if found, err := q.Send(ctx, in, node); err == nil && len(found.All) == 1 {
				return found.All[0].Value
			}
			return nil
		},
	})
}
