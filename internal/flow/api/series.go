package api

import (
	"context"
	"errors"
	"net/http"

	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/flow"
	"github.com/uniomq/unio/internal/flow/sink/prometheus"
	"github.com/uniomq/unio/internal/lib/limits/fairpool"
)

// seriesPage serves the values that flows keep for Prometheus, from all nodes.
type seriesPage struct {
	flows    *flow.Flows
	question *fanout.Request[scrape, []prometheus.Family]
	// slots lets each owner have one page at a time. So a slow reader holds up only its own.
	slots fairpool.Slots
}

type scrape struct {
	Tenant  string `json:"tenant"`
	Scraper string `json:"scraper"`
}

func (s *routes) addSeriesPage(a *admin.API) {
	page := &seriesPage{flows: s.Flows}
	page.question = fanout.Add(s.Nodes, "flow-scrape",
		func(_ context.Context, in scrape) ([]prometheus.Family, error) {
			return s.Flows.Series(in.Tenant, in.Scraper), nil
		})
	page.slots.SetLimits(0, 1)
	a.HandleForTenants("GET /metrics/flows", accounts.ReadPayloads, page)
}

func (p *seriesPage) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	err := p.serve(w, r)
	if problem, ok := errors.AsType[*admin.Problem](err); ok {
		problem.Write(w)
	} else if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	}
}

func (p *seriesPage) serve(w http.ResponseWriter, r *http.Request) error {
	ctx := r.Context()
	tenant, err := admin.Within(ctx, r.URL.Query().Get("tenant"), "query.tenant")
	if err != nil {
		return err
	}
	if err := p.slots.Acquire(ctx, tenant); err != nil {
		return err
	}
	defer p.slots.Release(tenant)
	found, err := p.question.Send(ctx, scrape{tenant, prometheus.ScraperOf(r)}, "")
	if err != nil {
		return err
	}
	var families []prometheus.Family
	for _, node := range found.All {
		families = append(families, node.Value...)
	}
	prometheus.Serve(w, r, families, len(found.Missing))
	return nil
}
