package api

import (
	"maps"
	"slices"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/admin"
	adminapi "github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/bridge"
	"github.com/uniomq/unio/internal/lib/terminal"
	"github.com/uniomq/unio/internal/observe/incident"
)

// Problems returns the bridges of this node that pass no messages on, have given up some, are
// behind, or still have their old settings.
func (f Feature) Problems(*admin.Caller) (all []adminapi.Finding) {
	inactive := f.Inactive()
	for _, name := range slices.Sorted(maps.Keys(inactive)) {
		all = append(all, adminapi.Finding{
			Kind: "bridge", Name: name, Severity: adminapi.SeverityWarning,
			Text: "the bridge from the console is not active: " + inactive[name].Error(),
		})
	}
	for _, b := range f.List() {
		if found, ok := troubleOf(&b); ok {
			all = append(all, found)
		}
		all = append(all, refusalsOf(&b)...)
		if b.Behind != nil {
			all = append(all, adminapi.Finding{
				Kind: "bridge", Name: b.Name, Address: b.Address, Subject: "behind",
				Count: b.Queue, Unit: adminapi.UnitQueued, Text: b.Behind.Text,
				Important: true, Premature: !b.Behind.IsMeasured,
			})
		}
		if b.Fallback {
			all = append(all, adminapi.Finding{
				Kind: "bridge", Name: b.Name, Address: b.Address, Text: bridge.FallbackAdvice,
				Severity: adminapi.SeverityWarning,
			})
		}
		if b.Ignored > 0 {
			all = append(all, adminapi.Finding{
				Kind: "bridge", Name: b.Name, Address: b.Address,
				Count: adminapi.CountOf(b.Ignored),
				Unit:  adminapi.UnitDropped, Severity: adminapi.SeverityWarning,
				Text: "it has dropped messages of the remote broker that match no topic line: " +
					"add a line, or end the old subscription with 'cleansession true'",
			})
		}
		if b.Pending {
			all = append(all, adminapi.Finding{
				Kind: "bridge", Name: b.Name, Address: b.Address,
				Text: "it " + bridge.PendingAdvice,
			})
		}
	}
	return all
}

// ResumeOutages continues the outages that lasted when the broker stopped.
func (f Feature) ResumeOutages(history *incident.Log) {
	for _, p := range history.OpenOutages("bridge") {
		f.ResumeOutage(p.Name, p.Since, p.Outage.Error)
	}
}

// troubleOf returns the worst reason why messages do not cross a bridge, if there is one.
func troubleOf(b *bridge.Status) (found adminapi.Finding, ok bool) {
	found = adminapi.Finding{Kind: "bridge", Name: b.Name, Address: b.Address}
	unauthorized := b.Dropped[broker.DropUnauthorized.String()]
	switch {
	case b.Cause != "" && b.State != bridge.Connected && b.State != bridge.Idle:
		return outageOf(b), true
	case unauthorized > 0:
		found.Count, found.Unit = adminapi.CountOf(unauthorized), adminapi.UnitDropped
		found.Text = "it has dropped messages that the rules do not allow: see local_username"
	default:
		return found, false
	}
	return found, true
}

// refusalsOf returns the problems of a bridge whose remote broker has refused messages. They are
// warnings, because it may do that on purpose.
func refusalsOf(b *bridge.Status) (all []adminapi.Finding) {
	add := func(count int64, unit, subject, text string) {
		if count > 0 {
			all = append(all, adminapi.Finding{
				Kind: "bridge", Name: b.Name, Address: b.Address, Subject: subject, Text: text,
				Count: adminapi.CountOf(count), Unit: unit, Important: true,
			})
		}
	}
	add(int64(b.DeadLetters), adminapi.UnitMessages, adminapi.HasDeadLetters,
		adminapi.HasDeadLetters+", because "+b.Refusals()+". When it accepts them, retry them: "+
			"unio bridge retry "+terminal.Quote(b.Name))
	add(b.DroppedLetters, adminapi.UnitDropped, "rejected", "it has dropped messages that the "+
		"remote broker has refused, because its dead letters were full or its session is clean")
	return all
}

// outageOf describes a bridge that is blocked, or not connected.
func outageOf(b *bridge.Status) adminapi.Finding {
	found := adminapi.Finding{
		Kind: "bridge", Name: b.Name, Address: b.Address, Severity: adminapi.SeverityError,
		Count: b.Queue, Unit: adminapi.UnitQueued, Subject: "outage",
		Outage: incident.Outage{Error: b.Cause},
	}
	if b.State == bridge.Blocked {
		found.Since = b.Since
		return found.Quoting("blocked", b.Cause)
	}
	found.Since = b.DownSince
	found = found.Quoting("not connected", b.Cause)
	if b.Dropped[broker.DropBufferFull.String()] > 0 {
		loss := ". It drops messages meanwhile: " + b.Lossy
		found.Text += loss
		if found.Summary != "" {
			found.Summary += loss
		}
	}
	return found
}
