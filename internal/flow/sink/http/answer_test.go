package http

import (
	"errors"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/flow/sink"
)

// fate names who is at fault, for each record if the error tells that.
func fate(err error) string {
	if each, ok := errors.AsType[sink.Results](err); ok {
		var all []string
		for _, err := range each {
			all = append(all, fate(err))
		}
		return strings.Join(all, " ")
	}
	switch {
	case err == nil:
		return "taken"
	case sink.IsPermanent(err):
		return "record"
	case sink.IsDoubtful(err):
		return "doubt"
	}
	return "target"
}

func TestAnAnswerSaysWhoIsAtFault(t *testing.T) {
	second := func(status, kind, reason string) string {
		return `{"errors":true,"items":[{"create":{"status":409}},{"create":{"status":` + status +
			`,"error":{"type":"` + kind + `_exception","reason":"` + reason + `"}}}]}`
	}
	const shards = "Validation Failed: 1: this action would add [2] total shards"
	const search = "elasticsearch"
	for _, c := range []struct {
		format       string
		status       int
		body         string
		want, varies string // the second: with a template in the path, if that differs
	}{
		{"", 404, "", "record", ""},
		{"", 403, "", "target", "doubt"},
		{"", 429, "", "target", ""},
		{"", 500, "", "doubt", ""},
		{"", 504, "", "target", ""},
		{"influxdb", 400, `{"error":"partial write: field type conflict"}`, "record", ""},
		{"influxdb", 400, `{"error":"partial write: max-values-per-tag limit"}`, "doubt", ""},
		{"influxdb", 500, `{"error":"timeout"}`, "target", "doubt"},
		{"influxdb", 500, `{"code":"internal error","message":"unexpected error writing points ` +
			`to database: engine: error writing WAL entry"}`, "target", "doubt"},
		{"loki", 260, "ingestion blocked", "target", ""},
		{"splunk", 400, `{"code":22}`, "target", "doubt"},
		{"clickhouse", 500, "Code: 285. Number of alive replicas", "target", "doubt"},
		{"clickhouse", 500, "Code: 252. Too many parts", "target", "doubt"},
		{"clickhouse", 500, "Code: 131. Too long (at row 2)", "record", ""},
		{"clickhouse", 500, "Code: 395. Code: 252.", "doubt", ""},
		{"splunk", 400, `{"code":13,"invalid-event-number":1}`, "taken record", ""},
		{"splunk", 400, `{"code":6,"invalid-event-number":2}`, "record", ""},
		{"splunk", 400, `{"code":7,"invalid-event-number":1}`, "target", "doubt"},
		{"splunk", 400, `{"code":99}`, "doubt", ""},
		{search, 200, "<html>", "doubt", ""},
		{search, 200, `{"items":[{"create":{"error":{}}}]}`, "doubt", ""},
		{search, 200, second("400", "validation", shards), "taken target", "taken doubt"},
		{search, 200, second("400", "mapper_parsing", shards), "taken record", ""},
		{search, 200, second("400", "unheard", ""), "taken doubt", ""},
		{search, 400, `{"error":{"type":"index_closed_exception"}}`, "target", "doubt"},
		{search, 413, "", "record", ""},
	} {
		for _, varies := range []bool{false, true} {
			a := answer{sink.Answer{Status: c.status, Body: []byte(c.body)}, varies}
			err, want := a.judge(), c.want
			if read := formats[c.format].read; read != nil {
				err = read(a, 2)
			}
			if varies && c.varies != "" {
				want = c.varies
			}
			if fate(err) != want {
				t.Errorf("%+v, %t: got %s", c, varies, fate(err))
			}
		}
	}
}
