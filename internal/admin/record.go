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
)

// record is what a request has changed.
type record struct {
	unrecorded bool
	operation  string
	attrs      []slog.Attr
	proved     bool // somebody has logged in with the request
}

// recordKey is the context key of the *record.
type recordKey struct{}

func recordOf(ctx context.Context) *record {
	r, _ := ctx.Value(recordKey{}).(*record)
	return r
}

// Note adds to the record of a request what it changes: the target, the state before and after, the
// result. The record goes to the log and to the audit log.
func Note(ctx context.Context, attrs ...slog.Attr) {
	if r := recordOf(ctx); r != nil {
		r.attrs = append(r.attrs, attrs...)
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
	a.remember(c, rec, status)
	a.o.Audit("admin", append([]slog.Attr{
		slog.String("operator", c.Name), slog.String("via", c.Via),
		slog.String("address", c.Address), slog.String("operation", rec.operation),
		slog.Int("status", status),
	}, rec.attrs...)...)
	var what strings.Builder
	for _, attr := range rec.attrs {
		fmt.Fprintf(&what, " %s=%q", attr.Key, attr.Value.String())
	}
	a.o.Log.Info(fmt.Sprintf("Operator %s from %s: %s%s: %s.", c.Name, c.Address, rec.operation,
		what.String(), outcome(status)))
}

// outcome says in the log what has become of a request.
func outcome(status int) string {
	if status < http.StatusMultipleChoices {
		return "done"
	}
	return "refused, " + strings.ToLower(http.StatusText(status))
}

// maxRecords is how many records stay in memory.
const maxRecords = 1000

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

// records are the last records, the oldest first.
type records struct {
	mu  sync.Mutex
	all []AuditRecord
}

func (a *API) remember(c *Caller, rec *record, status int) {
	r := AuditRecord{
		Time: time.Now().UTC(), Operator: c.Name, Via: c.Via, Address: c.Address,
		Operation: rec.operation, Status: status, Details: map[string]string{},
	}
	for _, attr := range rec.attrs {
		r.Details[attr.Key] = attr.Value.String()
	}
	a.records.mu.Lock()
	defer a.records.mu.Unlock()
	if len(a.records.all) >= 2*maxRecords {
		a.records.all = slices.Clone(a.records.all[maxRecords:])
	}
	a.records.all = append(a.records.all, r)
}

// Records returns what operators have done on this machine, the newest first, at most limit of it.
func (a *API) Records(limit int) []AuditRecord {
	a.records.mu.Lock()
	defer a.records.mu.Unlock()
	last := slices.Clone(a.records.all[max(len(a.records.all)-limit, 0):])
	slices.Reverse(last)
	return last
}

// Unrecorded keeps a POST request that changes and reveals nothing out of the audit log.
func Unrecorded(ctx context.Context) {
	if r := recordOf(ctx); r != nil {
		r.unrecorded = true
	}
}
