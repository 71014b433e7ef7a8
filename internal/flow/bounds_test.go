package flow_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/flow"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

// limitMemory is a reload that sets memory_limit.
func (s *fleet) limitMemory(bytes int64, persistence bool) {
	s.t.Helper()
	p, err := s.flows.Prepare(&config.Config{
		FlowKeyFile: filepath.Join(s.dir, "key"), MemoryLimit: bytes, Persistence: persistence,
	})
	if err != nil {
		s.t.Fatal(err)
	}
	p.Use()
}

func (s *fleet) republish(name, sql string) error {
	return s.flows.SetFlow(name, flow.Definition{SQL: sql, Actions: []flow.Keys{{"topic": "out"}}})
}

func (s *fleet) mustRepublish(name, sql string) {
	s.t.Helper()
	if err := s.republish(name, sql); err != nil {
		s.t.Fatal(err)
	}
}

func (s *fleet) refused(err error, want string) {
	s.t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		s.t.Errorf("got %v, want an error with %q", err, want)
	}
}

func TestDeepDefinitionsAreRefusedByTheirDepth(t *testing.T) {
	t.Parallel()
	s := beginFleet(t, t.TempDir(), false, nil, "")
	defer s.end()
	keys := flow.Keys{}
	for range 20 {
		keys = flow.Keys{"a": keys}
	}
	const want = "limit of 16 levels"
	for _, tenant := range []string{"", "a"} {
		name := flow.Qualified(tenant, "x")
		s.refused(s.flows.SetConnector(name, keys), want)
		s.refused(s.flows.SetFlow(name, flow.Definition{Actions: []flow.Keys{keys}}), want)
		_, err := s.flows.TestConnector(t.Context(), tenant, keys, false)
		s.refused(err, want)
	}
	large := flow.Keys{"a": strings.Repeat("a", 9000)}
	_, err := s.flows.TestConnector(t.Context(), "a", large, false)
	s.refused(err, "8192 bytes")
}

func TestFlowsBeyondTheBoundsOfATenantRunButCannotBeSaved(t *testing.T) {
	t.Parallel()
	s := beginFleet(t, t.TempDir(), false, nil, "")
	defer s.end()
	const small = "SELECT * FROM 'in'"
	const large = small + " WHERE regex_match(payload, 'a{1000}b{1000}c{1000}')"
	s.mustRepublish("a+large", large)
	for i := range 5 {
		s.mustRepublish(fmt.Sprint("b+f", i), small)
	}
	s.limitMemory(32<<20, true)
	testenv.Until(t, "both are problems", func() bool {
		return strings.Contains(s.flows.ListOf("a")[0].Problem, "may have 128 KiB") &&
			strings.Contains(s.flows.ListOf("b")[0].Problem, "4 actions")
	})
	s.publish("$tenant/b/in", "x")
	testenv.Until(t, "the flow runs",
		func() bool { return s.flows.ListOf("b")[4].Actions[0].Sent == 1 })

	s.refused(s.republish("a+other", large), "128 KiB")
	_, err := s.flows.Try(t.Context(), "a", large, "", nil, 1)
	s.refused(err, "128 KiB")
	s.refused(s.republish("b+f5", small), "4 actions")
	s.mustRepublish("b+f0", small+" WHERE qos > 0")
	s.mustRepublish("own", large)
}

func TestMessagesAndResultsOfATenantGetAShareOfTheMemoryLimit(t *testing.T) {
	t.Parallel()
	s := beginFleet(t, t.TempDir(), false, nil, "")
	defer s.end()
	s.limitMemory(32<<20, true)
	s.mustRepublish("a+f", "FOREACH payload.all AS n DO payload.text AS text FROM 'in'")
	publish := func(results int) {
		s.publish("$tenant/a/in", `{"text":"`+strings.Repeat("x", 20_000)+`","all":[1`+
			strings.Repeat(",1", results-1)+`]}`)
	}
	for range 20 {
		publish(10) // Each needs the slot for large results.
	}
	publish(100)
	s.until(func(a flow.ActionStatus, dead int) bool {
		return a.Sent == 20 && dead == 1 && strings.Contains(a.LastFailure, "1024 KiB")
	})
	s.publish("$tenant/a/in", strings.Repeat("x", 400_000))
	s.until(func(a flow.ActionStatus, _ int) bool {
		return len(a.Dropped) == 1 && strings.Contains(a.LastFailure, "349525 bytes for a message")
	})
}

func TestWithoutPersistenceTheQueueOfATenantGetsAShareOfTheMemoryLimit(t *testing.T) {
	t.Parallel()
	s := beginFleet(t, t.TempDir(), false, nil, "")
	defer s.end()
	s.limitMemory(32<<20, false)
	s.mustRepublish("a+f", "SELECT * FROM 'in'")
	if err := s.flows.SetPaused("a+f", true); err != nil {
		t.Fatal(err)
	}
	for range 20 {
		s.publish("$tenant/a/in", strings.Repeat("x", 50_000))
	}
	s.until(func(a flow.ActionStatus, _ int) bool {
		return a.Queue <= 6 && int64(a.Queue)+a.Dropped["queue_full"] == 20
	})
}

func TestTheConditionsOfATenantHaveABudgetOfTheirOwn(t *testing.T) {
	t.Parallel()
	s := beginFleet(t, t.TempDir(), false, nil, "")
	defer s.end()
	const never = " WHERE regex_match(payload, 'b')"
	s.mustRepublish("a+f", "SELECT * FROM 'in'"+never)
	s.mustRepublish("b+f", "SELECT * FROM 'in'"+never)
	s.mustRepublish("own", "SELECT * FROM '$tenant/+/in'"+never)
	s.publish("$tenant/a/in", strings.Repeat("a", 20_000))
	s.publish("$tenant/b/in", "a")
	for i, filtered := range []int64{0, 1, 2} {
		if f := s.flows.List()[i]; f.Actions[0].Filtered != filtered {
			t.Errorf("%s has decided about %d messages at once", f.Name, f.Actions[0].Filtered)
		}
	}
	s.until(func(a flow.ActionStatus, _ int) bool { return a.Without == 1 })
}
