package tenant

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/tenant/usage"
)

// usageQuery has the parameters of a request for usage.
type usageQuery struct {
	Tenant string `query:"tenant" maxLength:"63" doc:"only this tenant, which may be deleted"`
	Prefix string `query:"prefix" maxLength:"63" doc:"only tenants whose names begin with it"`
	From   string `query:"from" maxLength:"40" doc:"2026-01-31 (UTC) or a time of RFC 3339; by default 31 days before the end"`
	To     string `query:"to" maxLength:"40" doc:"the end, which is not included; by default there is none"`
	// By is the period of one row.
	By string `query:"by" enum:"hour,day,month" default:"hour"`
	// Format is the format of the response.
	Format string `query:"format" enum:"json,csv" default:"json"`
}

// UsageReport is the usage of tenants, by tenant and then by time.
type UsageReport struct {
	// Items has one row for each tenant and period with any usage.
	Items   []usage.Usage `json:"items" nullable:"false"`
	Missing []string      `json:"missing,omitempty" doc:"cluster nodes whose last minute may be missing"`
}

// usageAnswer is the response to a request for usage.
type usageAnswer struct {
	// ContentType is set only for CSV.
	ContentType string `header:"Content-Type"`
	// Disposition makes a browser save CSV as a file. It is empty for JSON.
	Disposition string `header:"Content-Disposition"`
	Missing     string `header:"Unio-Missing" doc:"as missing in JSON"`
	Body        any    `doc:"a UsageReport, or CSV with the same names"`
}

// parseDate parses the query parameter named field. It returns fallback if the text is empty.
func parseDate(field, text string, fallback time.Time) (time.Time, error) {
	if text == "" {
		return fallback, nil
	}
	for _, layout := range []string{time.RFC3339, time.DateOnly} {
		// A + that was not escaped arrives as a space.
		if t, err := time.Parse(layout, strings.ReplaceAll(text, " ", "+")); err == nil {
			return t, nil
		}
	}
	return fallback, admin.Invalid("query."+field,
		fmt.Sprintf("expected a day such as 2026-01-31, or 2026-01-31T12:00:00Z, not %q", text))
}

// parseUsageQuery checks the parameters and applies their defaults. The operators of a tenant get
// only its usage, without that of an earlier tenant of the same name.
func (ts *Tenants) parseUsageQuery(ctx context.Context, in *usageQuery) (q usage.Query, err error) {
	callerTenant := admin.TenantOf(ctx)
	now := clock.Now()
	q = usage.Query{Tenant: cmp.Or(in.Tenant, callerTenant), Prefix: in.Prefix, By: in.By}
	if q.Tenant != "" && !broker.ValidTenant(q.Tenant) || callerTenant != "" && q.Tenant != callerTenant {
		return q, Problem(ErrUnknown)
	}
	q.To, err = parseDate("to", in.To, now)
	if err != nil {
		return q, err
	}
	monthAgo := q.To.Truncate(24*time.Hour).AddDate(0, 0, -31)
	q.From, err = parseDate("from", in.From, monthAgo)
	if err != nil {
		return q, err
	}
	if in.To != "" && !q.From.Before(q.To) {
		return q, admin.Invalid("query.to", "expected a time after from")
	}
	if end := now.AddDate(0, 0, 1); in.To == "" || q.To.After(end) {
		// The end is a day ahead, because the clock of another node may be ahead.
		q.To = end
	}
	if callerTenant != "" {
		r, err := ts.readRecord(ctx, callerTenant)
		q.ID = r.ID
		q.Created = r.Created
		return q, Problem(err)
	}
	return q, nil
}

// getUsage makes all nodes store their latest usage, and then returns the report.
func (ts *Tenants) getUsage(ctx context.Context, in *usageQuery) (*usageAnswer, error) {
	q, err := ts.parseUsageQuery(ctx, in)
	if err != nil {
		return nil, err
	}
	var r UsageReport
	flushed, err := ts.flushUsageRequest.Send(ctx, q.Tenant, "")
	if err == nil {
		if admin.TenantOf(ctx) == "" {
			r.Missing = flushed.Missing
		}
		r.Items, err = ts.usage.Report(ctx, q)
	}
	if errors.Is(err, usage.ErrTooLarge) {
		return nil, admin.Invalid("query", err.Error())
	}
	if err != nil {
		return nil, Problem(err)
	}
	out := &usageAnswer{Missing: strings.Join(r.Missing, ", "), Body: r}
	if in.Format == "csv" {
		var text bytes.Buffer
		err = usage.WriteCSV(&text, r.Items)
		out.ContentType = "text/csv; charset=utf-8"
		out.Body = text.Bytes()
		out.Disposition = `attachment; filename="usage.csv"`
	}
	return out, err
}
