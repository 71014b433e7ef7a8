package http

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/flow/lang"
	"github.com/uniomq/unio/internal/flow/lang/escape"
	"github.com/uniomq/unio/internal/lib/lazyregexp"
)

const jsonType = "application/json"

// format says how results make a request for a kind of server.
type format struct {
	kind                   string // the media type of the request; "": that of a webhook
	before, between, after string // around and between the results
	most                   int    // results in a request, unless the action says another number
	lines                  bool   // a result is no JSON, so the action needs a body
	labels                 bool   // a result may have labels
	scheme                 string // of the token in the header Authorization; "": Bearer
	// syntax is that of the body; nil: the media type or the template tells it
	syntax *escape.Syntax
	// adapt returns the format for one server; nil: it is the same for all
	adapt func(format, *url.URL) *format
	// header says that the server takes the first line of a request for the names of the columns
	header bool
	// span is how far the times in a request may be apart; 0: the server needs no order of time
	span time.Duration
	// wrap makes of a result what the server wants
	wrap func(m *lang.Message, labels http.Header, result []byte) ([]byte, error)
	// read returns the error in an answer about n results; nil: the status tells it. Fewer than n
	// sink.Results mean that the server has not looked at the others.
	read func(a answer, n int) error
}

// array is the format of a webhook that takes several results.
var array = &format{kind: jsonType, before: "[", between: ",", after: "]"}

var formats = map[string]*format{
	"": {most: 1},
	"influxdb": {
		kind: "text/plain; charset=utf-8", between: "\n", most: 1000, lines: true,
		syntax: escape.Line, read: readInfluxDB,
	},
	"clickhouse": {
		kind: jsonType, between: "\n", most: 1000, adapt: clickHouseRows, read: readClickHouse,
	},
	"elasticsearch": {
		kind: "application/x-ndjson", most: 500, wrap: wrapElasticsearch, read: readElasticsearch,
	},
	"loki": {
		kind: jsonType, before: `{"streams":[`, between: ",", after: "]}", most: 500, labels: true,
		wrap: wrapLoki, read: readLoki,
		// A stream takes nothing that is an hour behind its newest entry, even if it has it. So a
		// longer request could not be sent again.
		span: 10 * time.Minute,
	},
	"splunk": {
		kind: jsonType, between: "\n", most: 500, scheme: "Splunk ", wrap: wrapSplunk,
		read: readSplunk,
	},
}

var rowFormat = lazyregexp.New(`(?s)^.*\b(?:format\s+(\w+)|(values)\s*$)`)

// rowsOf returns the format of the rows that the INSERT of a URL expects, in lower case.
func rowsOf(u *url.URL) string {
	m := rowFormat.FindStringSubmatch(strings.ToLower(u.Query().Get("query")))
	if m == nil {
		return ""
	}
	return strings.Replace(m[1]+m[2], "tabseparated", "tsv", 1)
}

// clickHouseRows adapts the format to the rows of a URL.
func clickHouseRows(f format, u *url.URL) *format {
	name := rowsOf(u)
	f.syntax, f.header = syntaxOfRows(name), strings.Contains(name, "withnames")
	switch {
	case name == "tskv", strings.HasPrefix(name, "tsv"), strings.HasPrefix(name, "csv"):
		f.after = "\n"
	case name == "values": // the server would ignore the rows after a semicolon
		f.wrap = func(_ *lang.Message, _ http.Header, row []byte) ([]byte, error) {
			return bytes.TrimRight(row, "; \t\r\n"), nil
		}
	}
	return &f
}

func syntaxOfRows(name string) *escape.Syntax {
	switch {
	case strings.HasPrefix(name, "json"), name == "ndjson":
		return escape.JSON
	case strings.HasPrefix(name, "csv"):
		return escape.CSV
	case strings.HasPrefix(name, "tsvraw"), name == "raw":
		return escape.RawTSV
	case strings.HasPrefix(name, "tsv"):
		return escape.TSV
	case name == "tskv":
		return escape.TSKV
	case name == "values":
		return escape.Code
	case name == "lineasstring":
		return escape.Lines
	}
	return escape.Unknown
}

// wrapElasticsearch gives the document the id of the message. So a document that is sent twice is
// there once.
func wrapElasticsearch(m *lang.Message, _ http.Header, result []byte) ([]byte, error) {
	var line bytes.Buffer
	if json.Compact(&line, result) != nil {
		return nil, errNoJSON
	}
	id, err := json.Marshal(m.ID)
	if err != nil {
		return nil, err
	}
	return fmt.Appendf(nil, "{\"create\":{\"_id\":%s}}\n%s\n", id, &line), nil
}

var errNoJSON = fmt.Errorf("the result is no JSON, which the server needs")

func wrapLoki(m *lang.Message, labels http.Header, result []byte) ([]byte, error) {
	type stream struct {
		Stream map[string]string `json:"stream"`
		Values [][2]string       `json:"values"`
	}
	s := stream{Stream: map[string]string{"job": "unio"}}
	for name, v := range labels {
		s.Stream[name] = v[0]
	}
	// This is the time of arrival, because Loki rejects an entry that is much older than the
	// newest.
	at := instant(m.Timestamp, m.ID)
	s.Values = [][2]string{{strconv.FormatInt(at.UnixNano(), 10), string(result)}}
	return json.Marshal(s)
}

func wrapSplunk(m *lang.Message, _ http.Header, result []byte) ([]byte, error) {
	event := struct {
		Time   float64         `json:"time,omitempty"`
		Source string          `json:"source"`
		Event  json.RawMessage `json:"event"`
	}{Source: m.Topic, Event: result}
	if !m.Timestamp.IsZero() {
		event.Time = float64(m.Timestamp.UnixMilli()) / 1000
	}
	if !json.Valid(result) {
		text, err := json.Marshal(string(result))
		if err != nil {
			return nil, err
		}
		event.Event = text
	}
	return json.Marshal(event)
}
