package emqx

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// A rule is one rule of acl.conf, with its parts converted.
type rule struct {
	at         Place
	source     term
	report     *Report
	isVersion4 bool // The file is one of EMQX 4.

	allows                bool
	who                   clientSet
	publishes, subscribes bool
	qos                   []string // It is empty for every QoS.
	retain                string   // It is yes or no, and empty for both.
	topics                topicSet
	isApproximate         bool // A part of the rule is not converted.
}

// read fills the rule from its source.
func (r *rule) read() (err error) {
	permission, args := r.source.tagged()
	r.allows = permission == "allow"
	if len(args) == 1 {
		if tag, _ := args[0].tagged(); tag == "security_profile" || args[0].isAtom("all") {
			all := term{kind: atomTerm, text: "all"}
			args = []term{args[0], all, all}
		}
	}
	if len(args) != 3 || !r.allows && permission != "deny" {
		return fmt.Errorf("expected {allow or deny, CLIENTS, ACTION, TOPICS} or "+
			"{allow or deny, all}, not %.100s", r.source)
	}
	r.who, err = r.clients(args[0])
	if err != nil {
		return err
	}
	if err := r.readAction(args[1]); err != nil {
		return err
	}
	return r.readTopics(args[2])
}

// leave reports a part of the rule that cannot be converted.
func (r *rule) leave(part term, reason string) {
	r.isApproximate = true
	effect := "the rule denies more instead"
	if r.allows {
		effect = "it allows nothing"
	}
	r.report.Left.Add(r.at, "%.100s is not converted, and %s: %s", part, effect, reason)
}

func (r *rule) readAction(action term) error {
	name, args := action.tagged()
	var options []term
	switch {
	case action.kind == atomTerm:
		name = action.text
	case len(args) == 1 && args[0].kind == listTerm:
		options = args[0].items
	default:
		name = ""
	}
	isBoth := name == "all" || name == "pubsub"
	r.publishes = isBoth || name == "publish"
	r.subscribes = isBoth || name == "subscribe"
	if !r.publishes && !r.subscribes {
		return fmt.Errorf("expected the action publish, subscribe or all, not %.100s", action)
	}
	// Of several options retain, EMQX uses the first one.
	for _, option := range slices.Backward(options) {
		if err := r.readOption(option); err != nil {
			return err
		}
	}
	slices.Sort(r.qos)
	r.qos = slices.Compact(r.qos)
	return nil
}

var retainValues = map[string]string{"true": "yes", "false": "no", "all": ""}

func (r *rule) readOption(option term) error {
	name, args := option.tagged()
	switch {
	case option.isAtom("retain"): // Erlang reads this as {retain, true}.
		r.retain = "yes"
	case name == "retain" && len(args) == 1:
		value, ok := retainValues[args[0].String()]
		if !ok {
			return fmt.Errorf("expected true, false or all in %.100s", option)
		}
		r.retain = value
	case name == "qos" && len(args) == 1:
		if len(args[0].items) > 0 {
			args = args[0].items
		}
		for _, level := range args {
			if !slices.Contains([]string{"0", "1", "2"}, level.String()) {
				return fmt.Errorf("expected 0, 1 or 2, or a list of them, in %.100s", option)
			}
			r.qos = append(r.qos, level.text)
		}
	default:
		r.report.Differences.Add(r.at, "the option %.100s has no effect, as in EMQX", option)
	}
	return nil
}

// matchesEverything reports whether the rule decides every request.
func (r *rule) matchesEverything() bool {
	isForAll := slices.ContainsFunc(r.who, func(c []string) bool { return len(c) == 0 })
	return isForAll && r.publishes && r.subscribes && r.topics.isEverything &&
		len(r.qos) == 0 && r.retain == ""
}

// A clause is a line of a rules file without its conditions on the client.
type clause struct{ actions, conditions string }

// clauses returns what the rule says to each of its clients. everything has the filters that stand
// for all topics in a rule that allows.
func (r *rule) clauses(everything []string) []clause {
	var qos, retain string
	if len(r.qos) > 0 {
		qos = " qos=" + strings.Join(r.qos, ",")
	}
	if r.retain != "" {
		retain = " retain=" + r.retain
	}
	var clauses []clause
	add := func(action, key string, filters []string, options string) {
		conditions := options
		switch {
		case r.topics.isEverything && !r.allows: // Without a topic, a rule denies all of them.
		case len(filters) == 0:
			return
		default:
			conditions = " " + key + "=" + quoteFilters(filters) + options
		}
		i := slices.IndexFunc(clauses, func(c clause) bool { return c.conditions == conditions })
		if i < 0 {
			clauses = append(clauses, clause{action, conditions})
		} else if !strings.HasSuffix(clauses[i].actions, action) {
			clauses[i].actions += "," + action
		}
	}
	filters, verbatim := r.topics.filters, r.topics.verbatim
	if r.topics.isEverything {
		filters, verbatim = everything, nil
	}
	if r.publishes {
		add("publish", "topic", r.publishable(filters, verbatim), qos+retain)
	}
	switch {
	case !r.subscribes:
	case r.allows:
		// EMQX does not check deliveries, so a client receives whatever it may subscribe to.
		add("subscribe", "topic", filters, qos)
		add("subscribe", "filter", verbatim, qos)
		add("receive", "topic", slices.Concat(filters, verbatim), "")
	default:
		// With topic=, a rule also denies wider filters, which EMQX does not. filter= is exact,
		// unless the rule's own wildcards must match.
		wild, plain := splitByWildcard(filters)
		add("subscribe", "topic", wild, qos)
		add("subscribe", "filter", slices.Concat(plain, verbatim), qos)
	}
	return clauses
}

// publishable returns the filters of the rule that can match the topic of a message.
func (r *rule) publishable(filters, verbatim []string) []string {
	_, names := splitByWildcard(verbatim)
	all := slices.Concat(filters, names)
	if i := slices.Index(all, "$SYS/#"); i >= 0 && r.allows {
		// Unio lets clients publish only the states of bridges there, and warns about wider rules.
		all[i] = "$SYS/broker/connection/#"
	}
	return all
}

func splitByWildcard(filters []string) (wild, plain []string) {
	for _, filter := range filters {
		if hasWildcard(filter) {
			wild = append(wild, filter)
		} else {
			plain = append(plain, filter)
		}
	}
	return wild, plain
}

// quoteFilters returns filters as the value of topic= or filter=.
func quoteFilters(filters []string) string {
	var quoted []string
	for _, filter := range filters {
		quoted = append(quoted, quoteIfAny(filter, `"\,`))
	}
	return strings.Join(quoted, ",")
}

// quote returns a value of a condition that matches exactly this text.
func quote(text string) string { return quoteIfAny(text, `"\,*%#`) }

// quoteIfAny puts a text in quotes if it is empty, or has blanks or one of the special characters.
func quoteIfAny(text, special string) string {
	needsQuotes := func(r rune) bool {
		return r == ' ' || !strconv.IsPrint(r) || strings.ContainsRune(special, r)
	}
	if text != "" && !strings.ContainsFunc(text, needsQuotes) {
		return text
	}
	var quoted strings.Builder
	for _, r := range text {
		switch {
		case r < ' ' || r == 0x7f:
			fmt.Fprintf(&quoted, `\x%02x`, r)
		case r == '"' || r == '\\':
			quoted.WriteString(`\` + string(r))
		default:
			quoted.WriteRune(r)
		}
	}
	return `"` + quoted.String() + `"`
}
