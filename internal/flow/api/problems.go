package api

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/accounts"
	adminapi "github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/flow"
)

// Problems returns the flows of this node that do not run, fail, or have lost messages.
// A tenant gets only its own.
func (f Feature) Problems(c *admin.Caller) (all []adminapi.Finding) {
	if c.Tenant != "" {
		return append(f.ofFlows(c, f.ListOf(c.Tenant)), f.lostEventsOf(c.Tenant)...)
	}
	for _, err := range f.Inactive() {
		severity := adminapi.SeverityError
		if errors.Is(err, flow.ErrReplaced) {
			severity = adminapi.SeverityWarning
		}
		all = append(all, adminapi.Finding{
			Kind: "settings", Severity: severity, Count: 1,
			Text: "not active, from the console: " + err.Error(),
		})
	}
	return slices.Concat(all, f.ofFlows(c, f.List()), f.failedValidations(c))
}

func (f Feature) lostEventsOf(tenant string) []adminapi.Finding {
	n := f.LostEventsOf(tenant)
	if n == 0 {
		return nil
	}
	return []adminapi.Finding{{
		Kind: "flow", Severity: adminapi.SeverityWarning, Count: int(n),
		Text: "events were dropped, because the tenant's share of the event buffer was full",
	}}
}

func (f Feature) ofFlows(c *admin.Caller, flows []flow.Status) (all []adminapi.Finding) {
	for _, s := range flows {
		if !c.May(accounts.ReadPayloads) {
			hideQuotes(&s)
		}
		add := func(severity string, count int, text string) {
			if c.Tenant == "" && flow.OfTenant(s.Name) { // only its tenant can mend it
				severity = adminapi.SeverityWarning
			}
			all = append(all, adminapi.Finding{
				Kind: "flow", Name: s.Name, Severity: severity, Count: count, Text: text,
			})
		}
		if s.Problem != "" {
			add(adminapi.SeverityError, 1, s.Problem)
		}
		if s.Paused {
			queued := 0
			for _, a := range s.Actions {
				queued += a.Queue
			}
			add(adminapi.SeverityWarning, queued, "it is paused: its queues grow, and a restart "+
				"loses their QoS 0 messages unless store_qos0 is set")
		}
		if s.Letters > 0 {
			add(adminapi.SeverityWarning, s.Letters, "it has dead letters")
		}
		for _, a := range s.Actions {
			if a.State == flow.Failing {
				add(adminapi.SeverityError, a.Queue, "action "+a.Name+" is failing: "+a.Cause)
			}
			for _, cause := range slices.Sorted(maps.Keys(a.Dropped)) {
				add(adminapi.SeverityWarning, int(a.Dropped[cause]),
					"action "+a.Name+" has dropped messages since it started: "+cause)
			}
		}
	}
	for _, d := range f.Discarded() {
		name, own := strings.CutPrefix(d.Flow, flow.Qualified(c.Tenant, ""))
		if !own {
			continue
		}
		all = append(all, adminapi.Finding{
			Kind: "flow", Name: name, Severity: adminapi.SeverityWarning, Count: d.Messages,
			Last: d.At, Text: "action " + d.Action + " was removed, along with its queued messages",
		})
	}
	return all
}

// failedValidations returns the validations that a message has failed in the last 10 minutes.
func (f Feature) failedValidations(c *admin.Caller) (all []adminapi.Finding) {
	for _, v := range f.Validations() {
		if v.HookFailing || time.Since(v.HookFailed) < 10*time.Minute {
			severity := adminapi.SeverityWarning
			if v.HookFailing {
				severity = adminapi.SeverityError
			}
			all = append(all, adminapi.Finding{
				Kind: "flow", Severity: severity, Count: int(v.HookErrors),
				Last: v.HookFailed,
				Text: "the hook of the validation " + v.Name + " failed: " + v.HookError,
			})
		}
		if time.Since(v.LastFailed) > 10*time.Minute {
			continue
		}
		text := "messages fail the validation " + v.Name + " (on_failure: " + v.OnFailure + ")"
		if c.May(accounts.ReadPayloads) {
			text += ", last on " + v.LastFailure
		}
		all = append(all, adminapi.Finding{
			Kind: "flow", Severity: adminapi.SeverityWarning, Count: int(v.Invalid),
			Last: v.LastFailed, Text: text,
		})
	}
	return all
}
