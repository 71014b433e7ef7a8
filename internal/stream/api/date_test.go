package api

import (
	"testing"
	"time"
	_ "time/tzdata" // The host may have no time zones.
)

func TestADateIsTheBeginningOfItsDayInAZone(t *testing.T) {
	for _, c := range [][3]string{
		{"2020-10-14", "Europe/Berlin", "2020-10-14T00:00:00+02:00"},
		{"2020-12-14 08:30", "Europe/Berlin", "2020-12-14T08:30:00+01:00"},
		{"2020-10-14T08:30:15.5", "Asia/Kolkata", "2020-10-14T08:30:15.5+05:30"},
		{"2020-09-06", "America/Santiago", "2020-09-06T01:00:00-03:00"},
		{"2020-03-29", "Asia/Beirut", "2020-03-29T01:00:00+03:00"},
		{"2020-11-01", "America/Havana", "2020-11-01T00:00:00-04:00"},
		{"2026-10-14T08:30:00Z", "UTC", ""},
		{"2026-10-14T08:30:00 02:00", "UTC", ""},
		{"2026-02-30", "UTC", ""},
		{"-7d", "UTC", ""},
	} {
		zone, err := time.LoadLocation(c[1])
		if err != nil {
			t.Fatal(err)
		}
		got := ""
		if at, ok := ParseDate(c[0], zone); ok {
			got = at.Format(time.RFC3339Nano)
		}
		if got != c[2] {
			t.Errorf("%s in %s: got %q, want %q", c[0], c[1], got, c[2])
		}
	}
}

func TestTheDatesOfARequestAreInUTC(t *testing.T) {
	first, last, err := Range("query", "1970-01-01", "1970-01-02T00:01")
	if first != 1 || last != 86_460_000 || err != nil {
		t.Errorf("got %d, %d, %v", first, last, err)
	}
}
