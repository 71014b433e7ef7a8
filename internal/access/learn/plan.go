package learn

import (
	"errors"
	"fmt"
	"maps"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/access/acl"
	"github.com/uniomq/unio/internal/lib/format"
)

const (
	// Document is the name of the plans in a cluster, and their key in format.ConsoleTable.
	Document = "learning"
	// maxTenants is how many tenants may have a record or a trial of their own at the same time.
	maxTenants = 64
	// MaxTenantText is the size in bytes of the longest text that a tenant may try.
	MaxTenantText = 32 << 10
)

// The errors of changes.
var (
	ErrTooManyTenants = fmt.Errorf("%d tenants are learning or trying rules already: try again "+
		"when one of them has finished", maxTenants)
	ErrEmptyText = errors.New("expected rules: an empty text denies nothing in the console, and " +
		"everything as a file")
)

// A Period says when learning or a trial runs.
type Period struct {
	// Began also identifies the results: a node discards those of an earlier period.
	Began time.Time `json:"began"`
	Until time.Time `json:"until"`
}

// Exists reports whether there are results, even if the period has ended.
func (p Period) Exists() bool { return !p.Began.IsZero() }

// Runs reports whether the period has begun and not ended.
func (p Period) Runs(now time.Time) bool { return p.Exists() && now.Before(p.Until) }

// A Plan is what the operators of one scope have asked for.
type Plan struct {
	Learning Period `json:"learning,omitzero"`
	Trial    Period `json:"trial,omitzero"`
	// Text has the rules on trial.
	Text string `json:"text,omitempty"`
}

// end returns when the later one of its periods ends.
func (p *Plan) end() time.Time {
	if p.Trial.Until.After(p.Learning.Until) {
		return p.Trial.Until
	}
	return p.Learning.Until
}

// plans is the content of the document.
type plans struct {
	// ByTenant has the plan of the whole broker under "".
	ByTenant map[string]Plan `json:"plans"`
}

func parsePlans(text []byte) (plans, error) {
	all := plans{ByTenant: map[string]Plan{}}
	if len(text) == 0 {
		return all, nil
	}
	if err := format.Learning.Unmarshal(text, &all); err != nil {
		return all, fmt.Errorf("the periods of learning and trying rules: %w", err)
	}
	if all.ByTenant == nil {
		all.ByTenant = map[string]Plan{}
	}
	return all, nil
}

// makeRoom removes the plan that has ended first if too many tenants have one.
func (all plans) makeRoom(now time.Time) error {
	tenants := maps.Clone(all.ByTenant)
	delete(tenants, "")
	if len(tenants) <= maxTenants {
		return nil
	}
	oldest, end := "", now
	for name, p := range tenants {
		if p.end().Before(end) {
			oldest, end = name, p.end()
		}
	}
	if oldest == "" {
		return ErrTooManyTenants
	}
	delete(all.ByTenant, oldest)
	return nil
}

// Plan returns the plan of a tenant, or that of the whole broker for "".
func (l *Learner) Plan(tenant string) Plan { return l.scopeOf(tenant).plan }

// Learn records the requests of a tenant's clients, or of all clients for "", from now on for a
// time. It adds to what was recorded before.
func (l *Learner) Learn(tenant string, length time.Duration) error {
	return l.edit(tenant, func(p *Plan, now time.Time) {
		if !p.Learning.Exists() {
			p.Learning.Began = now
		}
		p.Learning.Until = now.Add(length)
	})
}

// StopLearning ends the learning. With forget it also discards the record.
func (l *Learner) StopLearning(tenant string, forget bool) error {
	return l.edit(tenant, func(p *Plan, now time.Time) { p.Learning.stop(now, forget) })
}

// Try evaluates rules for a time, and discards the result of an earlier trial. It returns the
// warnings about the text. The error about a mistake in it is a config.Errors.
func (l *Learner) Try(tenant, text string, length time.Duration) (warnings []string, _ error) {
	if strings.TrimSpace(text) == "" {
		return nil, ErrEmptyText
	}
	file, err := acl.ParseRules(TrialFile, []byte(text))
	if err != nil {
		return nil, err
	}
	for _, w := range file.Warnings() {
		warnings = append(warnings, w.String())
	}
	return warnings, l.edit(tenant, func(p *Plan, now time.Time) {
		p.Trial, p.Text = Period{Began: now, Until: now.Add(length)}, text
	})
}

// StopTrial ends the trial. With forget it also discards its text and its result.
func (l *Learner) StopTrial(tenant string, forget bool) error {
	return l.edit(tenant, func(p *Plan, now time.Time) {
		p.Trial.stop(now, forget)
		if forget {
			p.Text = ""
		}
	})
}

// ForgetTenant discards the plan, the record and the trial of a tenant that is being deleted.
func (l *Learner) ForgetTenant(name string) error {
	if l.Plan(name) == (Plan{}) {
		return nil
	}
	return l.edit(name, func(p *Plan, _ time.Time) { *p = Plan{} })
}

func (p *Period) stop(now time.Time, forget bool) {
	switch {
	case forget:
		*p = Period{}
	case p.Runs(now):
		p.Until = now
	}
}

// edit changes the plan of a scope for the whole cluster.
func (l *Learner) edit(tenant string, change func(p *Plan, now time.Time)) error {
	return l.document.Change(func(text []byte) ([]byte, error) {
		all, err := parsePlans(text)
		if err != nil {
			return nil, err
		}
		p, now := all.ByTenant[tenant], time.Now().UTC()
		change(&p, now)
		all.ByTenant[tenant] = p
		if p == (Plan{}) {
			delete(all.ByTenant, tenant)
		}
		if err := all.makeRoom(now); err != nil {
			return nil, err
		}
		return format.Learning.Marshal(all)
	})
}
