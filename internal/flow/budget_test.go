package flow_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/flow"
	"github.com/uniomq/unio/internal/flow/lang"
	"github.com/uniomq/unio/internal/flow/sink"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// faulty is a connector that panics where the payload says.
type faulty struct{}

func (faulty) Action(sink.Table) sink.Action { return faulty{} }
func (faulty) Close()                        {}
func (faulty) Most() int                     { return 10 }

func (faulty) Make(m *lang.Message, _ lang.Output) (sink.Record, error) {
	if string(m.Payload) == "make" {
		panic("in Make")
	}
	return string(m.Payload), nil
}

func (faulty) Send(_ context.Context, all []sink.Record) error {
	for _, r := range all {
		if r == "send" {
			panic("in Send")
		}
	}
	return nil
}

// reasons returns why the messages of the flow f have become dead letters.
func (s *site) reasons() string {
	s.t.Helper()
	letters, _, err := s.flows.Letters("f", 0, 10)
	if err != nil {
		s.t.Fatal(err)
	}
	var all []string
	for _, l := range letters {
		all = append(all, l.Failures[0].Message)
	}
	return strings.Join(all, "\n")
}

func TestAPanicOfATargetMakesADeadLetter(t *testing.T) {
	flow.Kinds["faulty"] = func(sink.Table) sink.Connector { return faulty{} }
	defer delete(flow.Kinds, "faulty")
	s := begin(t, t.TempDir(), `connector.c.type = 'faulty'
		flow.f = {sql = 'SELECT * FROM "a"', action = [{connector = 'c'}]}`)
	defer s.end()
	for _, payload := range []string{"1", "make", "2", "send", "3"} {
		s.publish("a", payload)
	}
	s.until(func(a flow.ActionStatus, dead int) bool {
		return a.Sent == 3 && dead == 2 && a.Failed["statement"] == 1 && a.Failed["refused"] == 1
	})
	if got := s.reasons(); !strings.Contains(got, "in Make (budget_test.go:") ||
		!strings.Contains(got, "in Send (budget_test.go:") {
		t.Error(got)
	}
}

// The work of splits is brief for few commas, and beyond the budget for tooMany.
const (
	splits     = `SELECT length(split(payload, ',')) AS n FROM "a" WHERE n != 2`
	manyCommas = 200_000
	tooMany    = 1_500_000
	noMemory   = "needs more than 64 MiB"
)

func TestAWorkerDecidesALongConditionInItsOrder(t *testing.T) {
	t.Parallel()
	web := serve(t, func(string) int { return 200 })
	s := begin(t, t.TempDir(), fmt.Sprintf("connector.c = {type = 'http', url = %q}\n"+
		"flow.f = {sql = %q, action = [{connector = 'c'}]}", web.URL, splits))
	defer s.end()
	long := strings.Repeat(",", manyCommas)
	for _, payload := range []string{
		"x", "x,x", long + "x,x,x", long + "x,x", strings.Repeat(",", tooMany), "x,x,x,x",
	} {
		s.publish("a", payload)
	}
	expect(t, web.got, `{"n":1}`, `{"n":3}`, `{"n":4}`)
	s.until(func(a flow.ActionStatus, dead int) bool {
		return a.Passed == 5 && a.Sent == 3 && a.Without == 1 && dead == 1
	})
	if got := s.reasons(); !strings.Contains(got, noMemory) {
		t.Error(got)
	}
}

func TestValidationsAndDryRunsHaveTheBudget(t *testing.T) {
	t.Parallel()
	s := begin(t, t.TempDir(), fmt.Sprintf("validation.v.sql = %q", splits))
	defer s.end()
	c, _ := servertest.Connect(t, s.listen(), mqtt.Connect{Version: mqtt.V5, ClientID: "c"})
	for commas, want := range map[int]string{1: "passed", manyCommas: "passed", tooMany: "failed"} {
		payload := []byte(strings.Repeat(",", commas))
		if code := c.Publish("a", string(payload), 1); code.Failed() != (want == "failed") {
			t.Errorf("%d commas: %v", commas, code)
		}
		m := &store.Message{Topic: "a", Payload: payload}
		steps, err := s.flows.Try(t.Context(), "", splits, "", m, 0)
		if err != nil || steps[0].Outcome != want {
			t.Errorf("%d commas: %.100v, %v", commas, steps, err)
		}
	}
	if v := s.flows.Validations()[0]; v.Valid != 2 || v.Invalid != 1 ||
		!strings.Contains(v.LastFailure, noMemory) {
		t.Errorf("%+v", v)
	}
}
