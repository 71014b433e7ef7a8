package operator

import (
	"testing"
	"time"
)

func TestOnlyATimeWithoutAZoneGetsThatOfTheCommand(t *testing.T) {
	for text, want := range map[string]string{
		"2026-10-14":           "2026-10-13T22:00:00Z",
		"2026-10-14 08:30":     "2026-10-14T06:30:00Z",
		"2026-10-14T08:30:00Z": "2026-10-14T08:30:00Z",
		"-7d":                  "-7d",
		"":                     "",
	} {
		if got := withZone(text, time.FixedZone("", 2*60*60)); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}
