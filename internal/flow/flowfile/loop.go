package flowfile

import (
	"maps"
	"slices"
	"strings"

	"github.com/uniomq/unio/internal/flow/lang"
)

// Publisher is an action that publishes at this broker.
type Publisher interface {
	Topic() *lang.Template // nil after a mistake
}

// Topics returns the topics to which the actions of a flow publish. Each is the texts around its
// placeholders.
func (f *Flow) Topics() (all [][]string) {
	for _, a := range f.Actions {
		if p, ok := a.Action.(Publisher); ok && p.Topic() != nil {
			all = append(all, p.Topic().Texts())
		}
	}
	return all
}

// Downstream returns the names of the flows that may get what a flow publishes, at once or by way
// of others.
func Downstream(from *Flow, all map[string]*Flow) []string { return follow(from, all, mayTake) }

func follow(from *Flow, all map[string]*Flow, takes func(*Flow, []string) bool) (names []string) {
	for next := from.Topics(); len(next) > 0; next = next[1:] {
		for name, f := range all {
			if takes(f, next[0]) && !slices.Contains(names, name) {
				names, next = append(names, name), append(next, f.Topics()...)
			}
		}
	}
	return names
}

// takes reports whether a flow takes a topic, whichever levels its placeholders stand for.
func takes(f *Flow, texts []string) bool { return f.Statement.Takes(strings.Join(texts, "\x01")) }

// mayTake is false only if no values of the placeholders make a topic that a flow takes.
func mayTake(f *Flow, texts []string) bool {
	if len(texts) == 1 {
		return takes(f, texts)
	}
	return slices.ContainsFunc(f.Statement.Topics(), func(filter string) bool {
		fixed := filter[:strings.IndexAny(filter+"#", "+#")]
		return strings.HasPrefix(fixed, texts[0]) || strings.HasPrefix(texts[0], fixed)
	})
}

// findLoops reports flows that get their own results, with no condition on the way.
func (r *reader) findLoops() {
	always := maps.Clone(r.file.Flows)
	maps.DeleteFunc(always, func(_ string, f *Flow) bool {
		return f.Statement == nil || !f.Statement.Always()
	})
	for name, f := range always {
		if slices.Contains(follow(f, always, takes), name) {
			r.wrong(r.lines.of("flow."+name), "", "the flow's results loop back to it forever: "+
				"publish them to another topic, or filter them out with WHERE")
		}
	}
}
