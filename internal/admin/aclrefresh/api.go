package aclrefresh

import (
	"context"
	"net/http"

	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/admin/pernode"
	"github.com/uniomq/unio/internal/cluster/fanout"
)

// Routes lets operators ask for a refresh.
func (p *Part) Routes(a *admin.API, m *fanout.Nodes) {
	refreshLocal := func(ctx context.Context, s Selection) ([]Refreshed, error) {
		done := make(chan Refreshed, 1)
		// The refresh goes on if the operator stops waiting.
		p.goroutines.Go(func() { done <- p.refresh(s) })
		select {
		case r := <-done:
			return []Refreshed{r}, nil
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	request := fanout.Add(m, "acl-refresh", refreshLocal)
	admin.Add(a, accounts.WriteAccess, admin.Describe(http.MethodPost, "/acl/refresh",
		"refresh-acl", "Settings", "Fetch the ACLs of connected clients from their backends"),
		func(ctx context.Context, s *Selection) (*admin.Items[Refreshed], error) {
			found, err := request.Send(ctx, *s, "")
			if err != nil {
				return nil, err
			}
			return pernode.Merge(found, func(r *Refreshed, node string) { r.Node = node }), nil
		})
}

// Problems reports a refresh that has failed.
func (p *Part) Problems(*admin.Caller) []api.Finding {
	r := p.staleClients()
	if r.Failed == 0 {
		return nil
	}
	return []api.Finding{{
		Kind: "broker", Severity: api.SeverityError, Count: r.Failed,
		Text: "the ACL refresh failed, so clients keep their old permissions: " + r.Error,
	}}
}

// Failures returns how often a client has kept its old ACL because a backend failed.
func (p *Part) Failures() int64 { return p.failures.Load() }
