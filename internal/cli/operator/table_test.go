package operator

import "testing"

func TestACellQuotesBytesThatAreNotUTF8(t *testing.T) {
	t.Parallel()
	for given, want := range map[string]string{"\x9b31m\xff": `"\x9b31m\xff"`, "Küche": "Küche"} {
		if got := text(given).text; got != want {
			t.Errorf("%q is shown as %q", given, got)
		}
	}
}
