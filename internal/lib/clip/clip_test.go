package clip

import "testing"

func TestLongTextsAreCutBetweenCharacters(t *testing.T) {
	for _, c := range []struct{ got, want string }{
		{End("abcd", 4), "abcd"},
		{End("abcde", 4), "abcd..."},
		{End("äää", 3), "ä..."},
		{Middle("abcd", 4), "abcd"},
		{Middle("abcde", 4), "ab...de"},
		{Middle("ääää", 6), "ä...ä"},
	} {
		if c.got != c.want {
			t.Errorf("got %q, want %q", c.got, c.want)
		}
	}
}
