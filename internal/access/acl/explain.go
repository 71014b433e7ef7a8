package acl

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/uniomq/unio/broker"
)

// An Explanation is a decision of some Rules with its reason.
type Explanation struct {
	File  string `json:"file,omitempty"` // the file with the rules
	Allow bool   `json:"allow"`
	// Rule is the rule that decides. If it is nil, no rule decides, and Reason says why the request
	// is allowed or denied.
	Rule   *Reference `json:"rule,omitempty"`
	Reason string     `json:"reason,omitempty"`
	// Placeholders are the placeholders of the rule that decides.
	Placeholders []Replacement `json:"placeholders,omitempty"`
	NearMisses   []NearMiss    `json:"near_misses,omitempty"`
}

// A Reference identifies a rule of a file by its line, or by the name of its role.
type Reference struct {
	File string `json:"file"`
	Line int    `json:"line,omitempty"`
	Role string `json:"role,omitempty"`
	Text string `json:"text"`
}

// String returns "FILE:LINE: TEXT", or "FILE:ROLE: TEXT".
func (r *Reference) String() string {
	switch {
	case r.Line > 0:
		return fmt.Sprintf("%s:%d: %s", r.File, r.Line, r.Text)
	case r.Role != "":
		return fmt.Sprintf("%s:%s: %s", r.File, r.Role, r.Text)
	}
	return r.File + ": " + r.Text
}

// A Replacement shows the values of a placeholder.
type Replacement struct {
	Placeholder string   `json:"placeholder"`
	Values      []string `json:"values"` // if there are none, the placeholder matches nothing
}

// A NearMiss is a rule that would have changed the decision if one condition had been met.
type NearMiss struct {
	Rule         Reference     `json:"rule"`
	Condition    string        `json:"condition"` // as it is written in the file
	Is           string        `json:"is"`        // the client's or the request's value
	Placeholders []Replacement `json:"placeholders,omitempty"`
}

// maxNearMisses limits the number of near misses. A longer list would not help the reader.
const maxNearMisses = 10

// String returns the rule that decides, or the reason.
func (e *Explanation) String() string {
	if e.Rule == nil {
		return e.Reason
	}
	return e.Rule.String()
}

// Explain makes the same decision as Authorize and explains it.
func (r *Rules) Explain(q broker.Access) Explanation {
	s := r.setOf(q.Client)
	return s.explain(&q)
}

// Explain makes the same decision as Authorize and explains it, once for each of the Rules of the
// client's listener, and for its Grant if that decides. There may be none of them.
func (a *Authorizer) Explain(q broker.Access) (allow bool, why []Explanation) {
	r := a.rightsOf(q.Client)
	allow = a.Authorize(q)
	if text := r.wall(&q); text != "" {
		return false, []Explanation{{Reason: text}}
	}
	says, _ := r.login(&q)
	if g := r.granted; g != nil && says != SaysNothing {
		why = append(why, g.explainSay(q, says))
	}
	denier, _ := r.denies(&q)
	for i := range r.sets {
		s := &r.sets[i]
		e := s.explain(&q)
		if s != denier && !e.Allow && s.passesOn(&q, e.Rule != nil) {
			e.Allow, e.Reason = true, "no rule matched, default pass"
		}
		if e.Allow || s.binds(says, e.Rule != nil) {
			why = append(why, e)
		}
	}
	return allow, why
}

// Reason returns a short text that says why a client may not do something. It is "FILE:LINE: TEXT",
// or it says that no rule matched. If the listener has several files, the text names the file.
func (a *Authorizer) Reason(q broker.Access) string {
	text, _, _ := a.Denial(q)
	return text
}

// Denial is like Reason. It also returns the option of the configuration that names the file, and
// the file. Both are empty if no file denies the request.
func (a *Authorizer) Denial(q broker.Access) (text, option, file string) {
	r := a.rightsOf(q.Client)
	if text := r.wall(&q); text != "" {
		return text, "", ""
	}
	if by, rule := r.denies(&q); by != nil {
		m := &by.rules.model
		switch {
		case rule != nil:
			text = rule.String()
		case len(r.sets) > 1 || r.granted != nil:
			text = m.Name + ": " + by.reason(&q)
		default:
			text = by.reason(&q)
		}
		return text, m.Option, m.Name
	}
	if len(r.sets) == 0 && !broker.WithoutRules(q) {
		return bridgesOnly, "", ""
	}
	return "it is allowed", "", "" // the rules may have changed since the refusal
}

// bridgesOnly is the reason when broker.WithoutRules denies a request.
const bridgesOnly = "no rule matched, and only a bridge or a client that has logged in tells the state of a bridge then"

// reason says why a request is allowed or denied if no rule decides.
func (s *set) reason(q *broker.Access) string {
	m := &s.rules.model
	if s.facts.wild && slices.ContainsFunc(s.view.rules, func(r *Rule) bool {
		return r.plainNames && r.Actions.has(q.Action)
	}) {
		return "no pattern grants anything to a client with + or # in its user name or client id"
	}
	if q.Spelled > 0 && !m.passes {
		return "no rule names the path by more than wildcards"
	}
	if m.Allow.has(q.Action) && !broker.WithoutRules(*q) {
		return bridgesOnly
	}
	if m.Default != nil {
		if text := m.Default(q.Action); text != "" {
			return text
		}
	}
	if m.Allow.has(q.Action) && m.passes {
		return "no rule matched, default pass"
	}
	if m.Allow.has(q.Action) {
		return "no rule matched, default allow"
	}
	return "no rule matched, default deny"
}

func (s *set) explain(q *broker.Access) Explanation {
	allow, rule := s.decide(q)
	e := Explanation{File: s.rules.model.Name, Allow: allow}
	if rule == nil {
		e.Reason = s.reason(q)
	} else {
		e.Rule = reference(rule)
		e.Placeholders = s.replacements(rule)
	}
	e.NearMisses = s.nearMisses(q, allow, rule)
	return e
}

func reference(r *Rule) *Reference {
	return &Reference{File: r.File, Line: r.Line, Role: r.Role, Text: r.Text}
}

// replacements returns the values of a rule's placeholders.
func (s *set) replacements(r *Rule) []Replacement {
	var all []Replacement
	add := func(parts []part) {
		for i := range parts {
			p := &parts[i].ph
			if p.kind == 0 || slices.ContainsFunc(all, func(r Replacement) bool {
				return r.Placeholder == p.text
			}) {
				continue
			}
			one, several, _ := s.facts.values(p)
			if one != "" {
				several = []string{one}
			}
			all = append(all,
				Replacement{Placeholder: p.text, Values: append([]string{}, several...)})
		}
	}
	for i := range r.Topics {
		for j := range r.Topics[i].levels {
			add(r.Topics[i].levels[j].parts)
		}
	}
	for i := range r.conditions {
		for _, g := range r.conditions[i].globs {
			for _, piece := range g.pieces {
				add(piece)
			}
		}
	}
	return all
}

// nearMisses returns rules with the opposite decision that come before the deciding rule and fail
// in only one condition. Rules that allow but fail only because of the topic come last. They are
// included only if the first level of the topic matches.
func (s *set) nearMisses(q *broker.Access, allow bool, decided *Rule) []NearMiss {
	var misses []NearMiss
	common := map[uint32]int{} // for each rule ID: the length of the common beginning of the topics
	var ids []uint32
	for _, r := range s.all() {
		if r == decided {
			break
		}
		if r.Allow == allow || !r.Actions.has(q.Action) {
			continue
		}
		miss, near := s.miss(r, q)
		if !near {
			continue
		}
		n := 0
		if miss.Condition == "" {
			if n = likeness(s.facts, r, q); n == 0 || allow {
				continue
			}
			miss.Condition, miss.Is = topicsOf(r), string(q.Topic)
		} else {
			n = 1 << 20
		}
		common[r.ID] = n
		ids = append(ids, r.ID)
		misses = append(misses, miss)
	}
	order := make([]int, len(misses))
	for i := range order {
		order[i] = i
	}
	slices.SortStableFunc(order, func(a, b int) int {
		return cmp.Compare(common[ids[b]], common[ids[a]])
	})
	sorted := make([]NearMiss, 0, min(len(misses), maxNearMisses))
	for _, i := range order[:cap(sorted)] {
		sorted = append(sorted, misses[i])
	}
	return sorted
}

// all returns all rules that may be assigned to the client, in the order in which they decide.
func (s *set) all() []*Rule {
	if s.rules.model.Assign != nil {
		return s.rules.model.Assign(s.facts.client)
	}
	return s.rules.sorted
}

// miss returns the only condition of a rule that is not met. If Condition is empty, only the topic
// does not match. near is false if more than one condition is not met.
func (s *set) miss(r *Rule, q *broker.Access) (miss NearMiss, near bool) {
	failed := 0
	miss = NearMiss{Rule: *reference(r), Placeholders: s.replacements(r)}
	if r.plainNames && s.facts.wild {
		failed++
		miss.Condition, miss.Is =
			"no + and # in user name and client id", s.facts.client.Username+" "+s.facts.client.ID
	}
	for i := range r.conditions {
		if c := &r.conditions[i]; !c.met(r, s.facts, q) {
			failed++
			miss.Condition, miss.Is = c.text, c.actual(s.facts, q)
		}
	}
	if failed > 1 {
		return miss, false
	}
	if !r.matchesTopic(s.facts, q) {
		failed++
		miss.Condition = ""
	}
	return miss, failed == 1
}

// likeness returns the length of the common beginning of the rule's topic and the requested topic,
// in bytes. It returns 0 if the first levels differ.
func likeness(f *facts, r *Rule, q *broker.Access) int {
	best := 0
	name := string(q.Topic)
	for i := range r.Topics {
		for _, own := range r.Topics[i].expand(f, r.Allow) {
			n := 0
			for n < min(len(own), len(name)) && own[n] == name[n] {
				n++
			}
			if n > strings.IndexByte(name+"/", '/') || n == len(name) || n == len(own) {
				best = max(best, n)
			}
		}
	}
	return best
}

func topicsOf(r *Rule) string {
	var texts []string
	for i := range r.Topics {
		texts = append(texts, r.Topics[i].text)
	}
	return "topic=" + strings.Join(texts, ",")
}
