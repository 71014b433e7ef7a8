package alert

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/flow"
	"github.com/uniomq/unio/internal/lib/clip"
	"github.com/uniomq/unio/internal/observe/reason"
)

// maxText is how many bytes of each text of a problem an event has.
const maxText = 1000

// A problem is a finding as the flows of one owner get it.
type problem struct {
	// ID is the same on all nodes, and for as long as the problem lasts.
	ID      string      `json:"id"`
	Owner   string      `json:"owner,omitempty"` // a tenant, or "" for the broker
	Finding api.Finding `json:"finding"`

	// AsError is the ID that the problem would have as an error. It is empty for an error.
	AsError string `json:"as_error,omitempty"`
	// QuotesNoPayload is missing in the files of releases up to 0.5.0.
	QuotesNoPayload bool `json:"quotes_no_payload,omitempty"`
}

// withoutPayload cuts the error off a problem that an earlier release has found in a flow or a
// validation, because it may quote a payload.
func (p problem) withoutPayload() problem {
	if f := &p.Finding; f.Kind == "flow" && !p.QuotesNoPayload {
		what, _, _ := strings.Cut(f.Text, ": ")
		f.Text, f.Summary, f.Detail = strings.TrimSuffix(what, " (on_failure"), "", ""
	}
	return p
}

// newProblem gives a finding its identity. Its text is no part of that, because texts have numbers
// and errors that change. subject tells apart problems that have no other difference.
func newProblem(owner string, f api.Finding, subject string) problem {
	p := problem{ID: identity(owner, &f, f.Severity, subject), Owner: owner, QuotesNoPayload: true}
	if f.Severity != api.SeverityError {
		p.AsError = identity(owner, &f, api.SeverityError, subject)
	}
	if f.Topic != "" {
		f.Text += " (topic " + flow.Unmounted(owner, f.Topic) + ")"
	}
	f.Text, f.Summary = clip.Middle(f.Text, maxText), clip.End(f.Summary, maxText)
	f.Detail = clip.Middle(f.Detail, maxText)
	p.Finding = f
	return p
}

func identity(owner string, f *api.Finding, severity, subject string) string {
	node := ""
	if isBoundToNode(f) {
		node = f.Node
	}
	sum := sha256.Sum256(fmt.Appendf(nil, "%q", []string{
		owner, f.Kind, severity, f.Name, f.Device(), f.Tenant, f.Cause, node, subject,
	}))
	return hex.EncodeToString(sum[:8])
}

// isBoundToNode reports whether each node has a problem for itself. Any other problem is the same
// wherever it is found: bridges, flows and clients move, and all nodes have the same settings.
func isBoundToNode(f *api.Finding) bool { return f.Kind == "store" || f.Kind == "broker" }

// problemsOf returns the findings of a node that are worth a notification, for the broker and for
// the tenants that select them.
func problemsOf(
	found []api.Finding, node string, selects func(tenant string) bool,
) (all []problem) {
	for _, f := range found {
		if f.Severity == api.SeverityInfo || f.IsSecondary() {
			continue
		}
		if tenant, own := asTenantSees(f); tenant != "" && selects(tenant) {
			all = append(all, newProblem(tenant, own, f.StableSubject()))
		}
		if f.Kind != "machine" {
			f.Node = node
		}
		all = append(all, newProblem("", f, f.StableSubject()))
	}
	return all
}

// asTenantSees returns the tenant that a finding is about, if there is one. Its copy of the finding
// has nothing about the broker, such as the names of files and listeners.
func asTenantSees(f api.Finding) (tenant string, _ api.Finding) {
	if tenant, name := ownerAndName(&f); tenant != "" {
		f.Name = name
		if f.Outage.Action != "" { // For the broker a tenant's failing action is only a warning.
			f.Severity = api.SeverityError
		}
		f.Important = f.Important || f.Subject == api.HasDeadLetters
		return tenant, f
	}
	tenant, f.Tenant = f.Tenant, ""
	switch f.Kind {
	case "slow", "flapping", "unsupported", "missing":
	case "denied", "dropped", "refused", "limited":
		f.Text = cmp.Or(reason.Plain(reason.Event(f.Kind), f.Cause), f.Kind+": "+f.Cause)
		f.Summary, f.Detail = "", ""
	default:
		return "", f
	}
	return tenant, f
}

// ownerAndName splits the name of a tenant's flow, stream or queue. For anything else the tenant is
// empty.
func ownerAndName(f *api.Finding) (tenant, name string) {
	if !slices.Contains([]string{"flow", "stream", "queue"}, f.Kind) {
		return "", f.Name
	}
	tenant, name, ok := strings.Cut(f.Name, "+")
	if !ok || !broker.ValidTenant(tenant) {
		return "", f.Name
	}
	return tenant, name
}

// event returns what flows get for an entry that has just changed.
func (e *entry) event() flow.ProblemEvent {
	f := &e.Finding
	fields := flow.Keys{"problem": e.ID, "count": f.Count}
	fields["important"] = f.Important || f.Severity == api.SeverityError
	for name, text := range map[string]string{
		"kind": f.Kind, "severity": f.Severity, "name": f.Name, "client": f.Client,
		"tenant": f.Tenant, "user": f.User, "address": f.Address, "cause": f.Cause, "text": f.Text,
		"summary": cmp.Or(f.Summary, f.Text), "detail": f.Detail, "unit": f.Unit, "node": f.Node,
		"since": dateOf(f.Since), "last": dateOf(f.Last),
	} {
		if text != "" {
			fields[name] = text
		}
	}
	return flow.ProblemEvent{Tenant: e.Owner, Resolved: e.Resolved, Fields: fields}
}

func dateOf(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return t.UTC().Format(time.RFC3339)
}
