package integration_test

import (
	"fmt"
	"net/http"
	"net/url"
	"path/filepath"
	"strings"
	"testing"

	streams "github.com/uniomq/unio/internal/stream/api"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

// withReadings starts a broker whose history has some messages of a home.
func withReadings(t *testing.T) *desk {
	t.Helper()
	d := withStreams(t, t.TempDir(), "[stream.s]\nfilters = ['home/#']\nkeep = 100")
	c := d.connect("sensor")
	for _, m := range [][2]string{
		{"home/a", `{"t": 20, "h": 40}`},
		{"home/a", `{"t": 23}`},
		{"home/b", `{"t": "21"}`},
		{"home/b", `{"t": "warm"}`},
		{"home/door", "ON"},
	} {
		c.Publish(m[0], m[1], 1)
	}
	return d
}

func TestAQueryOfAStreamAggregatesAndSaysWhatItLeavesOut(t *testing.T) {
	t.Parallel()
	d := withReadings(t)
	path := "/streams/s/messages?limit=1&sql=" +
		url.QueryEscape("SELECT count(*), avg(payload.t) AS `=t` FROM 'home/+' GROUP BY topic")
	d.expectLines(path, `{"topic":"home/a","count":2,"=t":21.5} `+
		`{"topic":"home/b","count":2,"=t":21} {"topic":"home/door","count":1,"=t":null}`)
	d.expectLines(path+"&filter=home/a&per_topic=1", `{"topic":"home/a","count":1,"=t":23}`)
	d.expectLines(path+"&to=-1h", "")
	const table = "topic,count,'=t\nhome/a,2,21.5\nhome/b,2,21\nhome/door,1,\n"
	if got := d.pages(path + "&format=csv&order=newest"); got != table {
		t.Errorf("got\n%s", got)
	}
	c, r := d.begin("", "GET", "/api/v1"+path)
	defer c.Close()
	answer := d.response(r)
	defer answer.Body.Close()
	h := answer.Header
	if h.Get("Unio-Skipped") != "1" || h.Get("Unio-Failed") != "1" ||
		!strings.HasPrefix(h.Get("Unio-Failure"), "home%2Fdoor:") {
		t.Errorf("got the headers %v", h)
	}
	for query, want := range map[string]string{"&last=1": "query.last", "&cursor=x": "works once"} {
		status, body := d.read("", "GET", "/api/v1"+path+query)
		if status != http.StatusUnprocessableEntity || !strings.Contains(body, want) {
			t.Errorf("%s: %d %s; want %s", query, status, body, want)
		}
	}
	d.fails("POST", "/flow-sql/try", `{"sql": "SELECT count(*) FROM 'home/a'", "range": {}}`,
		"only in a query of a stream")
}

func TestBucketsComeFromTheStreamThatHasTheTopics(t *testing.T) {
	t.Parallel()
	d := withReadings(t)
	const allTime = "2000-01-01T00:00:00Z"
	var got streams.TopicBuckets
	query := url.Values{
		"filter": {"home/+"}, "field": {"t", "h", "."}, "from": {allTime}, "buckets": {"1"},
	}
	if err := d.operator.Do(t.Context(), "GET", "/buckets", query, nil, &got); err != nil {
		t.Fatal(err)
	}
	text := got.Stream
	for _, s := range got.Series {
		text += fmt.Sprintf(", %s %s %v %v %v %v", s.Topic, s.Field, s.Count, s.Min, s.Max, s.Avg)
	}
	const want = "s, home/a t [2] [20] [23] [21.5], home/a h [1] [40] [40] [40], " +
		"home/b t [1] [21] [21] [21], home/door . [1] [1] [1] [1]"
	if text != want || got.Partial || got.CutBefore != 0 {
		t.Fatalf("got %s in %+v", text, got)
	}
	if sum := got.Series[0].Sum; len(sum) != 1 || sum[0] != 43 {
		t.Errorf("got the sums %v, want 43", sum)
	}
	for query, want := range map[string]string{
		"filter=other":                             "no_stream",
		"filter=a&stream=none":                     "unknown_name",
		"filter=a%23":                              "expected a topic",
		"filter=a&buckets=1001":                    "query.buckets",
		"filter=a&from=2999-01-01T00:00:00Z":       "in the past",
		"filter=a" + strings.Repeat("&field=x", 9): "query.field",
	} {
		status, body := d.read("", "GET", "/api/v1/buckets?"+query)
		if status/100 != 4 || !strings.Contains(body, want) {
			t.Errorf("%s: %d %s; want %s", query, status, body, want)
		}
	}
}

func TestATenantAggregatesOnlyItsOwnMessages(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	rules := testenv.WriteFile(t, filepath.Join(dir, "rules"),
		"limit per=tenant streams=2 stream_bytes=10M\nallow connect\nallow read,write topic=#\n")
	d := flowTenants(t, "[stream.s]\nfilters = ['#']", "persistence true",
		"persistence_location "+dir, "rules_file "+rules)
	d.asks("GET", "/buckets?filter=n", "", http.StatusNotFound, "no_stream")
	d.asks("PUT", "/streams/s", `{"filters": ["#"], "max_bytes": "4M"}`, http.StatusNoContent)
	d.enter("1", "ann@acme").Publish("n", "1", 1)
	d.enter("1", "ann@zebra").Publish("n", "2", 1)
	d.outsider("o").Publish("n", "3", 1)
	d.asks("GET", "/buckets?filter=%23", "", http.StatusOK,
		`"series":[{"topic":"n"`, `"count":[1],"min":[1],"max":[1],"avg":[1],"sum":[1]}]`)
	d.asks("GET", "/buckets?filter=n&tenant=zebra", "", http.StatusNotFound, "unknown_tenant")
	sql := url.QueryEscape("SELECT max(payload) FROM '#' GROUP BY topic")
	d.asks("GET", "/streams/s/messages?sql="+sql, "", http.StatusOK,
		`{"result":{"topic":"n","max":1}}`)
}
