package acl

import (
	"slices"
	"strings"

	"github.com/uniomq/unio/broker"
)

// This file has the ACL files of mosquitto-go-auth. They look like Mosquitto's, but decide
// differently:
//
//   - Every deny line that matches wins, whether it is a user's own or a pattern.
//   - The topic lines above the first user are patterns, and so hold for all users.
//   - A client without a user name has no rights.
//   - A subscription needs a line, too.
//   - The file is one backend among others, so it cannot deny what another backend allows.

// goAuthFormat is the line that marks such a file. It must precede all rules.
const goAuthFormat = "format go-auth"

var goAuthActions = map[string]Actions{
	"read":      ActionsOf(broker.ActionReceive, broker.ActionSubscribe),
	"write":     ActionsOf(broker.ActionPublish, broker.ActionWill),
	"subscribe": ActionsOf(broker.ActionSubscribe),
	"readwrite": messageActions | ActionsOf(broker.ActionSubscribe),
	"deny":      messageActions | ActionsOf(broker.ActionSubscribe),
}

// IsGoAuth reports whether the rules are those of a file in the format of mosquitto-go-auth.
func (r *Rules) IsGoAuth() bool { return r.model.yields }

func (f *File) compileGoAuth() *Rules {
	return Model{
		Name: f.name, Option: "acl_file", Rules: f.rules, DenyWins: true, yields: true,
		Allow: ActionsOf(broker.ActionConnect, broker.ActionUnsubscribe),
	}.Compile()
}

// setFormat parses the line goAuthFormat.
func (p *parser) setFormat(line string) {
	if line != goAuthFormat || len(p.file.rules) > 0 || p.whose.globs != nil {
		p.wrong("expected `%s`, above all other lines", goAuthFormat)
	}
	p.file.goAuth = true
}

// goAuthStatement parses a line that is neither empty nor a comment.
func (p *parser) goAuthStatement(line string) {
	switch word, rest := cutBlank(line); word {
	case "":
	case "user":
		p.setUser(rest)
	case "topic", "pattern":
		p.goAuthRule(line, word, rest)
	default:
		p.wrong("expected `user`, `topic` or `pattern`, not %q", word)
	}
}

// cutBlank returns the first word of a text and the rest, both without surrounding white space.
func cutBlank(text string) (word, rest string) {
	text = strings.Trim(text, blanks)
	if i := strings.IndexAny(text, blanks); i >= 0 {
		return text[:i], strings.Trim(text[i:], blanks)
	}
	return text, ""
}

// goAuthRule parses the text after "topic" or "pattern".
func (p *parser) goAuthRule(line, kind, rest string) {
	access, text := cutBlank(rest)
	if text == "" {
		access, text = "readwrite", rest
	}
	if goAuthActions[access] == 0 || text == "" {
		p.wrong("expected `%s [read|write|readwrite|subscribe|deny] FILTER`", kind)
		return
	}
	r := &Rule{
		ID: uint32(len(p.file.rules)), File: p.path, Line: p.line, Text: line,
		Allow: access != "deny", Actions: goAuthActions[access],
	}
	read, whose := readACL, condition{key: keyNamed("anonymous"), text: "a user name"}
	if kind == "topic" && p.whose.globs != nil {
		read, whose = readNone, p.whose
	}
	r.conditions, r.clients = []condition{whose}, 1
	f, err := parseGoAuthFilter(text, read)
	if err != nil {
		p.warn("the line has no effect, because %q is not a topic filter: %s", text,
			strings.TrimPrefix(err.Error(), "topic: "))
		return
	}
	f.exceptAll = access == "read"
	r.Topics = []Filter{f}
	p.file.rules = append(p.file.rules, r)
}

// parseGoAuthFilter parses a filter for the comparison byLevel. go-auth takes a/#/b, which is not
// valid in MQTT, for the filter a.
func parseGoAuthFilter(text string, read reader) (Filter, error) {
	levels := strings.Split(text, "/")
	if i := slices.Index(levels, "#"); i > 0 && i < len(levels)-1 {
		text = strings.Join(levels[:i], "/")
	}
	return parseFilter(text, byLevel, read)
}

// restrictWildNames gives clients with + or # in their names no rights, if a deny line has
// placeholders. go-auth takes these characters as wildcards there, and so denies more than the
// placeholders of Unio would.
func restrictWildNames(rules []*Rule) {
	if !slices.ContainsFunc(rules, func(r *Rule) bool { return !r.Allow && r.Topics[0].marked }) {
		return
	}
	for _, r := range rules {
		r.plainNames = r.Allow
	}
}

// matchesByLevel compares two filters as if the second one were a topic name. So a/+ matches a/#.
func matchesByLevel(own, asked string) bool {
	for {
		ownLevel, ownRest, ownContinues := strings.Cut(own, "/")
		askedLevel, askedRest, askedContinues := strings.Cut(asked, "/")
		switch {
		case ownLevel == "#":
			return true
		case ownLevel != "+" && ownLevel != askedLevel:
			return false
		case !ownContinues:
			return !askedContinues
		case !askedContinues:
			return ownRest == "#"
		}
		own, asked = ownRest, askedRest
	}
}
