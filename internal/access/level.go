package access

import (
	"bytes"
	"slices"

	"github.com/uniomq/unio/internal/lib/clusterlevel"
)

// LevelOfRules returns the cluster level that the text of a rules file needs.
func LevelOfRules(text []byte) int {
	for line := range bytes.Lines(bytes.TrimPrefix(text, []byte("\ufeff"))) {
		line, _, _ = bytes.Cut(bytes.ReplaceAll(line, []byte(`"`), nil), []byte("#"))
		if slices.EqualFunc(bytes.Fields(line), []string{"default", "pass"},
			func(word []byte, want string) bool { return string(word) == want }) {
			return clusterlevel.DefaultPass
		}
	}
	return 0
}

// LevelOfDocument returns the cluster level that a text of the Document needs.
func LevelOfDocument(text []byte) int {
	m, err := managedJSON.Decode(text)
	if err != nil {
		return clusterlevel.Console
	}
	return max(clusterlevel.Console, LevelOfRules([]byte(m.Rules)))
}
