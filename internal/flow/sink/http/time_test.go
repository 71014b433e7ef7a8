package http

import (
	"strconv"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/flow/lang"
	"github.com/uniomq/unio/internal/lib/firstreceived"
)

func TestResultsWithinAMillisecondHaveDistinctTimes(t *testing.T) {
	at := time.UnixMilli(1_700_000_000_123)
	for _, c := range []struct{ messages, results int }{{20_000, 1}, {300, 100}, {20, 10_000}} {
		seen := make(map[int64]bool)
		for n := range c.messages {
			for i := range c.results {
				m := lang.Message{ID: "Qx-" + strconv.FormatInt(int64(n), 36), Timestamp: at}
				if i > 0 {
					m.ID += "." + strconv.Itoa(i)
				}
				got := pointTime(&m, false)
				again := pointTime(&m, false)
				if seen[got.UnixNano()] || got.UnixMilli() != at.UnixMilli() || got != again {
					t.Fatalf("%s has %v", m.ID, got)
				}
				seen[got.UnixNano()] = true
			}
		}
	}
}

func TestAPointHasTheTimeAtWhichTheFirstBrokerReceivedIt(t *testing.T) {
	const friday, monday = 1_700_000_000_123, 1_700_200_000_456
	m := lang.Message{
		ID: "Qx-1", Timestamp: time.UnixMilli(monday), Properties: firstreceived.With(nil, friday),
	}
	for coarse, want := range map[bool]int64{false: friday, true: monday} {
		if got := pointTime(&m, coarse).UnixMilli(); got != want {
			t.Errorf("coarse %t: got %d, want %d", coarse, got, want)
		}
	}
}

func TestAPointWithoutATimeGetsOne(t *testing.T) {
	for _, c := range []struct {
		lines, precision string
		coarse           bool
		want             string
	}{
		{"m v=1", "", false, "m v=1 5001000007"},
		{"m v=1", "ms", false, "m v=1 5001"},
		{"m v=1", "other", false, "m v=1"},
		{"m v=1 3", "", true, "m v=1 3"},
		{"m v=1 5001000000", "", false, "m v=1 5001000000"},
		{"m v=1 5001000000", "", true, "m v=1 5001000007"},
		{" m  v=1 \r\n\n# a b\nm v=2 3\n", "s", false, " m  v=1 5\n\n# a b\nm v=2 3\n"},
		{`m\ n,t="a\ b v="x \" 1",w\ =2`, "s", false, `m\ n,t="a\ b v="x \" 1",w\ =2 5`},
		{"m v=\"a\nb c=1\"\nm v=\"\\\\\"", "s", false, "m v=\"a\nb c=1\" 5\nm v=\"\\\\\" 5"},
		{"m v=\"\xff\"", "s", false, "m v=\"\xff\" 5"},
		{"m a\r=1,b=2\r\nm v=2", "s", false, "m a\r=1,b=2 5\nm v=2 5"},
		{"none", "", false, "none"},
	} {
		got := stamp([]byte(c.lines), time.Unix(5, 1_000_007), c.precision, c.coarse)
		if string(got) != c.want {
			t.Errorf("%q: got %q, want %q", c.lines, got, c.want)
		}
	}
}
