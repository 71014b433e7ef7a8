package api

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/admin"
	adminapi "github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/flow"
	"github.com/uniomq/unio/internal/lib/clip"
	"github.com/uniomq/unio/internal/observe/incident"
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
			Text: "not active, from the console: " + err.Error(), Subject: err.Error(),
		})
	}
	return slices.Concat(all, f.ofFlows(c, f.List()), f.failedValidations())
}

// ResumeOutages continues the outages that lasted when the broker stopped.
func (f Feature) ResumeOutages(history *incident.Log) {
	for _, p := range history.OpenOutages("flow") {
		f.ResumeOutage(p.Name, p.Outage.Action, p.Since, p.Outage.Error)
	}
}

func (f Feature) lostEventsOf(tenant string) []adminapi.Finding {
	n := f.LostEventsOf(tenant)
	if n == 0 {
		return nil
	}
	return []adminapi.Finding{{
		Kind: "flow", Severity: adminapi.SeverityWarning, Count: adminapi.CountOf(n),
		Unit: adminapi.UnitDropped,
		Text: "events were dropped, because the tenant's share of the event buffer was full",
	}}
}

func (f Feature) ofFlows(c *admin.Caller, flows []flow.Status) (all []adminapi.Finding) {
	for _, s := range flows {
		for _, found := range append(ofFlow(&s), f.silentKeys(c, &s)...) {
			found.Kind, found.Name = "flow", s.Name
			if found.Subject == hasLetters {
				found.Since = f.oldestLetterTime(flow.Qualified(c.Tenant, s.Name))
			}
			// Only its tenant can mend it.
			if c.Tenant == "" && flow.OfTenant(s.Name) && found.Severity != adminapi.SeverityInfo {
				found.Severity, found.Important = adminapi.SeverityWarning, false
			}
			all = append(all, found)
		}
	}
	for _, d := range f.Discarded() {
		name, own := strings.CutPrefix(d.Flow, flow.Qualified(c.Tenant, ""))
		if !own {
			continue
		}
		all = append(all, adminapi.Finding{
			Kind: "flow", Name: name, Severity: adminapi.SeverityWarning, Count: d.Messages,
			Unit: adminapi.UnitDropped, Since: d.At, Last: d.At,
			Text: "action " + d.Action + " was removed, along with its queued messages",
		})
	}
	return all
}

// namedKeys is how many silent keys a problem names.
const namedKeys = 5

// silentKeys returns the problem of a flow that has silent keys. Keys may come from payloads, so
// they follow a colon, where the history of problems cuts its texts for others.
func (f Feature) silentKeys(c *admin.Caller, s *flow.Status) []adminapi.Finding {
	if s.Keys == nil || s.Keys.Silent == 0 {
		return nil
	}
	text := fmt.Sprintf("%d of its %d keys are silent", s.Keys.Silent, s.Keys.Count)
	// After an error the flow has just moved, and the count has to do.
	keys, _ := f.ListKeys(flow.Qualified(c.Tenant, s.Name),
		flow.KeyQuery{State: "silent", Limit: namedKeys})
	names := make([]string, len(keys))
	for i, k := range keys {
		names[i] = clip.End(k.Key, clip.Name)
	}
	if len(names) < s.Keys.Silent {
		names = append(names, "and others")
	}
	return []adminapi.Finding{{
		Severity: adminapi.SeverityWarning, Cause: adminapi.CauseSilent, Count: s.Keys.Silent,
		Text: text + ": " + strings.Join(names, ", "), TextWithoutPayload: text,
		Subject: adminapi.CauseSilent, ToldOtherwise: true,
	}}
}

const hasLetters = adminapi.HasDeadLetters

// oldestLetterTime returns when the oldest dead letter of a flow was made, or zero if the letter
// cannot be read. Unlike the history of problems, the letter always survives a crash.
func (f Feature) oldestLetterTime(name string) time.Time {
	letters, _, err := f.Letters(name, 0, 1)
	if err != nil || len(letters) == 0 || len(letters[0].Failures) == 0 {
		return time.Time{}
	}
	return letters[0].Failures[0].Time
}

// ofFlow returns the problems of one flow, without their kind and name.
func ofFlow(s *flow.Status) (all []adminapi.Finding) {
	warn := func(count int, unit, text string) {
		all = append(all, adminapi.Finding{
			Severity: adminapi.SeverityWarning, Count: count, Unit: unit, Text: text, Subject: text,
		})
	}
	if s.Problem != "" {
		all = append(all,
			adminapi.Finding{Severity: adminapi.SeverityError, Count: 1, Text: s.Problem})
	}
	if s.Paused && s.Source != nil {
		warn(adminapi.CountOf(s.Source.Lag), adminapi.UnitQueued,
			"it is paused: its records wait in Kafka")
	} else if s.Paused {
		queued := 0
		for _, a := range s.Actions {
			queued += a.Queue
		}
		warn(queued, adminapi.UnitQueued, "it is paused: its queues grow, and a restart loses "+
			"their QoS 0 messages unless store_qos0 is set")
	}
	if s.Letters > 0 {
		warn(s.Letters, adminapi.UnitMessages, hasLetters)
		all[len(all)-1].Important = true
	}
	if s.Hint != "" {
		all = append(all, adminapi.Finding{
			Severity: adminapi.SeverityInfo, Count: 1, Text: s.Hint, Subject: "hint",
			TextWithoutPayload: hintWithoutPayload(s.Hint),
		})
	}
	for _, a := range s.Actions {
		if a.State == flow.Failing {
			failing := adminapi.Finding{
				Severity: adminapi.SeverityError, Count: a.Queue, Unit: adminapi.UnitQueued,
				Since: a.Since, Subject: "failing " + a.Name,
				Outage: incident.Outage{Action: a.Name, Error: a.Cause},
			}
			all = append(all, failing.QuotingPayload("action "+a.Name+" is failing", a.Cause))
		}
		if cut := a.CutBackfill; cut != nil && time.Since(cut.Began) < time.Hour {
			warn(1, "", "action "+a.Name+" has not got all earlier messages: the stream "+
				cut.Stream+" lacks some from before "+cut.Before.Format(time.RFC3339))
		}
		for _, cause := range slices.Sorted(maps.Keys(a.Dropped)) {
			warn(adminapi.CountOf(a.Dropped[cause]), adminapi.UnitDropped,
				"action "+a.Name+" has dropped messages since it started: "+cause)
		}
	}
	return all
}

// failedValidations returns the validations that a message has failed in the last 10 minutes.
func (f Feature) failedValidations() (all []adminapi.Finding) {
	for _, v := range f.Validations() {
		if v.HookFailing || time.Since(v.HookFailed) < 10*time.Minute {
			severity := adminapi.SeverityWarning
			if v.HookFailing {
				severity = adminapi.SeverityError
			}
			failed := adminapi.Finding{
				Kind: "flow", Severity: severity, Count: adminapi.CountOf(v.HookErrors),
				Unit: adminapi.UnitTimes, Last: v.HookFailed,
			}
			all = append(all,
				failed.QuotingPayload("the hook of the validation "+v.Name+" failed", v.HookError))
		}
		if time.Since(v.LastFailed) > 10*time.Minute {
			continue
		}
		text := "messages fail the validation " + v.Name + " (on_failure: " + v.OnFailure + ")"
		all = append(all, adminapi.Finding{
			Kind: "flow", Severity: adminapi.SeverityWarning, Count: adminapi.CountOf(v.Invalid),
			Unit: adminapi.UnitMessages, Last: v.LastFailed, Subject: text,
			Text: text + ", last on " + v.LastFailure, TextWithoutPayload: text,
			Summary: "messages fail the validation " + v.Name + ": on_failure is " + v.OnFailure,
			Detail:  "last on " + v.LastFailure,
		})
	}
	return all
}
