package lang_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/flow/lang"
)

// quarterHours returns a message for each quarter of an hour, from a time in RFC 3339 on.
func quarterHours(t *testing.T, from string, hours int) (all []reading) {
	t.Helper()
	first, err := time.Parse(time.RFC3339, from)
	if err != nil {
		t.Fatal(err)
	}
	for i := range int64(4 * hours) {
		all = append(all, reading{"t", "1", first.Unix() + 900*i})
	}
	return all
}

// Governments change their clocks at short notice, so the rows spell out only offsets of the past.
func TestTimeBucketFollowsTheClocksOfAZone(t *testing.T) {
	newYork, err := time.LoadLocation("America/New_York")
	if err != nil {
		t.Fatal(err)
	}
	monday := time.Date(2040, time.December, 31, 0, 0, 0, 0, newYork)
	for name, c := range map[string]struct {
		arguments string
		hours     int    // The messages begin with the first row, and go on for so long.
		rows      string // Each row has its start and its hours.
	}{
		"a day of 23 hours": {
			"'1d', 'Europe/Berlin'", 24,
			"2020-03-29T00:00:00+01:00,23 | 2020-03-30T00:00:00+02:00,1",
		},
		"a day of 25 hours": {
			"'1d', timestamp, 'Europe/Berlin'", 26,
			"2020-10-25T00:00:00+02:00,25 | 2020-10-26T00:00:00+01:00,1",
		},
		"a repeated hour": {
			"'1h', 'Europe/Berlin'", 2,
			"2020-10-25T02:00:00+02:00,1 | 2020-10-25T02:00:00+01:00,1",
		},
		"repeated half hours": {
			"'30m', 'Europe/Berlin'", 1,
			"2020-10-25T02:30:00+02:00,0.5 | 2020-10-25T02:00:00+01:00,0.5",
		},
		"two hours that last three": {
			"'2h', 'Europe/Berlin'", 4,
			"2020-10-25T02:00:00+02:00,3 | 2020-10-25T04:00:00+01:00,1",
		},
		"a zone of half an hour": {
			"'1h', 'Asia/Kolkata'", 2,
			"2020-10-14T23:00:00+05:30,1 | 2020-10-15T00:00:00+05:30,1",
		},
		"a change by half an hour": {
			"'1d', 'Australia/Lord_Howe'", 25,
			"2020-04-05T00:00:00+11:00,24.5 | 2020-04-06T00:00:00+10:30,0.5",
		},
		"a skipped midnight": {
			"'1d', 'America/Santiago'", 48,
			"2020-09-05T00:00:00-04:00,24 | 2020-09-06T01:00:00-03:00,23 | " +
				"2020-09-07T00:00:00-03:00,1",
		},
		"a repeated midnight": {
			"'1d', 'America/Havana'", 26,
			"2020-11-01T00:00:00-04:00,25 | 2020-11-02T00:00:00-05:00,1",
		},
		"a week begins on Monday": {
			"'1w', 'Europe/Berlin'", 170,
			"2020-10-19T00:00:00+02:00,169 | 2020-10-26T00:00:00+01:00,1",
		},
		"a week across the new year": {
			"'1w', 'America/New_York'", 169,
			monday.Format(time.RFC3339) + ",168 | " +
				monday.AddDate(0, 0, 7).Format(time.RFC3339) + ",1",
		},
		"a week before the origin": {
			"'1w', 'UTC'", 169, "1999-12-20T00:00:00Z,168 | 1999-12-27T00:00:00Z,1",
		},
		"without a zone, a week begins on Thursday": {
			"'1w'", 169, "2020-10-15T00:00:00Z,168 | 2020-10-22T00:00:00Z,1",
		},
	} {
		sql := fmt.Sprintf("SELECT sum(0.25) FROM '#' GROUP BY time_bucket(%s)", c.arguments)
		from, _, _ := strings.Cut(c.rows, ",")
		got := aggregate(t, sql, lang.EMQX, quarterHours(t, from, c.hours))
		got = strings.ReplaceAll(got, `"`, "")
		if got != "time_bucket,sum | "+c.rows {
			t.Errorf("%s:\n got %s\nwant %s", name, got, c.rows)
		}
	}
}

func TestAWrongZoneOfTimeBucketIsExplained(t *testing.T) {
	for arguments, want := range map[string]string{
		"'1d', 'Europe/Bonn'":           `unknown time zone "Europe/Bonn"`,
		"'1d', timestamp, 'Local'":      "unknown time zone",
		"'1d', '+02:00'":                "unknown time zone",
		"'1d', ''":                      "unknown time zone",
		"'1d', timestamp, payload.zone": "a time zone such as 'Europe/Berlin'",
		"'1d', 'UTC', timestamp":        "a time zone such as 'Europe/Berlin'",
	} {
		sql := fmt.Sprintf("SELECT count(*) FROM '#' GROUP BY time_bucket(%s)", arguments)
		_, err := new(lang.Quota).ParseQuery(sql, lang.EMQX)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", arguments, err, want)
		}
	}
}

func TestTheUnitOfATimeFollowsFromItsSize(t *testing.T) {
	const day = `"2026-10-14T00:00:00Z",1`
	for profile, ts := range map[lang.Profile]string{lang.Unio: "payload.ts", lang.AWS: "ts"} {
		for number, want := range map[string]string{
			"1792000000": day, "1792000000.25": day, `"1792000000"`: day, "1792000000000": day,
			"1792000000000000": day, "1792022399999999999": day,
			"86400000": `"1970-01-02T00:00:00Z",1`,
		} {
			all := []reading{{"t", `{"ts": ` + number + `}`, 1}}
			for _, arguments := range []string{ts, ts + ", 'UTC'"} {
				sql := "SELECT count(*) FROM '#' GROUP BY time_bucket('1d', " + arguments + ")"
				if got := aggregate(t, sql, profile, all); got != "time_bucket,count | "+want {
					t.Errorf("%s for %s: got %s, want %s", sql, number, got, want)
				}
			}
		}
	}
}
