package emqx

import (
	"fmt"
	"slices"
	"strings"

	"github.com/uniomq/unio/internal/lib/filters"
)

// An ACL has the rules of an acl.conf. The zero value has none.
type ACL struct {
	rules []*rule
	final *rule // It matches everything and follows the others. It may be nil.
}

// ReadACL reads an acl.conf. Its error is about a file that EMQX would refuse, too.
func ReadACL(path string, text []byte, report *Report) (*ACL, error) {
	reader := termReader{rest: strings.TrimPrefix(string(text), byteOrderMark), at: Place{path, 1}}
	var rules []*rule
	isVersion4 := false
	for reader.hasMore() {
		at := reader.at
		source, err := reader.readRule()
		if err != nil {
			return nil, fmt.Errorf("%s: %w", reader.at, err)
		}
		// EMQX 5 refuses the action pubsub, which the file that came with EMQX 4 has.
		isVersion4 = isVersion4 || len(source.items) > 2 && source.items[2].isAtom("pubsub")
		rules = append(rules, &rule{at: at, source: source, report: report})
	}
	a := &ACL{}
	for _, r := range rules {
		r.isVersion4 = isVersion4
		if a.final != nil {
			r.report = &Report{}
			report.Differences.Add(r.at, "the rule is left out, because line %d decides first",
				a.final.at.Line)
		}
		if err := r.read(); err != nil {
			return nil, fmt.Errorf("%s: %w", r.at, err)
		}
		switch {
		case a.final != nil:
		case r.matchesEverything() && !r.isApproximate:
			a.final = r
		default:
			a.rules = append(a.rules, r)
		}
	}
	return a, nil
}

// DecidesEverything reports whether the last rule matches every request, so that EMQX's setting
// no_match has no effect.
func (a *ACL) DecidesEverything() bool { return a.final != nil }

// RulesFile returns the text of a rules file. The superusers may do everything. allowsUnmatched
// says that EMQX's setting no_match is allow.
func (a *ACL) RulesFile(superusers []string, allowsUnmatched bool, report *Report) []byte {
	var text strings.Builder
	text.WriteString("# The first rule that matches decides.\n")
	everything := a.everything()
	if len(superusers) > 0 {
		text.WriteString("\n# These are the superusers of EMQX.\n")
		superuser := rule{
			allows: true, publishes: true, subscribes: true, topics: topicSet{isEverything: true},
		}
		var names []string
		for _, name := range superusers {
			names = append(names, quote(name))
		}
		superuser.who = clientsWith("user", names...)
		superuser.writeLines(&text, everything)
	}
	for _, r := range a.rules {
		r.writeSource(&text)
		r.writeLines(&text, everything)
	}
	if a.final != nil {
		a.final.writeSource(&text)
		allowsUnmatched = a.final.allows
	} else {
		text.WriteString("\n# This is authorization.no_match in EMQX.\n")
	}
	var openByDefault []string
	if allowsUnmatched {
		openByDefault = everything
		report.Differences.Add(Place{}, "what no rule denies is allowed, so add the rules that "+
			"EMQX has in other sources, such as its built-in database")
	}
	fmt.Fprintf(&text, "default %s\n", permission(allowsUnmatched))
	a.reportDifferences(everything, openByDefault)
	return []byte(text.String())
}

func permission(allows bool) string {
	if allows {
		return "allow"
	}
	return "deny"
}

func (r *rule) writeSource(text *strings.Builder) {
	fmt.Fprintf(text, "\n# Line %d: %s\n", r.at.Line, r.source)
}

func (r *rule) writeLines(text *strings.Builder, everything []string) {
	clauses := r.clauses(everything)
	for _, conditions := range r.who {
		for _, c := range clauses {
			words := append([]string{permission(r.allows), c.actions}, conditions...)
			text.WriteString(strings.Join(words, " ") + c.conditions + "\n")
		}
	}
}

// everything returns the filters that stand for all topics in a rule that allows. No filter matches
// all topics that begin with $, so it has $SYS and those that the file names.
func (a *ACL) everything() []string {
	all := []string{"#", "$SYS/#"}
	for _, r := range a.rules {
		for _, filter := range slices.Concat(r.topics.filters, r.topics.verbatim) {
			first, _, _ := strings.Cut(filter, "/")
			isNamed := strings.HasPrefix(first, "$") && first != "$share"
			if isNamed && !slices.Contains(all, first+"/#") {
				all = append(all, first+"/#")
			}
		}
	}
	return all
}

// reportDifferences names the rules with which Unio compares a request in another way than EMQX.
// openByDefault has the filters that are allowed after the last rule.
func (a *ACL) reportDifferences(everything, openByDefault []string) {
	for i, r := range a.rules {
		if len(r.who) == 0 || r.topics.isEverything {
			continue
		}
		wild, _ := splitByWildcard(r.topics.filters)
		for _, filter := range wild {
			if r.allows {
				r.reportTrailingPlus(filter)
				continue
			}
			r.reportDenial(filter, openByDefault)
			for _, later := range a.rules[i+1:] {
				switch {
				case !later.allows || len(later.who) == 0:
				case later.topics.isEverything:
					r.reportDenial(filter, everything)
				case later.subscribes || r.publishes:
					r.reportDenial(filter, later.topics.filters)
					r.reportDenial(filter, later.topics.verbatim)
				}
			}
		}
	}
}

func (r *rule) reportTrailingPlus(filter string) {
	if r.subscribes && strings.HasSuffix(filter, "+") {
		r.report.Differences.Add(r.at, "a filter that ends in + does not allow a subscription "+
			"with # in its place, as it does in EMQX")
	}
}

// reportDenial compares a filter that the rule denies with filters that are allowed after it.
func (r *rule) reportDenial(denied string, allowedLater []string) {
	for _, allowed := range allowedLater {
		if strings.HasPrefix(allowed, "$") && hasWildcard(denied[:1]) {
			r.report.Differences.Add(r.at, "a filter that begins with a wildcard does not deny "+
				"topics such as $SYS/#; up to EMQX 5.8.0 it did")
		}
		overlaps := filters.Overlaps(withPlusForValues(denied), withPlusForValues(allowed))
		if r.subscribes && overlaps && !filters.Covers(denied, allowed) {
			r.report.Differences.Add(r.at, "the rule also refuses wider subscriptions, through "+
				"which EMQX delivers the denied topics; to allow one, put 'allow subscribe "+
				"filter=FILTER' above it")
		}
	}
}

// withPlusForValues returns a filter that matches the same topics as this one for any client.
func withPlusForValues(filter string) string {
	levels := strings.Split(filter, "/")
	for i, level := range levels {
		if strings.Contains(level, "%") {
			levels[i] = "+"
		}
	}
	return strings.Join(levels, "/")
}
