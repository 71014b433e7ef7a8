package flow_test

import (
	"fmt"
	"net/http"
	"slices"
	"testing"

	"github.com/uniomq/unio/internal/flow"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/store"
)

const (
	birthOfT    = `{"alias": 1, "datatype": 3, "name": "t"}`
	minusFive   = "\x12\x08\x10\x01\x50\xfb\xff\xff\xff\x0f" // for the alias 1
	metricsFrom = `(payload).metrics AS m DO m.name AS n, m.int_value AS v FROM 'spBv1.0/+/NDATA/#'`
)

// tryMetric is a dry run with a decoding function, on a metric that has only its alias.
func (s *site) tryMetric(tenant, function string) flow.Step {
	s.t.Helper()
	steps, err := s.flows.Try(s.t.Context(), tenant, "FOREACH "+function+metricsFrom, "",
		&store.Message{
			Topic: "spBv1.0/g/NDATA/n", Payload: []byte(minusFive),
			Accepted: clock.Now().UnixMilli(),
		}, 0)
	if err != nil {
		s.t.Fatal(err)
	}
	return steps[0]
}

func TestADryRunNamesTheMissingBirthAndThenUsesTheRebirth(t *testing.T) {
	t.Parallel()
	s := begin(t, t.TempDir(), "")
	defer s.end()
	for function, outcome := range map[string]string{
		"spb_decode": "failed", "sparkplug_decode": "incomplete",
	} {
		step := s.tryMetric("", function)
		if step.Outcome != outcome || step.MissingBirth != "spBv1.0/g/NBIRTH/n" {
			t.Errorf("%s: %+v", function, step)
		}
	}
	s.sparkplug("NBIRTH", birthOfT, 0)
	step := s.tryMetric("", "spb_decode")
	if step.Outcome != "passed" || !slices.Equal(step.Results, []string{`{"n":"t","v":-5}`}) {
		t.Errorf("after the rebirth: %+v", step)
	}
	if step := s.tryMetric("acme", "spb_decode"); step.Outcome != "failed" {
		t.Errorf("a tenant has got a birth of the broker: %+v", step)
	}
}

func TestANewFlowStartsWithTheBirthsThatTheBrokerHas(t *testing.T) {
	t.Parallel()
	for source, file := range map[string]string{
		"a dry run": "",
		"another flow": `flow.old.sql = "FOREACH spb_decode` + metricsFrom + `"
			flow.old.action = [{topic = "out"}]`,
	} {
		t.Run(source, func(t *testing.T) {
			t.Parallel()
			w := serve(t, func(string) int { return http.StatusOK })
			s := begin(t, t.TempDir(), fmt.Sprintf("%s\nconnector.web = {type = 'http', url = %q}",
				file, w.URL))
			defer s.end()
			if file == "" {
				s.tryMetric("", "spb_decode")
			}
			s.sparkplug("NBIRTH", birthOfT, 0)
			err := s.flows.SetFlow("new", flow.Definition{
				SQL: "FOREACH spb_decode" + metricsFrom, Actions: []flow.Keys{{"connector": "web"}},
			})
			if err != nil {
				t.Fatal(err)
			}
			s.publish("spBv1.0/g/NDATA/n", minusFive)
			if got := testenv.Receive(t, w.got); got != `{"n":"t","v":-5}` {
				t.Error(got)
			}
		})
	}
}
