package usage

import (
	"fmt"
	"testing"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/cluster/sharded"
	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/internal/testkit/golden"
)

func TestStoredUsageStaysReadable(t *testing.T) {
	golden.Document(t, "usage", format.Usage, func(data []byte) ([]byte, error) {
		var s storedRow
		if err := format.Usage.Unmarshal(data, &s); err != nil {
			return nil, err
		}
		return format.Usage.Marshal(s)
	})
}

// Two nodes, one of them in two runs, count the same in each hour of January and February.
func TestAReportAddsUpNodesRunsAndHours(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	b, err := broker.New(broker.Options{})
	check(err)
	defer func() { check(b.Shutdown(t.Context())) }()
	values := sharded.New(b, fanout.New(nil, nil))
	day := func(month time.Month,
		d int,
	) time.Time {
		return time.Date(2026, month, d, 0, 0, 0, 0, time.UTC)
	}
	var l *Log
	for _, node := range []string{"1", "1", "2"} {
		l = New(values, func() string { return node })
		for hour := day(1, 28); hour.Before(day(2, 4)); hour = hour.Add(time.Hour) {
			for _, tenant := range []string{"a", "a-b"} {
				l.Add(Tenant{tenant, "old"}, hour, Figures{MessagesIn: 1, PeakConnections: 5})
			}
		}
		check(l.Flush(t.Context(), ""))
		check(l.Flush(t.Context(), ""))
		if len(l.totals) > 0 {
			t.Error("idle totals stay in memory")
		}
	}
	expect := func(q Query, want string) {
		t.Helper()
		rows, err := l.Report(t.Context(), q)
		check(err)
		got := ""
		for _, u := range rows {
			got += fmt.Sprintf("%s %s %d %d; ", u.Tenant, u.Time.Format("01-02T15"), u.MessagesIn,
				u.PeakConnections)
		}
		if got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
	months := Query{Tenant: "a", To: day(12, 1), By: "month"}
	expect(months, "a 01-01T00 288 10; a 02-01T00 216 10; ")
	expect(Query{From: day(2, 2), To: day(2, 3), By: "day"},
		"a-b 02-02T00 72 10; a 02-02T00 72 10; ")
	expect(Query{Prefix: "a-", From: day(2, 1).Add(-time.Minute), To: day(2, 1).Add(time.Minute)},
		"a-b 01-31T23 3 10; a-b 02-01T00 3 10; ")
	l.Add(Tenant{"a", "new"}, day(2, 3), Figures{MessagesIn: 7})
	l.Add(Tenant{"a", ""}, day(2, 3), Figures{PeakConnections: 1}) // either of them
	check(l.Flush(t.Context(), ""))
	expect(Query{Tenant: "a", To: day(12, 1), ID: "new", Created: day(2, 3).Add(time.Minute)},
		"a 02-03T00 7 0; ")
	agedBy := func(age time.Duration) func(int64) time.Duration {
		return func(int64) time.Duration { return age }
	}
	// The first call must delete nothing, because the clock has only leapt.
	check(l.Expire(t.Context(), day(2, 2).Add(2*Retention), agedBy(time.Hour)))
	check(l.Expire(t.Context(), day(2, 2).Add(Retention), agedBy(Retention)))
	expect(months, "a 02-01T00 151 10; ")
}
