package integration_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/admin/api"
	streams "github.com/uniomq/unio/internal/stream/api"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

// withStreams starts a broker with a store in dir, and a flow_file.
func withStreams(t *testing.T, dir, file string) *desk {
	t.Helper()
	return start(t, func(cfg *config.Config) {
		storedIn(dir)(cfg)
		cfg.FlowFile = testenv.WriteFile(t, filepath.Join(dir, "flows.toml"), file)
	})
}

// pages returns the text of all pages of a request for messages.
func (d *desk) pages(path string) string {
	d.t.Helper()
	var text strings.Builder
	for cursor := ""; ; {
		c, r := d.begin("", "GET", "/api/v1"+path+"&cursor="+cursor)
		answer := d.response(r)
		_, err := io.Copy(&text, answer.Body)
		_, _ = answer.Body.Close(), c.Close()
		if err != nil || answer.StatusCode != http.StatusOK {
			d.t.Fatalf("%s: %s %s %v", path, answer.Status, &text, err)
		}
		cursor = answer.Header.Get("Unio-Cursor")
		if cursor == "" {
			return text.String()
		}
	}
}

func (d *desk) lines(path string) (all []streams.Line) {
	d.t.Helper()
	for text := range strings.Lines(d.pages(path)) {
		var l streams.Line
		if err := json.Unmarshal([]byte(text), &l); err != nil {
			d.t.Fatal(err)
		}
		all = append(all, l)
	}
	return all
}

// expectLines expects the payloads or results of a request for messages.
func (d *desk) expectLines(path, want string) {
	d.t.Helper()
	var got []string
	for _, l := range d.lines(path) {
		if l.Content != nil {
			got = append(got, l.Payload)
		} else {
			got = append(got, string(l.Result))
		}
	}
	if strings.Join(got, " ") != want {
		d.t.Errorf("%s: got %s, want %s", path, got, want)
	}
}

func TestAHistoryIsReadInPagesAfterARestart(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	d := withStreams(t, dir, "")
	d.do("PUT", "/streams/h", map[string]any{"filters": []string{"p/#"}, "keep": 100}, nil)
	ann, bob := d.connect("ann"), d.connect("bob")
	for i := range 9 {
		[]*servertest.Client{ann, ann, bob}[i%3].Publish(fmt.Sprint("p/", i%3), fmt.Sprint(i), 1)
	}
	ann.Publish("other", "x", 1)
	d.shutDown()
	d = withStreams(t, dir, "")
	const path = "/streams/h/messages?limit=2&"
	sql := "sql=" + url.QueryEscape(`SELECT int(payload) * 2 AS n FROM "p/1" WHERE n > 2`)
	for query, want := range map[string]string{
		"":                     "0 1 2 3 4 5 6 7 8",
		"order=newest":         "8 7 6 5 4 3 2 1 0",
		"last=5":               "4 5 6 7 8",
		"last=50&filter=p/1":   "1 4 7",
		"client=bob&from=-1h":  "2 5 8",
		"to=-1h":               "",
		"per_topic=2":          "3 4 5 6 7 8",
		"per_topic=1&filter=p": "",
		sql:                    `{"n":8} {"n":14}`,
		sql + "&last=1":        `{"n":14}`,
	} {
		d.expectLines(path+query, want)
	}
	d.expectLines("/streams/h/state?", "8 7 6")
	d.expectLines("/streams/h/state?at=-1h", "")
	d.shows("/streams", `"messages":9,`)
	got := d.export()["streams.toml"]
	if !strings.Contains(got, "[stream.h]\nfilters = [\"p/#\"]") {
		t.Errorf("the export has %s", got)
	}
}

func TestTheLastMessagesWarnOfAGapAmongThem(t *testing.T) {
	t.Parallel()
	dir, copied := t.TempDir(), t.TempDir()
	const file = "[stream.s]\nfilters = ['p']\n"
	d := withStreams(t, dir, file)
	d.connect("ann").Publish("p", "before", 1)
	d.shutDown()
	if err := os.CopyFS(copied, os.DirFS(dir)); err != nil {
		t.Fatal(err)
	}
	d = withStreams(t, copied, file)
	ann := d.connect("ann")
	testenv.Until(t, "the last message is after the gap", func() bool {
		ann.Publish("p", "after", 1)
		return d.cutBefore("/streams/s/messages?last=1") == ""
	})
	if d.cutBefore("/streams/s/messages?last=100") == "" {
		t.Error("the messages on both sides of the gap are called complete")
	}
}

func (d *desk) cutBefore(path string) string {
	d.t.Helper()
	c, r := d.begin("", "GET", "/api/v1"+path)
	answer := d.response(r)
	_, _ = answer.Body.Close(), c.Close()
	return answer.Header.Get("Unio-Cut-Before")
}

func TestTheFilterOfAQueueIsNotCalledUnmatched(t *testing.T) {
	t.Parallel()
	d := withStreams(t, t.TempDir(), "[queue.work]\nfilter = 'jobs'\n")
	d.connect("worker").Subscribe("$queue/work", 1)
	var got api.ClientDetail
	d.do("GET", "/client", nil, &got, "id", "worker")
	if len(got.Filters) != 1 || len(got.Unmatched) > 0 {
		t.Errorf("of %v, these have never matched: %q", got.Filters, got.Unmatched)
	}
}

func TestPayloadsOfAStreamStayTextInCSV(t *testing.T) {
	t.Parallel()
	d := withStreams(t, t.TempDir(), "[stream.s]\nfilters = ['#']")
	c := d.connect("@ann")
	for _, payload := range []string{"-1.5", "=1+1", " +cmd", "a,\"b\"\nc", "\xff"} {
		c.Publish("-t", payload, 1)
	}
	text := d.pages("/streams/s/messages?format=csv&limit=2")
	for _, want := range []string{
		",'-t,-1.5,text,1,false,'@ann,,0:1:", ",'=1+1,", ",' +cmd,",
		",\"a,\"\"b\"\"\nc\",", ",/w==,base64,",
	} {
		if !strings.Contains(text, want) || strings.Count(text, "time,topic,payload") != 1 {
			t.Errorf("%q is not in\n%s", want, text)
		}
	}
}

func TestWrongRequestsAboutStreamsAreExplained(t *testing.T) {
	t.Parallel()
	d := withStreams(t, t.TempDir(), "[stream.s]\nfilters = ['#']")
	for body, want := range map[string]string{
		`{"filters": []}`:                          "filters: expected 1 to 32",
		`{"filters": ["a/#/b"]}`:                   "is not a topic filter",
		`{"filters": ["$share/g/a"]}`:              "without $share/",
		`{"filters": ["a"], "max_age": "7"}`:       "max_age: expected",
		`{"filters": ["a"], "max_bytes": "1000"}`:  "at least",
		`{"filters": ["a"], "keep": 10001}`:        "keep: expected 1 to 10000",
		`{"filters": ["a"], "max_topics": 5}`:      "only to a stream with keep",
		`{"filters": ["a"], "partitions": 17}`:     "partitions: expected 1 to 16",
		`{"filters": ["a"], "store_full": "wait"}`: "refuse or drop",
	} {
		d.fails("PUT", "/streams/new", body, want)
	}
	d.fails("PUT", "/streams/a+b", `{"filters": ["a"]}`, "expected a name")
	d.fails("PUT", "/streams/s", `{"filters": ["a"]}`, "flow_file has this name")
	d.refused(d.operator, "DELETE", "/streams/s", "in_file")
	d.refused(d.operator, "GET", "/streams/none/messages", "unknown_name")
	for query, want := range map[string]string{
		"from=yesterday": "expected a time", "from=-1h&to=-2h": "after from",
		"filter=a%23": "expected a topic filter", "cursor=abc": "Unio-Cursor",
		"per_topic=1": "has no keep", "sql=SELECT": "query.sql",
	} {
		status, body := d.read("", "GET", "/api/v1/streams/s/messages?"+query)
		if status != http.StatusUnprocessableEntity || !strings.Contains(body, want) {
			t.Errorf("%s: %d %s; want %s", query, status, body, want)
		}
	}
	inMemory := start(t, nil)
	inMemory.shows("/streams", "persistence true")
	inMemory.fails("PUT", "/streams/s", `{"filters": ["a"]}`, "persistence true")
}

func TestAStreamOfATenantHasOnlyItsOwnMessages(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	rules := testenv.WriteFile(t, filepath.Join(dir, "rules"),
		"limit per=tenant streams=2 stream_bytes=10M\nallow connect\nallow read,write topic=#\n")
	d := flowTenants(t, "[stream.s]\nfilters = ['#']", "persistence true",
		"persistence_location "+dir, "rules_file "+rules)
	const small = `{"filters": ["#"], "max_bytes": "4M"}`
	d.asks("PUT", "/streams/s", `{"filters": ["#"]}`, http.StatusConflict, "stream_bytes allows 10")
	d.asks("PUT", "/streams/s", `{"filters": ["#"], "store_full": "refuse"}`,
		http.StatusUnprocessableEntity, "expected drop")
	d.asks("PUT", "/streams/s", `{"filters": ["#"], "max_bytes": "4M", "partitions": 3}`,
		http.StatusConflict, "may have 2 streams")
	d.asks("PUT", "/streams/s", small, http.StatusNoContent)
	d.do("PUT", "/streams/s", json.RawMessage(small), nil, "tenant", "zebra")
	d.enter("1", "ann@zebra").Publish("t", "zebra", 1)
	d.enter("1", "ann@acme").Publish("t", "own", 1)
	d.outsider("o").Publish("t", "broker", 1)

	d.asks("GET", "/streams", "", http.StatusOK, `"messages":1,`)
	d.asks("GET", "/streams/s/messages?filter=t", "", http.StatusOK,
		`"topic":"t"`, `"payload":"own"`)
	d.asks("GET", "/streams/zebra+s/messages", "", http.StatusNotFound)
	d.asks("DELETE", "/streams/zebra+s", "", http.StatusNotFound)
	d.expectLines("/streams/s/messages?", "broker")
	d.expectLines("/streams/s/messages?tenant=zebra", "zebra")

	d.do("DELETE", "/tenants/zebra", nil, nil)
	testenv.Eventually(t, func() error {
		again := map[string]any{"name": "zebra"}
		return d.operator.Do(t.Context(), "POST", "/tenants", nil, again, nil)
	})
	d.refused(d.operator, "GET", "/streams/s", "unknown_name", "tenant", "zebra")
	d.do("PUT", "/streams/s", json.RawMessage(small), nil, "tenant", "zebra")
	d.expectLines("/streams/s/messages?tenant=zebra", "")
}
