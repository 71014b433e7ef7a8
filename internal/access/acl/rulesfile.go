package acl

import (
	"bytes"
	"fmt"
	"strings"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config/mistake"
	"github.com/uniomq/unio/internal/lib/files"
)

// A RulesFile is a parsed rules file. It does not change.
type RulesFile struct {
	model    Model
	warnings []mistake.Warning
}

// Compile prepares the rules of the file for use.
func (f *RulesFile) Compile() *Rules { return f.model.Compile() }

// Warnings returns warnings about correct lines that have no effect, or not the effect that they
// seem to have.
func (f *RulesFile) Warnings() []mistake.Warning { return f.warnings }

// LoadRules reads a rules file. docs/rules.md describes its format. The error is a mistake.Errors
// with all mistakes of the file. A file that cannot be read is an error, too. It never counts as a
// file without rules.
func LoadRules(path string) (*RulesFile, error) {
	text, err := files.Read(path, files.MaxUsers)
	if err != nil {
		return nil, mistake.Errors{
			{File: path, Msg: "the rules file cannot be read: " + err.Error()},
		}
	}
	return ParseRules(path, text)
}

// actionWords are the names for actions in a rule. A will is a message, so a rule about publish
// applies to wills, too.
var actionWords = []struct {
	word    string
	actions Actions
}{
	{"connect", ActionsOf(broker.ActionConnect)},
	{"publish", ActionsOf(broker.ActionPublish, broker.ActionWill)},
	{"will", ActionsOf(broker.ActionWill)},
	{"receive", ActionsOf(broker.ActionReceive)},
	{"subscribe", ActionsOf(broker.ActionSubscribe)},
	{"unsubscribe", ActionsOf(broker.ActionUnsubscribe)},
	{"read", ActionsOf(broker.ActionReceive, broker.ActionSubscribe)},
	{"write", ActionsOf(broker.ActionPublish, broker.ActionWill)},
}

// allowedByDefault are the actions that are allowed without a default line. Passwords already
// protect connect, and unsubscribe does no harm.
var allowedByDefault = ActionsOf(broker.ActionConnect, broker.ActionUnsubscribe)

// maxPriority is the largest priority. The smallest is -maxPriority.
const maxPriority = 1_000_000

// rulesParser parses a rules file line by line.
type rulesParser struct {
	file     *RulesFile
	line     int
	text     string
	mistakes mistake.Errors

	combined bool
	general  int                        // line number of the default line without actions
	defaults map[broker.Action]int      // line number of the default for each action
	groups   map[string]int             // line number of the first line of each group
	asked    map[string]mistake.Warning // the groups that rules use
}

// ParseRules reads the text of a rules file. The error is a mistake.Errors.
func ParseRules(path string, text []byte) (*RulesFile, error) {
	p := &rulesParser{
		file: &RulesFile{
			model: Model{Name: path, Option: "rules_file", Allow: allowedByDefault},
		},
		defaults: map[broker.Action]int{}, groups: map[string]int{},
		asked: map[string]mistake.Warning{},
	}
	text = bytes.TrimPrefix(text, []byte("\ufeff"))
	for line := range strings.Lines(string(text)) {
		if p.line++; p.mistakes.Full(path, p.line) {
			break
		}
		p.text = strings.TrimSpace(line)
		words, err := splitWords(strings.TrimRight(line, "\r\n"))
		if err != nil {
			p.wrong("%v", err)
		} else if len(words) > 0 {
			p.statement(words)
		}
	}
	if len(p.mistakes) > 0 {
		return nil, p.mistakes
	}
	p.file.model.Default = p.defaultReason()
	p.surprises()
	return p.file, nil
}

func (p *rulesParser) wrong(format string, args ...any) {
	p.mistakes = append(p.mistakes,
		&mistake.Error{File: p.file.model.Name, Line: p.line, Msg: fmt.Sprintf(format, args...)})
}

func (p *rulesParser) statement(words []word) {
	first, _ := words[0].unquoted()
	switch first {
	case "allow", "deny":
		p.rule(first == "allow", words[1:])
	case "group":
		p.group(words[1:])
	case "limit":
		p.limit(words[1:])
	case "subscribe":
		p.subscribe(words[1:])
	case "combine":
		p.combine(words[1:])
	case "default":
		p.setDefault(words[1:])
	default:
		p.wrong("expected allow, deny, limit, subscribe, group, default or combine, not %s",
			words[0].raw)
	}
}

func (p *rulesParser) combine(words []word) {
	text := ""
	if len(words) == 1 {
		text, _ = words[0].unquoted()
	}
	switch {
	case text != "first" && text != "deny":
		p.wrong("expected `combine first` or `combine deny`")
	case p.combined:
		p.wrong("expected one combine line in a file")
	}
	p.combined = true
	p.file.model.DenyWins = text == "deny"
}

// setDefault handles "default allow|deny [ACTION,...]". A line with actions takes precedence over
// the line without actions. "default pass" is a "default allow" that grants nothing: where no rule
// matches, a request is decided as it would be without these rules.
func (p *rulesParser) setDefault(words []word) {
	text := ""
	if len(words) > 0 {
		text, _ = words[0].unquoted()
	}
	if text == "pass" && len(words) == 1 {
		p.file.model.restricts, p.file.model.passes = true, true
		text = "allow"
	}
	if text != "allow" && text != "deny" || len(words) > 2 {
		p.wrong("expected `default allow|deny [ACTION,...]` or `default pass`")
		return
	}
	allow, actions := text == "allow", allActions
	if len(words) == 2 {
		var ok bool
		if actions, ok = p.actions(words[1]); !ok {
			return
		}
	} else {
		if p.general != 0 {
			p.wrong("expected one default line without actions, and line %d is one", p.general)
			return
		}
		p.general = p.line
		if !allow {
			actions &^= allowedByDefault
		}
	}
	for _, a := range listed {
		line := p.defaults[a]
		switch {
		case !actions.has(a) || len(words) == 1 && line != 0:
			continue
		case len(words) == 2 && line != 0 && line != p.general:
			p.wrong("expected one default for %s, and line %d has it", a, line)
			return
		}
		p.defaults[a] = p.line
		if allow {
			p.file.model.Allow |= ActionsOf(a)
		} else {
			p.file.model.Allow &^= ActionsOf(a)
		}
	}
}

// defaultReason returns the function for Model.Default.
func (p *rulesParser) defaultReason() func(broker.Action) string {
	name, allow, lines := p.file.model.Name, p.file.model.Allow, p.defaults
	return func(a broker.Action) string {
		word := "deny"
		if allow.has(a) {
			word = "allow"
		}
		if line := lines[a]; line != 0 {
			return fmt.Sprintf("no rule matched, default %s (%s:%d)", word, name, line)
		}
		return "no rule matched, default " + word
	}
}

// actions parses a list of actions.
func (p *rulesParser) actions(w word) (actions Actions, ok bool) {
	text, _ := w.unquoted()
	for name := range strings.SplitSeq(text, ",") {
		found := false
		for _, a := range actionWords {
			if a.word == name {
				actions |= a.actions
				found = true
			}
		}
		if !found {
			p.wrong("expected actions with commas between them, of connect, publish, will, receive, subscribe, unsubscribe, read and write, not %s", w.raw)
			return 0, false
		}
	}
	return actions, true
}
