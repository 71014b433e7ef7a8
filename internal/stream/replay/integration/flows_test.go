package integration_test

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/flow"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/internal/testkit/uniotest"
)

func TestADryRunCountsTheResultsOfARange(t *testing.T) {
	s := start(t)
	pub := s.connect("pub")
	for n := range 600 {
		pub.Publish("plant/temp", fmt.Sprintf(`{"t":%d}`, n), 0)
	}
	count(pub, "plant/other", 1, 3)
	const sql = "SELECT payload.t AS t FROM 'plant/temp' WHERE t >= 570"
	var answer struct {
		Items []flow.Step
		Range flow.RangeResult
	}
	read, passed, first := 0, 0, []flow.Step(nil)
	for part := (object{"from": "-1h"}); part["cursor"] != ""; part["cursor"] = answer.Range.Next {
		answer.Items, answer.Range = nil, flow.RangeResult{}
		s.do("POST", "/flow-sql/try", object{"sql": sql, "range": part}, &answer)
		read, passed = read+answer.Range.Read, passed+answer.Range.Passed
		first = append(first, answer.Items...)
	}
	if read != 600 || passed != 30 || len(first) < 20 || first[0].Results[0] != `{"t":570}` ||
		first[0].Time.IsZero() || answer.Range.Stream != "plant" {
		t.Errorf("%d read, %d passed: %+v", read, passed, first)
	}
	for why, body := range map[string]object{
		"no stream has all":   {"sql": "SELECT * FROM '#'", "range": object{}},
		"no stream with this": {"sql": sql, "range": object{"stream": "other"}},
		"only one of":         {"sql": sql, "range": object{}, "live": 1},
		"range.next":          {"sql": sql, "range": object{"cursor": "x"}},
	} {
		s.refuses("POST", "/flow-sql/try", body, why)
	}
}

func copying(filter string) flow.Definition {
	return flow.Definition{SQL: "SELECT * FROM '" + filter + "'", Actions: []flow.Keys{{
		"topic": "out", "payload": "${payload}", "qos": 1, "start": "earliest", "store_qos0": true,
	}}}
}

func TestANewActionGetsTheStreamAndThenLiveMessagesEachOnce(t *testing.T) {
	s := start(t)
	pub, sub := s.connect("pub"), s.connect("sub", "out")
	count(pub, "plant/a", 1, 600)
	created := make(chan error, 1)
	go func() { created <- s.try("PUT", "/flows/copy", copying("plant/#"), nil) }()
	last := 600
	for len(created) == 0 && last < 5000 {
		count(pub, "plant/a", last+1, last+10)
		last += 10
	}
	if err := <-created; err != nil {
		t.Fatal(err)
	}
	count(pub, "plant/a", last+1, last+10)
	s.getsNumbers(sub, "out", 1, last+10)

	changed := copying("plant/#")
	changed.SQL += " WHERE topic != 'plant/b'"
	s.do("PUT", "/flows/copy", changed, nil)
	count(pub, "plant/a", 0, 0)
	s.getsNumbers(sub, "out", 0, 0)
}

func TestABackfillContinuesAfterARestart(t *testing.T) {
	s := start(t)
	const last = 2000
	sub := s.connect("sub", "out")
	count(s.connect("pub"), "plant/a", 1, last)
	s.do("PUT", "/flows/copy", copying("plant/#"), nil)
	sub.Message()
	if err := s.Shutdown(t.Context()); err != nil {
		t.Fatal(err)
	}
	s.Node = uniotest.Start(t, s.config.Parse(t), nil)
	sub = s.connect("sub")
	repeated := 0
	for newest := 0; newest < last; {
		n, _ := strconv.Atoi(strings.TrimPrefix(receive(sub), "out="))
		if n > newest+1 {
			t.Fatalf("%d follows %d", n, newest)
		} else if n <= newest {
			repeated++
		}
		newest = max(newest, n)
	}
	if repeated > 256 {
		t.Errorf("%d messages were repeated", repeated)
	}
}

func TestAnActionWaitsForItsStream(t *testing.T) {
	s := start(t)
	sub := s.connect("sub", "out")
	s.do("PUT", "/flows/copy", copying("hall/#"), nil)
	count(s.connect("pub"), "hall/a", 1, 3)
	testenv.Until(t, "the flow reports it", func() bool {
		var flows any
		s.do("GET", "/flows", nil, &flows)
		return strings.Contains(fmt.Sprint(flows), "no stream has all messages of hall/#")
	})
	s.do("PUT", "/streams/hall", object{"filters": []string{"hall/#"}}, nil)
	s.getsNumbers(sub, "out", 1, 3)
	wrong := copying("hall/#")
	wrong.Actions[0]["start"] = "first"
	s.refuses("PUT", "/flows/wrong", wrong, "expected earliest or latest")
}
