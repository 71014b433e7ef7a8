// Package incident keeps the history of a node's problems: when each was raised, and when it was
// resolved.
//
// The package finds no problems itself. Each of the node's checks calls [Log.Update] with all that
// it finds at the moment, and the Log compares that with the check's previous result. A problem
// that returns within [FlapWindow] continues its incident, so one that comes and goes is one entry.
package incident

import (
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/lib/journal"
	"github.com/uniomq/unio/internal/lib/limits/fairbuf"
	"github.com/uniomq/unio/internal/part"
)

const (
	// FlapWindow is how long a problem must stay away before its incident is closed.
	FlapWindow = 5 * time.Minute
	// maxAge is how long an incident is kept after it was resolved.
	maxAge = 30 * 24 * time.Hour
	// maxResolved is how many resolved incidents are kept.
	maxResolved = 1000
)

// A Problem is something that is wrong, and whom it concerns.
type Problem struct {
	Key      string    `json:"key" doc:"is the same whenever this problem occurs"`
	Kind     string    `json:"kind" enum:"slow,flapping,denied,dropped,refused,limited,certificate,store,machine,broker,bridge,flow,settings,unsupported,stream,queue,missing"`
	Severity string    `json:"severity" enum:"error,warning,info"`
	Name     string    `json:"name,omitempty" doc:"of the bridge, the flow, the listener or the cluster node"`
	Client   string    `json:"client,omitempty"`
	Tenant   string    `json:"tenant,omitempty"`
	User     string    `json:"user,omitempty"`
	Address  string    `json:"address,omitempty" doc:"of the client, or of a bridge's remote broker"`
	Cause    string    `json:"cause,omitempty" doc:"as in the timeline"`
	Summary  string    `json:"summary" doc:"the problem in one sentence"`
	Detail   string    `json:"detail,omitempty" doc:"the original error, if summary does not contain it"`
	Since    time.Time `json:"since" doc:"when the problem began"`

	// Outage is set if a bridge or an action of a flow cannot reach its target.
	Outage Outage `json:"-"`
}

// An Outage is what a bridge or an action needs to continue its problem after a restart: see
// [Log.OpenOutages]. The bridge or action knows best when the problem began, so a later Since means
// that it has recovered and failed again.
type Outage struct {
	Action string `json:"action,omitempty"` // empty for a bridge
	Error  string `json:"error"`            // of the last attempt
}

// An Incident is a problem from its beginning to its end. Its texts are those of the last check
// that found it.
type Incident struct {
	Problem
	Resolved time.Time `json:"resolved,omitzero" doc:"when the problem ended; absent while it lasts"`
	Times    int       `json:"times" doc:"how often it occurred, with less than 5 minutes in between"`
	Node     string    `json:"node,omitempty" doc:"the cluster node that recorded it"`
}

// record is an Incident with what the Log needs to continue it, also after a restart.
type record struct {
	Incident
	// ID numbers the incidents of the node.
	ID int64 `json:"id"`
	// Check is the name of the check that finds the problem.
	Check string `json:"check"`
	// LastBegan is when the latest of the Times began.
	LastBegan time.Time `json:"last_began"`
	// Closed is set when the problem has stayed away for FlapWindow.
	Closed bool `json:"closed,omitempty"`
	// SavedOutage is Problem.Outage in the file.
	SavedOutage Outage `json:"outage,omitzero"`

	// interrupted is set if the problem lasted when the node stopped, until it is found again. A
	// node needs a moment to notice it, and that gap is no recovery.
	interrupted bool
	// restored has the times from the file. Setting the clock does not move what an earlier run has
	// dated.
	restored []restoredTime
}

type restoredTime struct{ date, instant time.Time }

// restore turns a date from the file into an instant.
func (r *record) restore(t *time.Time) {
	instant := clock.Instant(*t)
	r.restored = append(r.restored, restoredTime{*t, instant})
	*t = instant
}

func (r *record) dateOf(instant time.Time) time.Time {
	for _, t := range r.restored {
		if t.instant.Equal(instant) {
			return t.date.UTC()
		}
	}
	return clock.Date(instant).UTC()
}

// Log has the incidents of one node. It is a part of a server, and safe for concurrent use.
type Log struct {
	log     *slog.Logger
	path    string // of the file; empty without persistence
	started bool
	journal *journal.Journal[record] // nil without persistence
	saving  part.Periodic
	savedAt time.Time // used only by saving

	mu       sync.Mutex
	records  []*record          // in the order in which they were raised
	unclosed map[string]*record // by Problem.Key
	unsaved  map[*record]bool   // nil without persistence
	lastID   int64
	// hasEndedOutage is set while the end of an outage is not saved. A crash would revive it.
	hasEndedOutage bool
	// loadFault and saveFault describe what went wrong with the file: see Faults.
	loadFault, saveFault string
}

// New returns an empty Log.
func New(log *slog.Logger) *Log {
	return &Log{log: log, unclosed: make(map[string]*record)}
}

// Update takes all problems that a check finds now. A problem whose Since is zero begins now, if it
// is new. Calls for the same check must not overlap.
func (l *Log) Update(check string, found []Problem) {
	now := time.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.closeRecovered(check, now)
	present := make(map[string]bool, len(found))
	for _, p := range found {
		if present[p.Key] {
			continue
		}
		present[p.Key] = true
		if p.Since.IsZero() {
			p.Since = now
		}
		if r := l.unclosed[p.Key]; r != nil {
			l.continueWith(r, p)
		} else {
			l.raise(check, p)
		}
	}
	l.resolveAbsent(check, present, now)
	l.trim(now)
}

// raise begins an incident. The caller holds mu, as for the methods below.
func (l *Log) raise(check string, p Problem) {
	l.lastID++
	r := &record{
		Incident: Incident{Problem: p, Times: 1}, ID: l.lastID, Check: check, LastBegan: p.Since,
	}
	l.records = append(l.records, r)
	l.unclosed[p.Key] = r
	l.markUnsaved(r)
}

// continueWith updates an incident whose problem is still there, or has returned.
func (l *Log) continueWith(r *record, p Problem) {
	returned := !r.Resolved.IsZero()
	isNewOccurrence := returned && !r.interrupted
	if p.Outage != (Outage{}) {
		isNewOccurrence = p.Since.After(r.LastBegan)
	}
	if isNewOccurrence {
		r.Times++
		r.LastBegan = p.Since
	}
	// A text alone is no reason to write, because it may contain a number that keeps changing.
	if returned || isNewOccurrence || p.Severity != r.Severity {
		l.markUnsaved(r)
	}
	p.Since = r.Since
	r.Problem, r.Resolved, r.interrupted = p, time.Time{}, false
}

// resolveAbsent notes the end of the problems that a check no longer finds.
func (l *Log) resolveAbsent(check string, present map[string]bool, now time.Time) {
	for key, r := range l.unclosed {
		if r.Check == check && r.Resolved.IsZero() && !present[key] {
			r.Resolved = now
			l.markUnsaved(r)
			l.hasEndedOutage = l.hasEndedOutage || r.Outage != (Outage{})
		}
	}
}

// closeRecovered closes the incidents of a check whose problems have stayed away for FlapWindow.
func (l *Log) closeRecovered(check string, now time.Time) {
	for _, r := range l.unclosed {
		if r.Check == check && !r.Resolved.IsZero() && now.Sub(r.Resolved) >= FlapWindow {
			l.close(r)
		}
	}
}

func (l *Log) close(r *record) {
	r.Closed = true
	delete(l.unclosed, r.Key)
	l.markUnsaved(r)
}

func (l *Log) markUnsaved(r *record) {
	if l.unsaved != nil {
		l.unsaved[r] = true
	}
}

// trim removes the resolved incidents that are too old or too many. The kind and tenant with the
// most incidents loses its oldest, so that a flood of refused strangers does not displace the
// outage of a bridge.
func (l *Log) trim(now time.Time) {
	isExpired := func(r *record) bool {
		return r.Closed && now.Sub(r.Resolved) > maxAge &&
			clock.IsBelievable(r.Resolved, now, maxAge)
	}
	l.records = slices.DeleteFunc(l.records, isExpired)
	if len(l.records) <= maxResolved {
		return
	}
	var resolved []*record // the newest first
	for _, r := range slices.Backward(l.records) {
		if !r.Resolved.IsZero() {
			resolved = append(resolved, r)
		}
	}
	ownerOf := func(r **record) string { return (*r).Kind + " " + (*r).Tenant }
	kept := make(map[*record]bool, maxResolved)
	for _, r := range fairbuf.First(resolved, maxResolved, ownerOf) {
		kept[r] = true
	}
	for _, r := range resolved {
		if !kept[r] && !r.Closed {
			l.close(r)
		}
	}
	l.records = slices.DeleteFunc(l.records,
		func(r *record) bool { return !r.Resolved.IsZero() && !kept[r] })
}

// Began returns when a problem that lasts has last begun. It returns zero for any other.
func (l *Log) Began(key string) time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	if r := l.unclosed[key]; r != nil && r.Resolved.IsZero() {
		return r.dated().LastBegan
	}
	return time.Time{}
}

// OpenOutages returns the outages of one kind that lasted when the node stopped. Their Since is the
// beginning of their last occurrence. Call it after Start, and before the first Update.
func (l *Log) OpenOutages(kind string) (all []Problem) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, r := range l.unclosed {
		if r.interrupted && r.Kind == kind && r.Outage != (Outage{}) {
			p := r.Problem
			p.Since = r.LastBegan
			all = append(all, p)
		}
	}
	return all
}

// EndOutages resolves the outages that are not among the problems of now. The node calls it when it
// stops, or the next start would continue an outage that has ended since the last check.
func (l *Log) EndOutages(found []Problem) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for key, r := range l.unclosed {
		lasts := slices.ContainsFunc(found, func(p Problem) bool { return p.Key == key })
		if r.Outage != (Outage{}) && r.Resolved.IsZero() && !r.interrupted && !lasts {
			r.Resolved = time.Now()
			l.markUnsaved(r)
		}
	}
}

// HasOutages reports whether a bridge or an action was failing at the last check.
func (l *Log) HasOutages() bool {
	return slices.ContainsFunc(l.List(),
		func(i Incident) bool { return i.Outage != (Outage{}) && i.Resolved.IsZero() })
}

// List returns all incidents, the one that was raised last first.
func (l *Log) List() []Incident {
	l.mu.Lock()
	defer l.mu.Unlock()
	all := make([]Incident, 0, len(l.records))
	for _, r := range slices.Backward(l.records) {
		all = append(all, r.dated().Incident)
	}
	return all
}

// dated returns a copy whose times are dates, by the clock as it is set now.
func (r *record) dated() record {
	c := *r
	c.Since, c.Resolved = r.dateOf(r.Since), r.dateOf(r.Resolved)
	c.LastBegan = r.dateOf(r.LastBegan)
	return c
}
