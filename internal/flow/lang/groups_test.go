package lang_test

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/flow/lang"
)

// reading is a message with its time in seconds since 1970.
type reading struct {
	topic, payload string
	at             int64
}

// aggregate returns the names of the columns and the rows of a query, with | between them, and then
// what was left out.
func aggregate(t *testing.T, sql string, profile lang.Profile, all []reading) string {
	t.Helper()
	s, err := new(lang.Quota).ParseQuery(sql, profile)
	if err != nil {
		t.Fatalf("%s: %v", sql, err)
	}
	groups, failed := s.NewGroups(), 0
	for _, r := range all {
		m := &lang.Message{
			Topic: r.topic, Payload: []byte(r.payload), Timestamp: time.Unix(r.at, 0),
		}
		_ = groups.Evaluate(m) // A repeated evaluation must not count.
		m.Reset()
		if groups.Evaluate(m) != nil || groups.Commit() != nil {
			failed++
		}
	}
	lines := []string{strings.Join(groups.Columns(), ",")}
	for _, group := range groups.Sorted(false) {
		row, err := groups.Row(new(lang.Message), group)
		if err != nil {
			t.Fatalf("%s: %v", sql, err)
		}
		lines = append(lines, strings.Join(row, ","))
	}
	if failed > 0 || groups.Skipped() > 0 {
		lines = append(lines, fmt.Sprintf("%d failed, %d skipped", failed, groups.Skipped()))
	}
	return strings.Join(lines, " | ")
}

func TestAQueryAggregatesAsInSQL(t *testing.T) {
	all := []reading{
		{"r/b", `{"t": 20, "n": 10, "l": [1, 2]}`, 10},
		{"r/a", `{"t": 21.5, "n": 9, "l": [6]}`, 20},
		{"r/b", `{"t": 23, "n": 10.0}`, 3600},
	}
	const hours = `"1970-01-01T00:00:00Z",2 | "1970-01-01T01:00:00Z",1`
	for _, c := range [][3]string{
		{
			"COUNT(*), min(payload.t), max(payload.t), avg(payload.t)", "",
			"count,min,max,avg | 3,20,23,21.5",
		},
		{"SUM(payload.t)", "GROUP BY topic", `topic,sum | "r/a",21.5 | "r/b",43`},
		{"sum(payload.none)", "", "sum | null"},
		{"sum(topic)", "", "sum | null | 0 failed, 3 skipped"},
		{"sum(1e308)", "", "sum | null"},
		{"topic, count(*) AS n", "GROUP BY topic", `topic,n | "r/a",1 | "r/b",2`},
		{"count(*)", "group by topic", `topic,count | "r/a",1 | "r/b",2`},
		{"topic", "GROUP BY 1", `topic | "r/a" | "r/b"`},
		{
			"upper(topic) AS u, count(*)", "GROUP BY topic",
			`topic,u,count | "r/a","R/A",1 | "r/b","R/B",2`,
		},
		{"topic(2) AS room, count(*)", "WHERE room = 'b' GROUP BY room", `room,count | "b",2`},
		{"count(*)", "GROUP BY time_bucket('1h')", "time_bucket,count | " + hours},
		{
			"time_bucket('1h', timestamp) AS h, count(*)", "GROUP BY TIME_BUCKET( '1h',timestamp )",
			"h,count | " + hours,
		},
		{
			"timestamp div 3600000 AS timestamp, count(*)", "GROUP BY 1",
			"timestamp,count | 0,2 | 1,1",
		},
		{"count(*)", "GROUP BY payload.n", "payload.n,count | 9,1 | 10,2"},
		{"count(*)", "GROUP BY payload.none", "payload.none,count | null,3"},
		{"max(payload.t) AS hi, hi - min(payload.t) AS span", "", "hi,span | 23,3"},
		{"round(avg(payload.n)) AS n", "", "n | 10"},
		{"count(*), round(avg(payload.t)) AS t", "WHERE payload.t > 99", "count,t | 0,null"},
		{"avg(payload.none) AS a, round(a) AS r, r + 1 AS s", "", "a,r,s | null,null,null"},
		{"count(*)", "GROUP BY topic(1), TOPIC(1)", `topic,count | "r",3`},
		{
			"topic(2) AS room, count(*)", "GROUP BY topic(1), room",
			`topic,room,count | "r","a",1 | "r","b",2`,
		},
		{"count(*)", "WHERE payload.t > 99 GROUP BY topic", "topic,count"},
		{"VALUE count(payload.l)", "", " | 2"},
	} {
		sql := "SELECT " + c[0] + " FROM '#' " + c[1]
		if got := aggregate(t, sql, lang.EMQX, all); got != c[2] {
			t.Errorf("%s:\n got %s\nwant %s", sql, got, c[2])
		}
	}
	const each = "FOREACH payload.l AS x DO count(*), avg(x) FROM '#'"
	if got := aggregate(t, each, lang.EMQX, all); got != "count,avg | 3,3" {
		t.Errorf("FOREACH: got %s", got)
	}
	const aws = "SELECT topic(2) AS room, max(t) FROM '#' GROUP BY room"
	if got := aggregate(t, aws, lang.AWS, all); got != `room,max | "a",21.5 | "b",23` {
		t.Errorf("aws: got %s", got)
	}
}

func TestAggregatesLeaveOutWhatIsNoNumber(t *testing.T) {
	for _, c := range [][3]string{
		{"payload", "23.5", "1,1,23.5"},
		{"payload", " -4\n", "1,1,-4"},
		{"payload", "nan", "1,1,null"},
		{"payload", "ON", "1,1,null | 0 failed, 1 skipped"},
		{"payload", `"23.5"`, "1,1,23.5"},
		{"payload.t", `{"t": "23.5"}`, "1,1,23.5"},
		{"payload.t", `{"t": "007"}`, "1,1,null | 0 failed, 1 skipped"},
		{"float(payload.t)", `{"t": "23.5"}`, "1,1,23.5"},
		{"payload.t", `{"t": true}`, "1,1,null | 0 failed, 1 skipped"},
		{"payload.t", `{"t": 1e999}`, "1,1,null | 0 failed, 1 skipped"},
		{"payload.t", `{"t": null}`, "1,0,null"},
		{"payload.t", `{"t": nan}`, "1,0,null"},
		{"payload.t", `{}`, "1,0,null"},
		{"payload.t", "ON", "1,0,null | 1 failed, 0 skipped"},
		{"CASE payload WHEN 'ON' THEN 1 ELSE 0 END", "ON", "1,1,1"},
	} {
		sql := fmt.Sprintf("SELECT count(*) AS n, count(%s), avg(%[1]s) FROM '#'", c[0])
		got := aggregate(t, sql, lang.EMQX, []reading{{"t", c[1], 1}})
		if got != "n,count,avg | "+c[2] {
			t.Errorf("%s of %s: got %s, want %s", c[0], c[1], got, c[2])
		}
	}
	got := aggregate(t, "SELECT avg(*) FROM '#'", lang.AWS, []reading{{"t", "2", 1}})
	if got != "avg | 2" {
		t.Errorf("the bare payload in the profile aws: got %s", got)
	}
}

func TestWrongAggregatesAreExplained(t *testing.T) {
	for sql, want := range map[string]string{
		"SELECT topic, count(*) FROM '#'":                 "topic differs from message to message",
		"SELECT topic(1), count(*) FROM '#'":              "the result of topic differs",
		"SELECT *, count(*) FROM '#'":                     "* differs",
		"SELECT time_bucket('1h'), count(*) FROM '#'":     "the result of time_bucket differs",
		"SELECT avg(payload.a), avg(payload.b) FROM '#'":  "two results are called avg",
		"SELECT avg(*) FROM '#'":                          "expected avg(payload)",
		"SELECT count() FROM '#'":                         "expected one argument",
		"SELECT max(avg(qos)) FROM '#'":                   "only among the results",
		"SELECT count(*) FROM '#' WHERE count(*) > 1":     "only among the results",
		"SELECT count(*) FROM '#' GROUP BY 1":             "only among the results",
		"SELECT count(*) FROM '#' GROUP BY 2":             "the number of a result",
		"SELECT count(*) FROM '#' GROUP topic":            "expected by",
		"SELECT count(*) FROM '#' GROUP BY topic LIMIT 1": "there is no HAVING",

		"SELECT count(*) FROM '#' GROUP BY time_bucket('1 hour')": "expected time_bucket('1h')",
	} {
		_, err := new(lang.Quota).ParseQuery(sql, lang.EMQX)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", sql, err, want)
		}
	}
	for _, sql := range []string{"SELECT avg(qos) FROM '#'", "SELECT qos FROM '#' GROUP BY qos"} {
		_, err := lang.Parse(sql, lang.EMQX)
		if err == nil || !strings.Contains(err.Error(), "a flow aggregates with the key window") {
			t.Errorf("%s in a flow: got %v", sql, err)
		}
	}
}

func TestTwoKeysOfOneNameAreRefused(t *testing.T) {
	for sql, profile := range map[string]lang.Profile{
		"SELECT avg(payload.t) FROM 'plant/+/+' GROUP BY topic(2), topic(3)": lang.EMQX,
		"SELECT avg(t) FROM '#' GROUP BY a.id, b.id":                         lang.AWS,
	} {
		_, err := new(lang.Quota).ParseQuery(sql, profile)
		if err == nil || !strings.Contains(err.Error(), "with AS and another name") {
			t.Errorf("%s: got %v", sql, err)
		}
	}
}

func TestAnAggregateWithoutAValueHidesNoFailureOfAnotherColumn(t *testing.T) {
	const sql = "SELECT round(avg(payload.t)) AS t, 1 div count(*) AS share FROM '#'"
	s, err := new(lang.Quota).ParseQuery(sql, lang.EMQX)
	if err != nil {
		t.Fatal(err)
	}
	groups := s.NewGroups()
	row, err := groups.Row(new(lang.Message), groups.Sorted(false)[0])
	if err == nil || !strings.Contains(err.Error(), "zero") {
		t.Errorf("got %v, %v", row, err)
	}
}

func TestGroupByNeedsNoFromInTheProfileAWS(t *testing.T) {
	all := []reading{{"t", `{"x": 7, "value": 8}`, 1}}
	for sql, want := range map[string]string{
		"SELECT count(*) AS n GROUP BY x":  "x,n | 7,1",
		"SELECT count(*) GROUP BY x":       "x,count | 7,1",
		"SELECT count(*) group GROUP BY x": "x,group | 7,1",
		"SELECT value GROUP BY value":      "value | 8",
	} {
		if got := aggregate(t, sql, lang.AWS, all); got != want {
			t.Errorf("%s: got %s, want %s", sql, got, want)
		}
	}
}

func TestTheWordsOfAggregatesRemainNames(t *testing.T) {
	for _, sql := range []string{
		"SELECT count, min AS group, avg by FROM 'group' WHERE group > max",
		"SELECT x group", "SELECT x group, y by", "SELECT x group WHERE by", "SELECT group by",
		"SELECT x AS group", "SELECT VALUE group",
	} {
		s, err := new(lang.Quota).ParseQuery(sql, lang.AWS)
		if err != nil || s.NewGroups() != nil {
			t.Errorf("%s: got %v, or groups", sql, err)
		}
	}
}

func TestAggregatesEqualANaiveComputation(t *testing.T) {
	type key struct {
		topic string
		start int64
	}
	for seed := range uint64(30) {
		random := rand.New(rand.NewPCG(seed, 0))
		period := 1 + random.Int64N(900)
		var all []reading
		counts, numbers := map[key]int{}, map[key][]float64{}
		for range random.IntN(400) {
			r := reading{fmt.Sprint("t/", random.IntN(4)), `{"v": null}`, 1 + random.Int64N(3600)}
			k := key{r.topic, r.at / period * period}
			counts[k]++
			if random.IntN(4) > 0 {
				v := float64(random.IntN(2000)-1000) / 8 // Sums of eighths are exact.
				r.payload, numbers[k] = fmt.Sprintf(`{"v": %v}`, v), append(numbers[k], v)
			}
			all = append(all, r)
		}
		want := "topic,time_bucket,n,count,min,max,avg"
		for _, k := range slices.SortedFunc(maps.Keys(counts), func(a, b key) int {
			return cmp.Or(cmp.Compare(a.topic, b.topic), cmp.Compare(a.start, b.start))
		}) {
			start := time.Unix(k.start, 0).UTC().Format(time.RFC3339)
			want += fmt.Sprintf(" | %q,%q,%d,%s", k.topic, start, counts[k], naiveRow(numbers[k]))
		}
		sql := fmt.Sprintf("SELECT count(*) AS n, count(payload.v), min(payload.v), "+
			"max(payload.v), avg(payload.v) FROM '#' GROUP BY topic, time_bucket('%ds')", period)
		if got := aggregate(t, sql, lang.EMQX, all); got != want {
			t.Fatalf("seed %d:\n got %s\nwant %s", seed, got, want)
		}
	}
}

func naiveRow(numbers []float64) string {
	if len(numbers) == 0 {
		return "0,null,null,null"
	}
	sum := 0.0
	for _, v := range numbers {
		sum += v
	}
	return fmt.Sprintf("%d,%v,%v,%v", len(numbers), slices.Min(numbers), slices.Max(numbers),
		sum/float64(len(numbers)))
}
