package api

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/lib/clip"
	"github.com/uniomq/unio/internal/lib/errortext"
	"github.com/uniomq/unio/internal/lib/lazyregexp"
	"github.com/uniomq/unio/internal/observe/incident"
)

// Finding is something that an operator should look at.
type Finding struct {
	Kind     string    `json:"kind" enum:"slow,flapping,denied,dropped,refused,limited,certificate,store,machine,broker,bridge,flow,settings,unsupported,stream,queue,missing"`
	Severity string    `json:"severity" enum:"error,warning,info"`
	Name     string    `json:"name,omitempty" doc:"of the bridge, the flow, the stream or queue, the listener or the cluster node"`
	Client   string    `json:"client,omitempty"`
	Tenant   string    `json:"tenant,omitempty" doc:"of the client"`
	User     string    `json:"user,omitempty" doc:"the username of the client"`
	Address  string    `json:"address,omitempty" doc:"of the client, or of a bridge's remote broker"`
	Cause    string    `json:"cause,omitempty" doc:"as in the timeline, or crash, anonymous, silent or lost"`
	Text     string    `json:"text"`
	Summary  string    `json:"summary,omitempty" doc:"replaces text with one sentence, if text quotes an error"`
	Detail   string    `json:"detail,omitempty" doc:"the original error, if summary does not contain it"`
	Count    int       `json:"count" doc:"how often, or how many messages are queued"`
	Unit     string    `json:"unit,omitempty" enum:"times,queued,dropped,messages,clients" doc:"what count counts; absent if count adds nothing to the text"`
	Since    time.Time `json:"since,omitzero" doc:"when the problem began"`
	Last     time.Time `json:"last,omitzero"`
	Node     string    `json:"node,omitempty" doc:"the cluster node that reports it"`

	Important bool `json:"important,omitempty" doc:"is set for errors, and for the warnings that the default of Notify me includes"`

	// Subject tells the problem apart from others of the same kind about the same client, bridge or
	// flow. It must stay the same while the problem lasts. By default it is taken from Text.
	Subject string `json:"-"`
	// TextWithoutPayload is set if the texts may quote a payload. It replaces them in events, and
	// for callers without the scope payloads:read.
	TextWithoutPayload string `json:"-"`
	// Outage lets a bridge or an action of a flow continue the problem after a restart.
	Outage incident.Outage `json:"-"`
	// Topic is that of the newest denial. Notifications name it, since they have no timeline.
	Topic string `json:"-"`
	// NeedsLog is set if the part that has the problem does not log it.
	NeedsLog bool `json:"-"`
	// ToldOtherwise is set if a flow of the operator reports the problem, as for a silent sensor.
	ToldOtherwise bool `json:"-"`
	// Premature is set while it is too early to say how bad the problem is.
	Premature bool `json:"-"`
	// expected is set for a state that a cluster passes through when it starts. The history records
	// it as information.
	expected bool
	// implied is set for what follows from another problem, as few replicas from a lost node.
	implied bool
	// over is set for what has ended, and is only listed for a while longer.
	over bool
}

// IsSecondary reports whether a finding deserves no notification of its own, because it is
// expected, follows from another problem, is over, is told otherwise, or is premature.
func (f *Finding) IsSecondary() bool {
	return f.expected || f.implied || f.over || f.ToldOtherwise || f.Premature
}

// CountOf converts a counter for Finding.Count. Where an int has 32 bits, the result stays at the
// largest one instead of wrapping.
func CountOf(n int64) int { return int(min(n, math.MaxInt)) }

// The causes of problems that are not from the timeline.
const (
	CauseCrash     = "crash"
	CauseAnonymous = "anonymous"
	CauseSilent    = "silent"
)

// HasDeadLetters is the Subject of a flow or a queue with dead letters.
const HasDeadLetters = "it has dead letters"

// StableSubject returns what tells the problem apart from others of its kind about the same thing.
func (f *Finding) StableSubject() string { return cmp.Or(f.Subject, subjectOf(f.Text)) }

// The severities of findings.
const (
	SeverityError   = "error" // something is down, or messages are lost
	SeverityWarning = "warning"
	SeverityInfo    = "info" // the broker is healthy nevertheless
)

// The units of Finding.Count.
const (
	UnitTimes    = "times"
	UnitQueued   = "queued"  // messages in a queue
	UnitDropped  = "dropped" // messages that were lost
	UnitMessages = "messages"
	UnitClients  = "clients"
)

// Quoting returns the finding with a text that consists of what has happened and of its error. The
// summary has one sentence in place of the error.
func (f Finding) Quoting(what, errorText string) Finding {
	f.Text = what + ": " + errorText
	if sentence := errortext.Sentence(errorText); sentence != errorText {
		f.Summary, f.Detail = what+": "+sentence, errorText
	}
	return f
}

// QuotingPayload is Quoting for an error that may quote a payload, such as that of a target.
func (f Finding) QuotingPayload(what, errorText string) Finding {
	f.TextWithoutPayload = what + ": " + causeWithoutPayload(errorText)
	return f.Quoting(what, errorText)
}

// These match only the beginning of an error, because a quoted payload can imitate any other part.
var (
	// connectionError matches the errors of the network, of TLS and of a login at PostgreSQL.
	connectionError = lazyregexp.New(`^(?:(?:dial|read|write) (?:tcp|udp|unix)|tls: |x509: |` +
		`net/http: TLS handshake timeout|context deadline exceeded|failed to connect to )`)
	// httpStatus matches the error of a web server up to its body.
	httpStatus = lazyregexp.New(`^the server responded \d{3}[ A-Za-z-]*`)
)

// causeWithoutPayload returns the part of a target's error that cannot come from a message.
func causeWithoutPayload(errorText string) string {
	if connectionError.MatchString(errorText) {
		return errortext.Sentence(errorText)
	}
	if at := httpStatus.FindStringIndex(errorText); at != nil {
		return errorText[:at[1]]
	}
	return "the page Problems shows the error to those who may read payloads"
}

// hidePayloads removes from findings all that may quote a payload.
func hidePayloads(all []Finding) {
	for i := range all {
		if f := &all[i]; f.TextWithoutPayload != "" {
			f.Text, f.Summary, f.Detail, f.Outage.Error = f.TextWithoutPayload, "", "", ""
		}
	}
}

// key identifies the problem from one check to the next.
func (f *Finding) key() string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q", []string{
		f.Kind, f.Name, f.Client, f.Tenant, f.Cause, f.StableSubject(),
	}))
	return hex.EncodeToString(sum[:8])
}

// subjectOf returns the words of a text that stay the same while its problem lasts. It leaves out
// numbers, and the error or the advice after a colon. A colon after the first word ends no subject.
func subjectOf(text string) string {
	var words []string
	for i, word := range strings.Fields(text) {
		if _, err := strconv.ParseFloat(word, 64); err != nil {
			words = append(words, word)
		}
		if i > 0 && strings.HasSuffix(word, ":") {
			break
		}
	}
	return strings.Join(words, " ")
}

// maxRecordedText is how many bytes of a summary or an error the history keeps.
const maxRecordedText = 1000

// problem returns what the history keeps of the finding.
func (f *Finding) problem() incident.Problem {
	severity, outage := f.Severity, f.Outage
	if f.expected {
		severity = SeverityInfo
	}
	outage.Error = clip.Middle(outage.Error, maxRecordedText)
	return incident.Problem{
		Key: f.key(), Kind: f.Kind, Severity: severity, Name: f.Name, Client: f.Client,
		Tenant: f.Tenant, User: f.User, Address: f.Address, Cause: f.Cause, Since: f.Since,
		Summary: clip.End(cmp.Or(f.Summary, f.Text), maxRecordedText),
		Detail:  clip.Middle(f.Detail, maxRecordedText),
		Outage:  outage,
	}
}

// kinds are the kinds of findings in the order of a list.
var kinds = []string{
	"machine", "store", "broker", "bridge", "flow", "stream", "missing", "certificate", "settings",
	"slow", "flapping", "dropped", "denied", "limited", "refused", "unsupported",
}

// severities are the severities of findings, the worst first.
var severities = []string{SeverityError, SeverityWarning, SeverityInfo}

// rank sorts findings. Those without a severity get that of their kind. What is about a tenant is
// never an error, since the broker is healthy nevertheless.
func rank(all []Finding) {
	for i := range all {
		usual := SeverityWarning
		if slices.Contains([]string{"machine", "store", "broker"}, all[i].Kind) {
			usual = SeverityError
		}
		all[i].Severity = cmp.Or(all[i].Severity, usual)
		if all[i].Tenant != "" && all[i].Severity == SeverityError {
			all[i].Severity = SeverityWarning
		}
		all[i].Important = all[i].Important || all[i].Severity == SeverityError
	}
	slices.SortStableFunc(all, func(a, b Finding) int {
		return cmp.Or(slices.Index(severities, a.Severity)-slices.Index(severities, b.Severity),
			slices.Index(kinds, a.Kind)-slices.Index(kinds, b.Kind))
	})
}
