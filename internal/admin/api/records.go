package api

import (
	"context"
	"net/http"
	"slices"

	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/admin/pernode"
	"github.com/uniomq/unio/internal/cluster/fanout"
)

type recordsQuery struct {
	pernode.Where
	Limit int `query:"limit" default:"100" minimum:"1" maximum:"1000"`
}

// mountRecords adds the operation that says what operators have done.
func mountRecords(a *admin.API, s *Sources) {
	q := fanout.Add(s.Nodes, "records",
		func(_ context.Context, limit int) ([]admin.AuditRecord, error) {
			return a.Records(limit), nil
		})
	admin.Add(a, accounts.ReadAudit, admin.Describe(http.MethodGet, "/audit", "get-audit",
		"Operators", "List operator actions since startup, newest first. The audit_log file has "+
			"all of them"),
		func(ctx context.Context, in *recordsQuery) (*admin.Items[admin.AuditRecord], error) {
			found, err := q.Send(ctx, in.Limit, in.Node)
			if err != nil {
				return nil, err
			}
			all := pernode.Merge(found, func(r *admin.AuditRecord, node string) { r.Node = node })
			items := all.Body.Items
			if len(found.All) > 1 {
				slices.SortStableFunc(items,
					func(a, b admin.AuditRecord) int { return b.Time.Compare(a.Time) })
			}
			all.Body.Items = admin.FirstRecords(items, in.Limit)
			return all, nil
		})
}
