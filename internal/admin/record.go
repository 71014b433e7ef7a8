package admin

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/uniomq/unio/internal/lib/clip"
	"github.com/uniomq/unio/internal/lib/limits/fairbuf"
	"github.com/uniomq/unio/internal/lib/limits/lograte"
	"github.com/uniomq/unio/internal/observe/mosqlog"
)

// record is what a request has changed.
type record struct {
	unrecorded bool
	operation  string
	attrs      []slog.Attr
	stored     string // See NoteStored.
	proved     bool   // somebody has logged in with the request
	isRefused  bool   // See NoteRefusal.
	// afterAnswer, unless it is nil, is called when the answer has been sent.
	afterAnswer func()
}

// recordKey is the context key of the *record.
type recordKey struct{}

func recordOf(ctx context.Context) *record {
	r, _ := ctx.Value(recordKey{}).(*record)
	return r
}

// Note adds to the record of a request what it changes: the target, the state before and after, the
// result. The record goes to the log and to the audit log, with long texts shortened.
func Note(ctx context.Context, attrs ...slog.Attr) {
	if r := recordOf(ctx); r != nil {
		r.attrs = append(r.attrs, attrs...)
	}
}

// NoteRefusal gives the record of a request the status 422, although its answer has the status 200
// and reports the refusal in its body.
func NoteRefusal(ctx context.Context) {
	if r := recordOf(ctx); r != nil {
		r.isRefused = true
	}
}

// maxNote is how many bytes a record has of each text. Of a tenant's it has clip.Name.
const maxNote = 4096

// shorten cuts the texts of a record, which the caller has chosen.
func (rec *record) shorten(c *Caller) {
	most := maxNote
	if c.Tenant != "" {
		most = clip.Name
	}
	for i, attr := range rec.attrs {
		if text := attr.Value.String(); len(text) > most {
			rec.attrs[i].Value = slog.StringValue(clip.End(text, most))
		} else if attr.Value.Kind() == slog.KindString { // it may be a part of a long URL
			rec.attrs[i].Value = slog.StringValue(strings.Clone(text))
		}
	}
}

// Report writes a record at once, for a request that lasts, or that would leave none because it is
// a GET. The arguments are as for Describe and Note.
func (a *API) Report(r *http.Request, operation string, attrs ...slog.Attr) {
	a.report(r, CallerOf(r.Context()), &record{operation: operation, attrs: attrs}, http.StatusOK)
}

// report writes the record of a request that is not only a question.
func (a *API) report(r *http.Request, c *Caller, rec *record, status int) {
	if c == nil && !rec.proved || rec.operation == "" {
		return // anybody can cause this, and it changes nothing; package access records logins
	}
	if c == nil {
		c = &Caller{Name: "(nobody)", Address: addressOf(r.Context())}
	}
	if c.Tenant != "" {
		rec.attrs = append(rec.attrs, slog.String("operator_tenant", c.Tenant))
	}
	if rec.isRefused {
		status = http.StatusUnprocessableEntity
	}
	rec.shorten(c)
	a.remember(c, rec, status)
	a.o.Audit("admin", append([]slog.Attr{
		slog.String("operator", c.Name), slog.String("via", c.Via),
		slog.String("address", c.Address), slog.String("operation", rec.operation),
		slog.Int("status", status),
	}, rec.attrs...)...)
	a.logRecord(c, rec, status)
}

// newTenantLines returns the limit of the log's lines about each operation of a tenant.
func newTenantLines() *lograte.Budget[string] {
	return &lograte.Budget[string]{Each: 600, All: 30_000, Period: time.Minute}
}

// logRecord writes a record to the log.
func (a *API) logRecord(c *Caller, rec *record, status int) {
	var attrs []slog.Attr
	if c.Tenant != "" {
		ok, left := a.records.tenantLines.TakeFor(time.Now(), c.Tenant, rec.operation)
		if !ok {
			return
		}
		attrs = append(attrs, mosqlog.Tenant(c.Tenant))
		if left > 0 {
			a.o.Log.LogAttrs(context.Background(), slog.LevelInfo,
				fmt.Sprintf("%d more requests of tenants are not listed.", left), attrs...)
		}
	}
	var what strings.Builder
	for _, attr := range rec.attrs {
		fmt.Fprintf(&what, " %s=%q", attr.Key, attr.Value.String())
	}
	line := fmt.Sprintf("Operator %s from %s: %s%s: %s.", clip.End(c.Name, clip.Name), c.Address,
		rec.operation, what.String(), outcome(status))
	a.o.Log.LogAttrs(context.Background(), slog.LevelInfo, line, attrs...)
}

// outcome says in the log what has become of a request.
func outcome(status int) string {
	if status < http.StatusMultipleChoices {
		return "done"
	}
	return "refused, " + strings.ToLower(http.StatusText(status))
}

const (
	maxRecords    = 1000 // that stay in memory
	recordsOnPage = 500  // of the console
)

// AuditRecord is what an operator has done.
type AuditRecord struct {
	Time      time.Time         `json:"time"`
	Operator  string            `json:"operator"`
	Via       string            `json:"via,omitempty"`
	Address   string            `json:"address"`
	Operation string            `json:"operation"`
	Status    int               `json:"status" doc:"the HTTP status; below 300 means success"`
	Details   map[string]string `json:"details,omitempty" doc:"the target, and what has changed"`
	Node      string            `json:"node,omitempty" doc:"the cluster node that received the request"`
}

// owner returns for whom a record counts where records compete for room: for its tenant, or else
// for this operation of this operator. So a program that publishes hides no other change.
func (r *AuditRecord) owner() string {
	if tenant := r.Details["operator_tenant"]; tenant != "" {
		return tenant
	}
	return r.Operation + " " + r.Operator
}

// records are the last records.
type records struct {
	tenantLines *lograte.Budget[string] // by operation

	mu  sync.Mutex
	all fairbuf.Ring[AuditRecord]
}

func (a *API) remember(c *Caller, rec *record, status int) {
	r := AuditRecord{
		Time: time.Now().UTC(), Operator: clip.End(c.Name, clip.Name), Via: c.Via,
		Address: c.Address, Operation: rec.operation, Status: status, Details: map[string]string{},
	}
	for _, attr := range rec.attrs {
		r.Details[attr.Key] = attr.Value.String()
	}
	a.records.mu.Lock()
	defer a.records.mu.Unlock()
	a.records.all.Add(r.owner(), r, maxRecords)
}

// Records returns what operators have done on this machine, the newest first, at most limit of it.
func (a *API) Records(limit int) []AuditRecord {
	a.records.mu.Lock()
	all := a.records.all.Values()
	a.records.mu.Unlock()
	slices.Reverse(all)
	return FirstRecords(all, limit)
}

// FirstRecords returns at most limit of records that are sorted newest first. Owners share the
// places on a page of the console, or in a longer list. A shorter list is the top of that page.
func FirstRecords(all []AuditRecord, limit int) []AuditRecord {
	all = fairbuf.First(all, max(limit, recordsOnPage), (*AuditRecord).owner)
	return all[:min(len(all), limit)]
}

// Unrecorded keeps a POST request that changes and reveals nothing out of the audit log.
func Unrecorded(ctx context.Context) {
	if r := recordOf(ctx); r != nil {
		r.unrecorded = true
	}
}
