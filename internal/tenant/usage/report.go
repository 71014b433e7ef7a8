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

// MaxRows is the most that a report has.
const MaxRows = 100_000

// ErrTooLarge is the error of a report with more than MaxRows.
var ErrTooLarge = fmt.Errorf("expected at most %d rows: name a tenant or a prefix, or choose a "+
	"shorter time or a longer period", MaxRows)

// Usage is one row of a report.
type Usage struct {
	Tenant string    `json:"tenant"`
	Time   time.Time `json:"time" doc:"the beginning of the hour, day or month, in UTC"`
	Figures
}

// A Query selects usage.
type Query struct {
	Tenant   string // empty: all with the Prefix
	Prefix   string
	From, To time.Time // the hours that overlap this time
	By       string    // hour, day or month
	// ID, if it is set, leaves out other tenants that have had the name. Created is when this one
	// began.
	ID      string
	Created time.Time
}

// Report returns the stored usage, by tenant and then by time. Periods without use have no row.
func (l *Log) Report(ctx context.Context, q Query) ([]Usage, error) {
	if q.Tenant != "" {
		q.Prefix = q.Tenant + "/"
	}
	r := report{Query: q, rows: []Usage{}, nodes: make(map[string]Figures)}
	err := walk(ctx, l.values.Scan, q.Prefix, q.From, q.To.Add(time.Hour-1),
		func(some []store.Value) error {
			for _, v := range some {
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

// report adds up rows that come in the order of their keys.
type report struct {
	Query
	rows  []Usage
	hour  Usage              // without figures
	nodes map[string]Figures // of that hour
}

func (r *report) add(v store.Value) error {
	tenant, rest, _ := strings.Cut(v.Key, "/")
	text, _, _ := strings.Cut(rest, "/")
	hour, err := time.Parse(hourLayout, text)
	if err != nil {
		return err
	}
	var s stored
	if err := format.Usage.Unmarshal(v.Data, &s); err != nil {
		return err
	}
	if r.ID != "" && s.ID != r.ID && (s.ID != "" || hour.Before(r.Created)) {
		return nil
	}
	if now := (Usage{Tenant: tenant, Time: hour}); now != r.hour {
		r.closeHour()
		r.hour = now
	}
	s.add(r.nodes[s.Node])
	r.nodes[s.Node] = s.Figures
	return nil
}

func (r *report) closeHour() {
	if len(r.nodes) == 0 {
		return
	}
	u := r.hour
	for _, f := range r.nodes {
		u.addBeside(f)
	}
	clear(r.nodes)
	switch year, month, day := u.Time.Date(); r.By {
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
		if strings.HasPrefix(u.Tenant, "-") { // a spreadsheet would take it for a formula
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
