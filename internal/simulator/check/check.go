// Package check judges the history of a simulation by what the manual promises.
//
// The checks are strict, and know nothing of exceptions. Each violation that they find is then held
// against two lists of named predicates: the exceptions that the manual documents (exceptions.go),
// and the faults that are known and not mended yet (known.go). What matches neither is a failure.
// An exception has a beginning, an end and an amount, and a loss is paid for with a drop that the
// server has counted (payment.go). What a check does not ask for at all is counted as waived.
//
// A client never knows exactly when a server has acted, so the model works with bounds. It asks for
// a message only if the server must have had it in time, and objects to one only if the server
// cannot have had it.
package check

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/simulator/history"
	"github.com/uniomq/unio/internal/simulator/plan"
)

// The rules of the checks. The others are in package history.
const (
	lost            history.Rule = "lost"
	uncounted       history.Rule = "uncounted"
	falseRefusal    history.Rule = "false-refusal"
	falseDeadLetter history.Rule = "false-dead-letter"
	wrongResult     history.Rule = "wrong-result"
	missedSilence   history.Rule = "missed-silence"
	wrongTime       history.Rule = "wrong-time"
	wrongReceipt    history.Rule = "wrong-receipt"
	wrongCoverage   history.Rule = "wrong-coverage"

	unexpected      history.Rule = "unexpected"
	altered         history.Rule = "altered"
	duplicate       history.Rule = "duplicate"
	outOfOrder      history.Rule = "out-of-order"
	staleRetained   history.Rule = "stale-retained"
	missingRetained history.Rule = "missing-retained"
	lostSession     history.Rule = "lost-session"
	staleSession    history.Rule = "stale-session"
	evicted         history.Rule = "evicted"
	notClosed       history.Rule = "not-closed"
	notServed       history.Rule = "not-served"
	wrongPresence   history.Rule = "wrong-presence"

	differentValues   history.Rule = "different-values"
	undoneChange      history.Rule = "undone-change"
	uncountedConflict history.Rule = "uncounted-conflict"
	falseConflict     history.Rule = "false-conflict"

	greenWhileBroken history.Rule = "green-while-broken"
	alarm            history.Rule = "alarm"
)

// violation is one thing that a check objects to. The fields after text are nil or zero unless
// they apply.
type violation struct {
	rule history.Rule
	at   time.Duration // It is when the violation was certain.
	text string

	site         int
	publication  *publication
	other        *publication // It is the newer one of two that are in the wrong order.
	subscription *subscription
	group        []*subscription // They are the members of a shared subscription.
	connection   *history.Connection
	// delivery has arrived wrongly, and earlier is the first one of the same message.
	delivery, earlier *history.Delivery
	copies            int // So many deliveries of the message have come, with this one.
	// earlierCopies are the deliveries before a duplicate, of which earlier is the last.
	earlierCopies []*history.Delivery
	object        *history.Object
	complaint     *history.Complaint
	login         *loginCase
	shared        *sharedTopic
	knownFault    string        // Judge sets it.
	since         time.Duration // It is when a wait has begun.
	waiting       string        // It is that of a history.Probe.
}

// Failure is a violation as the simulator reports it.
type Failure struct {
	// Name is the rule that is broken, or the name of the known fault.
	Name     string        `json:"name"`
	Text     string        `json:"text"`
	Story    []string      `json:"story"` // It has the events that matter, in the order of time.
	Suspects plan.Suspects `json:"suspects"`
}

// Verdict is the result of all checks.
type Verdict struct {
	// Failures and Known have the first violation of each name.
	Failures []Failure `json:"failures,omitempty"`
	Known    []Failure `json:"known,omitempty"`
	// Counts say how often each exception and each known fault has matched, how much was checked,
	// and which duties were waived.
	Counts map[string]int `json:"counts"`
}

// The prefixes of the keys of Verdict.Counts.
const (
	CheckedPrefix   = "checked: "
	ExceptionPrefix = "exception: "
	KnownPrefix     = "known fault: "
	WaivedPrefix    = "waived: "
)

// checks has all checks.
var checks = []func(*model){
	(*model).checkSubscribers, (*model).checkGroups, (*model).checkDeliveries,
	(*model).checkObjects, (*model).checkBridge, (*model).checkRefusals, (*model).checkRetained,
	(*model).checkConnections, (*model).checkPresence, (*model).checkStatus, (*model).checkAlarms,
	(*model).checkBridgedValues,
	(*model).checkDelayedCounts,
	(*model).checkComplaints,
	(*model).checkLogins,
	(*model).checkAsks,
	(*model).countBacklogs,
}

// Judge runs all checks.
func Judge(h *history.History) Verdict {
	m := newModel(h)
	for _, check := range checks {
		check(m)
	}
	lateness := make(map[*violation]int)
	for _, v := range m.violations {
		lateness[v] = m.paysLate(v)
	}
	slices.SortStableFunc(m.violations, func(a, b *violation) int {
		return cmp.Or(cmp.Compare(lateness[a], lateness[b]), cmp.Compare(a.at, b.at))
	})
	verdict := Verdict{Counts: m.counts}
	for _, v := range m.violations {
		v.knownFault = firstMatch(knownFaults, m, v)
		if name := m.excuse(v); name != "" {
			m.counts[ExceptionPrefix+name]++
		} else if v.knownFault != "" {
			m.counts[KnownPrefix+v.knownFault]++
			verdict.Known = m.addFirst(verdict.Known, v.knownFault, v)
		} else {
			verdict.Failures = m.addFirst(verdict.Failures, v.name(), v)
		}
	}
	return verdict
}

// allExceptions has the drops last, so that they spend no counter on what has another cause.
var allExceptions = slices.Concat(exceptions, valueExceptions, drops)

// excuse returns the name of the exception that applies to a violation, or "".
func (m *model) excuse(v *violation) string {
	if v.rule == duplicate && v.copies > m.mostCopies(v) {
		return ""
	}
	return firstMatch(allExceptions, m, v)
}

// predicate recognizes some violations.
type predicate struct {
	name    string
	rules   []history.Rule
	matches func(*model, *violation) bool
}

func firstMatch(all []predicate, m *model, v *violation) string {
	for _, p := range all {
		if slices.Contains(p.rules, v.rule) && p.matches(m, v) {
			return p.name
		}
	}
	return ""
}

// CountNames returns the key of Verdict.Counts for each exception and each known fault.
func CountNames() (all []string) {
	for _, p := range allExceptions {
		all = append(all, ExceptionPrefix+p.name)
	}
	for _, name := range KnownFaults() {
		all = append(all, KnownPrefix+name)
	}
	return all
}

// KnownFaults returns the names of the known faults.
func KnownFaults() (all []string) {
	for _, p := range knownFaults {
		all = append(all, p.name)
	}
	return all
}

// name tells violations apart that are unlikely to have one cause.
func (v *violation) name() string {
	switch {
	case v.complaint != nil:
		return string(v.rule) + "-" + strings.ReplaceAll(v.complaint.Subject, " ", "-")
	case v.object != nil:
		return string(v.rule) + "-in-" + string(v.object.Kind)
	}
	return string(v.rule)
}

func (m *model) addFirst(all []Failure, name string, v *violation) []Failure {
	if slices.ContainsFunc(all, func(f Failure) bool { return f.Name == name }) {
		return all
	}
	story := m.tell(v)
	return append(all,
		Failure{Name: name, Text: v.text, Story: story.lines(), Suspects: story.suspects})
}

// report notes a violation.
func (m *model) report(v violation, format string, args ...any) {
	v.text = fmt.Sprintf(format, args...)
	m.violations = append(m.violations, &v)
}

// count notes that a check had something to judge.
func (tl *timeline) count(what string) { tl.counts[CheckedPrefix+what]++ }

// waive notes that a check has not asked for something, because a server may have had a reason.
func (tl *timeline) waive(duty string) { tl.counts[WaivedPrefix+duty]++ }
