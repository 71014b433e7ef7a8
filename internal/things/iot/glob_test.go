package iot_test

import (
	"regexp"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/internal/things/iot"
)

func compareWithRegexp(t *testing.T, pattern, text string) {
	t.Helper()
	expression := strings.NewReplacer(`\*`, ".*", `\?`, ".").Replace(regexp.QuoteMeta(pattern))
	want := regexp.MustCompile("(?s)^" + expression + "$").MatchString(text)
	if got := iot.Matches(iot.NewGlob(pattern), text); got != want {
		t.Fatalf("%q matches %q: got %v", pattern, text, got)
	}
}

func TestAGlobMatchesLikeARegularExpression(t *testing.T) {
	t.Parallel()
	r := testenv.Random(t)
	text := func(letters []rune) (s string) {
		for range r.IntN(7) {
			s += string(letters[r.IntN(len(letters))])
		}
		return s
	}
	for range 5000 {
		compareWithRegexp(t, text([]rune("aä/**?+#")), text([]rune("aaä/*#")))
	}
}

func FuzzGlob(f *testing.F) {
	f.Add("topic/*/?", "topic/a/b/ä")
	f.Fuzz(func(t *testing.T, pattern, text string) {
		if utf8.ValidString(pattern) && utf8.ValidString(text) && len(pattern) < 200 &&
			!strings.Contains(pattern, `\`) {
			compareWithRegexp(t, pattern, text)
		}
	})
}
