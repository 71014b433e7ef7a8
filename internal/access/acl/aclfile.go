package acl

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config/mistake"
	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/topic"
)

// accessWords are the access types of a line in an ACL file.
var accessWords = map[string]struct {
	actions Actions
	deny    bool
}{
	"read":      {actions: ActionsOf(broker.ActionReceive)},
	"write":     {actions: ActionsOf(broker.ActionPublish, broker.ActionWill)},
	"readwrite": {actions: messageActions},
	// Neither reading nor writing, even if another rule allows it.
	"deny": {actions: messageActions, deny: true},
}

// ownPriority is the priority of the rules of a user. They decide before patterns, which have the
// priority 0.
const ownPriority = 1

// A File is a parsed ACL file. It does not change.
type File struct {
	name     string
	rules    []*Rule
	warnings []mistake.Warning
	goAuth   bool // The file has the line goAuthFormat.
}

// Compile prepares the rules of the file for use.
func (f *File) Compile() *Rules {
	if f.goAuth {
		return f.compileGoAuth()
	}
	return Model{
		Name: f.name, Option: "acl_file", Rules: f.rules, DenyWins: true,
		// Subscriptions are not limited: each message is checked before its delivery.
		Allow: allActions &^ messageActions,
		Default: func(a broker.Action) string {
			if messageActions.has(a) {
				return "no rule grants it"
			}
			if a == broker.ActionConnect {
				return "an ACL file does not limit who may connect"
			}
			return "an ACL file does not limit subscriptions: each message is checked at its delivery"
		},
	}.Compile()
}

// Load reads an ACL file. Its error is a mistake.Errors with all mistakes of the file. A file that
// cannot be read is an error, too. It never counts as a file without rules.
func Load(path string) (*File, error) {
	text, err := files.Read(path, files.MaxUsers)
	if err != nil {
		return nil, mistake.Errors{{File: path, Msg: "the ACL file cannot be read: " + err.Error()}}
	}
	return Parse(path, text)
}

// Warnings returns warnings about correct lines that have no effect, or not the effect that they
// seem to have.
func (f *File) Warnings() []mistake.Warning { return f.warnings }

// parser parses an ACL file line by line.
type parser struct {
	file     *File
	path     string
	line     int
	whose    condition // says which clients the next rules apply to
	mistakes mistake.Errors
}

// blanks are the characters that isspace of C counts as white space.
const blanks = " \t\n\v\f\r"

// Parse reads the text of an ACL file. The error is a mistake.Errors.
func Parse(path string, text []byte) (*File, error) {
	p := &parser{path: path, file: &File{name: path}, whose: condition{
		key: keyNamed("anonymous"), text: "no user name", on: true,
	}}
	text = bytes.TrimPrefix(text, []byte("\ufeff"))
	for line := range strings.Lines(string(text)) {
		if p.line++; p.mistakes.Full(path, p.line) {
			break
		}
		line = strings.TrimRight(line, blanks)
		if strings.HasPrefix(line, "#") { // only in the first column
			continue
		}
		if line = strings.TrimLeft(line, " "); line != "" {
			p.statement(line)
		}
	}
	if len(p.mistakes) > 0 {
		return nil, p.mistakes
	}
	if p.file.goAuth {
		restrictWildNames(p.file.rules)
	}
	return p.file, nil
}

func (p *parser) wrong(format string, args ...any) {
	p.mistakes = append(p.mistakes,
		&mistake.Error{File: p.path, Line: p.line, Msg: fmt.Sprintf(format, args...)})
}

func (p *parser) warn(format string, args ...any) {
	p.file.warnings = append(p.file.warnings,
		mistake.Warning{File: p.path, Line: p.line, Msg: fmt.Sprintf(format, args...)})
}

// statement parses one line. Only spaces separate words, as in Mosquitto.
func (p *parser) statement(line string) {
	if p.file.goAuth {
		p.goAuthStatement(line)
		return
	}
	word, rest, _ := strings.Cut(line, " ")
	switch word {
	case "format":
		p.setFormat(line)
	case "user":
		p.setUser(strings.Trim(rest, blanks))
	case "topic", "pattern":
		p.rule(line, word == "pattern", strings.TrimLeft(rest, " "))
	default:
		hint := ""
		if strings.HasPrefix(word, "#") {
			hint = "; a comment begins in the first column"
		}
		p.wrong("expected `user`, `topic` or `pattern` and a space, not %q%s", word, hint)
	}
}

func (p *parser) setUser(name string) {
	// Even if the name is wrong, the next rules must not apply to the previous user.
	p.whose = condition{
		key: keyNamed("user"), text: "user " + name, globs: []*glob{{fixed: []string{name}}},
	}
	if name == "" {
		p.wrong("expected `user NAME`")
	} else if !utf8.ValidString(name) || strings.ContainsRune(name, 0) {
		p.wrong("the user name must be UTF-8 without NUL, or no client can have it")
	}
}

// rule parses the text after "topic" or "pattern".
func (p *parser) rule(line string, pattern bool, rest string) {
	kind := "topic"
	if pattern {
		kind = "pattern"
	}
	access, filter := accessWords["readwrite"], rest
	if word, behind, found := strings.Cut(rest, " "); found {
		var known bool
		if access, known = accessWords[word]; !known {
			p.wrong("expected `%s [read|write|readwrite|deny] FILTER`, not access type %q",
				kind, word)
			return
		}
		filter = strings.Trim(behind, blanks)
	} else if _, known := accessWords[rest]; known {
		p.warn("the filter is %q, for reading and writing: was a filter after it forgotten?", rest)
	}
	if !p.checkFilter(kind, filter) {
		return
	}
	p.surprise(pattern, filter)
	r := &Rule{
		ID: uint32(len(p.file.rules)), File: p.path, Line: p.line, Text: line,
		Allow: !access.deny, Actions: access.actions, plainNames: pattern,
	}
	if pattern {
		f, _ := newFilter(filter, Covers, readACL) // the placeholders %u and %c are always valid
		r.Topics = []Filter{f}
	} else {
		r.Topics, r.Priority = []Filter{literalFilter(filter)}, ownPriority
		r.conditions, r.clients = []condition{p.whose}, 1
	}
	p.file.rules = append(p.file.rules, r)
}

func (p *parser) checkFilter(kind, filter string) bool {
	err := topic.ValidFilter(filter)
	switch {
	case err == nil || errors.Is(err, topic.ErrShare):
		// A filter with a wrong $share matches nothing, which does no harm.
	case errors.Is(err, topic.ErrEmpty):
		p.wrong("expected `%s [read|write|readwrite|deny] FILTER`", kind)
		return false
	default:
		p.wrong("%q is not a topic filter: %s", filter, strings.TrimPrefix(err.Error(), "topic: "))
		return false
	}
	if n := topic.Levels(filter); n > topic.MaxLevels+1 {
		p.wrong("expected a filter of at most %d levels, not %d", topic.MaxLevels+1, n)
		return false
	}
	return true
}

// surprise warns about filters that do not have the effect that they seem to have.
func (p *parser) surprise(pattern bool, filter string) {
	variable := strings.Contains(filter, "%u") || strings.Contains(filter, "%c")
	switch {
	case strings.HasPrefix(filter, "$share/"):
		p.warn("no message has such a topic: name the filter of shared subscriptions without $share/GROUP/")
	case !pattern && variable:
		p.warn("%%u and %%c stand for themselves in `topic`: use `pattern`")
	case pattern && !variable:
		p.warn("the pattern %q has neither %%u nor %%c: it applies to everyone", filter)
	case pattern && partial(filter):
		p.warn("%%u and %%c are not a whole level of %q: Mosquitto 2.1 does not replace them there",
			filter)
	}
}

// partial reports whether the filter has a placeholder that is only a part of a level.
func partial(filter string) bool {
	for level := range strings.SplitSeq(filter, "/") {
		if parts, marked, _ := splitParts(level, readACL); marked && len(parts) > 1 {
			return true
		}
	}
	return false
}
