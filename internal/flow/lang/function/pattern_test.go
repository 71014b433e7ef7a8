package function

import (
	"reflect"
	"slices"
	"strings"
	"testing"
)

// FuzzMatches compares the search that counts with that of package regexp.
func FuzzMatches(f *testing.F) {
	for _, s := range []string{
		``, `a*`, `^a`, `(?m)^.|$`, `\b`, `(a)|(ä)\B`, `a*b|a`, `\Qa)`, `(?i)A|b`,
	} {
		f.Add(s, "aa b\nää\xffa) aab")
	}
	f.Fuzz(func(t *testing.T, expression, text string) {
		p, wrong := compile(expression)
		if wrong != "" || p.size > 200 || len(text) > 200 {
			return
		}
		text += strings.Repeat("-", 64)
		got := slices.Collect(new(Env).allMatches(p, text))
		want := p.FindAllStringSubmatchIndex(text, -1)
		if !reflect.DeepEqual(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	})
}
