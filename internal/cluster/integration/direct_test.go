package integration_test

import (
	"net/url"
	"testing"

	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/admin/direct"
)

func TestAClientIsAskedThroughAnyNode(t *testing.T) {
	t.Parallel()
	a, b, c := three(t)
	dev := a.guest("dev")
	ask := func(m *machine, id string) <-chan api.DirectResult {
		done := make(chan api.DirectResult, 1)
		go func() {
			var r api.DirectResult
			body := map[string]any{"topic": "get", "qos": 1, "answer_topic": "state", "timeout": 15}
			query := url.Values{"id": {id}}
			err := m.admin.Do(t.Context(), "POST", "/client/message", query, body, &r)
			if err != nil {
				r.Reason = err.Error()
			}
			done <- r
		}()
		return done
	}
	for _, m := range []*machine{a, b, c} {
		done := ask(m, "dev")
		dev.Acknowledge(dev.Message())
		dev.Publish("state", m.address(), 1)
		if r := <-done; r.Result != direct.Answered || r.Answer.Text != m.address() {
			t.Errorf("through %s: %+v", m.address(), r)
		}
		if r := <-ask(m, "nobody"); r.Result != direct.NotConnected {
			t.Errorf("nobody, through %s: %+v", m.address(), r)
		}
	}
}
