package http

import (
	"testing"

	"github.com/uniomq/unio/internal/access/auth"
)

func TestAnErrorThatGoAuthCannotReadAllowsNothing(t *testing.T) {
	t.Parallel()
	s := serve(t)
	b := s.backend(t, Options{GoAuth: "json", Compat: Compat{On: true}})
	for value, want := range map[string]bool{
		`""`: true, `"text"`: true, "null": true, "0": false, "false": false, "{}": false,
	} {
		s.body = `{"ok":true,"error":` + value + `}`
		a, err := b.Check(t.Context(), request())
		if allowed := err == nil && a.Verdict == auth.Allow; allowed != want {
			t.Errorf("%s: %v, %v", s.body, a.Verdict, err)
		}
	}
}
