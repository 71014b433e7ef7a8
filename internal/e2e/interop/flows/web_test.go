//go:build e2e && unix

package flows

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/testkit/servers"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

const (
	token  = "\ntoken_file = 'DIR/password'"
	bearer = "Bearer " + servers.Password
	result = `\{"id":"[\w-]+","n":\d+,"v":[^}]+\}`
)

// noNumber is the message that tables and stand-ins refuse.
var noNumber = []message{{"v": "x"}}

func isBad(text string) bool { return strings.Contains(text, `"v":"x"`) }

func (f *front) connector(format, path string) string {
	return connector("http", f.url+path) + "\nformat = '" + format + "'"
}

// switched is a trouble with a request that begins it, and one that ends it.
func switched(cause string, do func(string) string, begin, end string) trouble {
	return trouble{cause: cause, set: func(on bool) {
		if on {
			do(begin)
		} else {
			do(end)
		}
	}}
}

// All points are in one series, and the line has no time.
func (w *world) influxDB() *target {
	at := servers.InfluxDB(w.t)
	query := func(q string) string {
		return w.ask(http.MethodPost, at+"/query?db=t&q="+url.QueryEscape(q), "")
	}
	query("CREATE USER mqtt WITH PASSWORD '" + servers.Password + "' WITH ALL PRIVILEGES")
	query("CREATE DATABASE t")
	f, before := w.front(passTo(at)), ""
	return f.complete(target{
		name: "influxdb", connector: f.connector("influxdb", "/write?db=t") + login,
		action:  "body = 't n=${n}i,v=${v}'",
		content: func() string { return before + query("SELECT n FROM t") },
		bad:     []message{{"v": "x"}, {"v": true}}, // it cannot be parsed, or has another type
		faults: []trouble{{cause: "not found", set: func(on bool) {
			if on {
				before = query("SELECT n FROM t")
				query("DROP DATABASE t")
			} else {
				query("CREATE DATABASE t")
			}
		}}},
	})
}

func (w *world) victoriaMetrics() *target {
	at := servers.VictoriaMetrics(w.t)
	f := w.front(passTo(at))
	return f.complete(target{
		name: "victoria", connector: f.connector("influxdb", "/write") + login,
		action: "body = 't n=${n}'", content: func() string {
			w.ask(http.MethodPost, at+"/internal/force_flush", "")
			return w.ask(http.MethodPost, at+"/api/v1/export?match[]=t_n", "")
		},
	})
}

func (w *world) clickHouse() *target {
	at := servers.ClickHouse(w.t)
	query := func(q string) string { return w.ask(http.MethodPost, at, q) }
	query("CREATE TABLE t (id String, n UInt32, v UInt8, text FixedString(1), place String) " +
		"ENGINE = Memory")
	f := w.front(passTo(at))
	return f.complete(target{
		name:      "clickhouse",
		connector: f.connector("clickhouse", "/?query=INSERT+INTO+t+FORMAT+JSONEachRow") + login,
		content:   func() string { return query("SELECT n FROM t") },
		bad:       []message{{"v": "x"}, {"text": "longer than the column"}},
		faults: []trouble{
			switched("exist", query, "RENAME TABLE t TO u", "RENAME TABLE u TO t"),
		},
	})
}

func (w *world) webhook() *target {
	got := new(testenv.Buffer)
	f := w.standIn(bearer, "^/ "+result+"$", func(_ *http.Request, body string) (int, string) {
		switch {
		case isBad(body):
			return http.StatusUnprocessableEntity, ""
		case strings.Contains(body, `"place":"u"`):
			return http.StatusInternalServerError, ""
		}
		_, _ = got.Write([]byte(body))
		return http.StatusNoContent, ""
	})
	return f.complete(target{
		name: "webhook", connector: f.connector("", "") + token, content: got.String,
		bad: noNumber, doubtful: nowhere,
		faults:   append(f.with("403", always(403, "")), f.with("500", always(500, ""))...),
		refusals: f.with("404", always(404, "")),
	})
}

// This stand-in keeps a document that comes again, so that the test sees it.
func (w *world) elasticsearch() *target {
	got := new(testenv.Buffer)
	failed := func(status int, kind string) string {
		return fmt.Sprintf(`{"create":{"status":%d,"error":{"type":%q}}}`, status, kind)
	}
	// bulk answers with item for the documents beyond a share of them.
	bulk := func(share float64, item string) handler {
		return func(_ *http.Request, body string) (int, string) {
			var items []string
			lines := slices.Collect(strings.Lines(body))
			for i := 1; i < len(lines); i += 2 {
				switch {
				case float64(i+1) > share*float64(len(lines)):
					items = append(items, item)
				case isBad(lines[i]):
					items = append(items, failed(400, "document_parsing_exception"))
				default:
					items = append(items, `{"create":{"status":201}}`)
					_, _ = got.Write([]byte(lines[i]))
				}
			}
			all := strings.Join(items, ",")
			return 200, fmt.Sprintf(`{"errors":%t,"items":[%s]}`,
				strings.Contains(all, "error"), all)
		}
	}
	f := w.standIn(bearer, `^/ (\{"create":\{"_id":"[\w-]+"\}\}\n`+result+`\n)+$`, bulk(1, ""))
	return f.complete(target{
		name: "elasticsearch", connector: f.connector("elasticsearch", "") + token,
		content: got.String, bad: noNumber,
		throttles: f.with("rejected", bulk(0.5, failed(429, "es_rejected_execution_exception"))),
		faults:    f.with("closed", bulk(0, failed(400, "index_closed_exception"))),
	})
}

func (w *world) openSearch() *target {
	at := servers.Conda(*conda).OpenSearch(w.t)
	do := func(request string) string {
		part := strings.SplitN(request+" ", " ", 3)
		return w.ask(part[0], at+part[1], strings.TrimSpace(part[2]),
			"Content-Type", "application/json")
	}
	before := ""
	content := func() string {
		do("POST /_refresh")
		return before + do("GET /_search?size=10000&filter_path=hits.hits._source.n")
	}
	const limit = `PUT /_cluster/settings {"persistent": {"cluster.max_shards_per_node": %s}}`
	const block = `PUT /t/_settings {"index.blocks.write": %t}`
	f := w.front(passTo(at))
	return f.complete(target{
		name: "opensearch", connector: f.connector("elasticsearch", "/t/_bulk"), content: content,
		bad: noNumber, faults: []trouble{
			switched("index_closed", do, "POST /t/_close", "POST /t/_open"),
			switched("cluster_block", do, fmt.Sprintf(block, true), fmt.Sprintf(block, false)),
			{cause: "would add", set: func(on bool) {
				if !on {
					do(fmt.Sprintf(limit, "null"))
					return
				}
				before = content()
				do("DELETE /t")
				do(fmt.Sprintf(limit, "1"))
			}},
		},
	})
}

// The HTTP Event Collector keeps the events before a bad one, and does not read those after it.
func (w *world) splunk() *target {
	got := new(testenv.Buffer)
	f := w.standIn("Splunk "+servers.Password,
		`^/ (\{"time":[\d.]+,"source":"[\w/]+","event":`+result+`\}\n?)+$`,
		func(_ *http.Request, body string) (int, string) {
			for i, event := range strings.Split(body, "\n") {
				if isBad(event) {
					return 400, fmt.Sprintf(
						`{"text":"Invalid data format","code":6,"invalid-event-number":%d}`, i)
				}
				_, _ = got.Write([]byte(event))
			}
			return 200, `{"text":"Success","code":0}`
		})
	return f.complete(target{
		name: "splunk", connector: f.connector("splunk", "") + token, content: got.String,
		bad: noNumber, faults: f.with("Incorrect index",
			always(400, `{"text":"Incorrect index","code":7,"invalid-event-number":1}`)),
	})
}

// Loki keeps the good entries of a request, but none that is an hour behind the newest of its
// stream. This stand-in has one stream, and keeps one line for each time.
func (w *world) loki() *target {
	lines, newest := make(map[int64]string), int64(0)
	f := w.standIn(bearer, `^/ \{"streams":\[\{"stream":\{"job":"unio"\},"values":\[\["\d{19}",`,
		func(_ *http.Request, body string) (status int, answer string) {
			var push struct {
				Streams []struct{ Values [][2]string }
			}
			if err := json.Unmarshal([]byte(body), &push); err != nil {
				return http.StatusBadRequest, err.Error()
			}
			status = http.StatusNoContent
			for _, s := range push.Streams {
				for _, entry := range s.Values {
					switch at, _ := strconv.ParseInt(entry[0], 10, 64); {
					case isBad(entry[1]):
						status, answer = http.StatusBadRequest, "max entry size exceeded"
					case at < newest-int64(time.Hour):
						status, answer = http.StatusBadRequest, "entry too far behind"
					default:
						lines[at], newest = entry[1], max(newest, at)
					}
				}
			}
			return status, answer
		})
	return f.complete(target{
		name: "loki", connector: f.connector("loki", "") + token,
		bad: noNumber, inBacklog: noNumber,
		content: func() (all string) {
			f.locked(func() { all = fmt.Sprint(lines) })
			return all
		},
		faults: f.with("blocked", always(260, "ingestion blocked")),
	})
}
