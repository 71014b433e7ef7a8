package unio

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/testkit/golden"
	"github.com/uniomq/unio/internal/testkit/servertest"
)

// Nodes ignore fields that they do not know, and report a node that lacks a question. So only what
// goes away or changes needs a new level.
func TestQuestionsOfOperatorsKeepTheirLevel(t *testing.T) {
	s := newServer(t, servertest.OnSockets(t, "a"), nil)
	var now []string
	types := s.nodes.Types()
	for _, name := range slices.Sorted(maps.Keys(types)) {
		now = append(now, golden.Shape(name+" ", types[name])...)
	}
	now = slices.DeleteFunc(now, func(line string) bool { // the same in each question
		return strings.Contains(line, " asks .by.") && !strings.HasPrefix(line, "stats ")
	})
	for _, line := range golden.Lines(t, "questions", now) {
		if !slices.Contains(now, line) {
			t.Errorf("gone: %s", line)
		}
	}
}
