package usage

import (
	"context"
	"encoding/csv"
	"fmt"
	"io"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/store"
)

// MaxRows is the highest number of rows in a report.
const MaxRows = 100_000

// ErrTooLarge is the error of a report with more than MaxRows.
var ErrTooLarge = fmt.Errorf("expected at most %d rows: name a tenant or a prefix, or choose a "+
	"shorter time or a longer period", MaxRows)

// Usage is one row of a usage report: what one tenant has used in one hour, day or month.
type Usage struct {
	// Tenant is the name of the tenant.
	Tenant string    `json:"tenant"`
	Time   time.Time `json:"time" doc:"the beginning of the hour, day or month, in UTC"`
	Figures
}

// A Query selects the tenants and the time for a usage report.
type Query struct {
	// Tenant is the name of one tenant. If it is empty, Prefix selects the tenants.
	Tenant string
	// Prefix selects the tenants whose names begin with it.
	Prefix string
	// From is the start of the time to report. The hour that contains it is included.
	From time.Time
	// To is the end of the time to report. An hour that begins before it is included.
	To time.Time
	// By is the period of one row: "hour", "day" or "month".
	By string
	// ID is the random id that tells the tenant from others that have had its name. If it is set,
	// those others are left out.
	ID string
	// Created is when the tenant with this ID was created. Rows without an ID are left out if their
	// hour begins earlier.
	Created time.Time
}

// Report returns the stored usage, by tenant and then by time. Periods without use have no row.
func (l *Log) Report(ctx context.Context, q Query) ([]Usage, error) {
	if q.Tenant != "" {
		q.Prefix = q.Tenant + "/"
	}
	r := reportBuilder{Query: q, rows: []Usage{}, byNode: make(map[string]Figures)}
	err := scanHours(ctx, l.values.Scan, q.Prefix, q.From, q.To.Add(time.Hour-1),
		func(page []store.Value) error {
			for _, v := range page {
				if err := r.add(v); err != nil {
					return fmt.Errorf("the usage %s: %w", v.Key, err)
				}
			}
			if len(r.rows) > MaxRows {
				return ErrTooLarge
			}
			return nil
		})
	r.closeHour()
	for i := range r.rows {
		r.rows[i].ConnectionMinutes = math.Round(r.rows[i].ConnectionMinutes*1000) / 1000
	}
	return r.rows, err
}

// reportBuilder makes a usage report from the stored rows, each of which has what one node has
// counted for a tenant in an hour. The rows must come in the order of their keys.
type reportBuilder struct {
	Query
	// rows is the report so far, without currentHour.
	rows []Usage
	// currentHour has the tenant and the hour that are being added up. Its figures are zero.
	currentHour Usage
	// byNode has the figures of currentHour, by the name of the node.
	byNode map[string]Figures
}

// add adds one stored row.
func (r *reportBuilder) add(v store.Value) error {
	tenant, rest, _ := strings.Cut(v.Key, "/")
	text, _, _ := strings.Cut(rest, "/")
	hour, err := time.Parse(hourLayout, text)
	if err != nil {
		return err
	}
	var row storedRow
	if err := format.Usage.Unmarshal(v.Data, &row); err != nil {
		return err
	}
	if r.ID != "" && row.ID != r.ID && (row.ID != "" || hour.Before(r.Created)) {
		return nil
	}
	if hourOfRow := (Usage{Tenant: tenant, Time: hour}); hourOfRow != r.currentHour {
		r.closeHour()
		r.currentHour = hourOfRow
	}
	row.add(r.byNode[row.Node])
	r.byNode[row.Node] = row.Figures
	return nil
}

// closeHour adds up the nodes' figures for currentHour, and adds the sum to the row of its period.
func (r *reportBuilder) closeHour() {
	if len(r.byNode) == 0 {
		return
	}
	u := r.currentHour
	for _, f := range r.byNode {
		u.addConcurrent(f)
	}
	clear(r.byNode)
	year, month, day := u.Time.Date()
	switch r.By {
	case "day":
		u.Time = time.Date(year, month, day, 0, 0, 0, 0, time.UTC)
	case "month":
		u.Time = time.Date(year, month, 1, 0, 0, 0, 0, time.UTC)
	}
	if n := len(r.rows); n > 0 && r.rows[n-1].Tenant == u.Tenant && r.rows[n-1].Time.Equal(u.Time) {
		r.rows[n-1].add(u.Figures)
	} else {
		r.rows = append(r.rows, u)
	}
}

// WriteCSV writes a report with a header line.
func WriteCSV(to io.Writer, rows []Usage) error {
	lines := [][]string{{
		"tenant", "time", "connection_minutes", "peak_connections", "messages_in", "bytes_in",
		"messages_out", "bytes_out", "stored_bytes", "flow_results", "refusals",
	}}
	for _, u := range rows {
		// A spreadsheet would take such a name for a formula.
		if strings.HasPrefix(u.Tenant, "-") {
			u.Tenant = "'" + u.Tenant
		}
		line := []string{
			u.Tenant, u.Time.Format(time.RFC3339),
			strconv.FormatFloat(u.ConnectionMinutes, 'f', -1, 64),
		}
		for _, n := range []int64{
			u.PeakConnections, u.MessagesIn, u.BytesIn, u.MessagesOut, u.BytesOut, u.StoredBytes,
			u.FlowResults, u.Refusals,
		} {
			line = append(line, strconv.FormatInt(n, 10))
		}
		lines = append(lines, line)
	}
	return csv.NewWriter(to).WriteAll(lines)
}
