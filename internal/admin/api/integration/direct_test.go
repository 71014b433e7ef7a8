package integration_test

import (
	"errors"
	"net/http"
	"strconv"
	"testing"

	"github.com/uniomq/unio/internal/admin/api"
	adminclient "github.com/uniomq/unio/internal/admin/client"
	"github.com/uniomq/unio/internal/admin/direct"
	"github.com/uniomq/unio/internal/lib/limits/resources"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/mqtt"
)

// ask sends a message to a client, and returns a function that waits for the result.
func (d *desk) ask(c *adminclient.Client, id string, m map[string]any) func() api.DirectResult {
	var result api.DirectResult
	done := make(chan error, 1)
	go func() {
		query := queryOf([]string{"id", id})
		done <- c.Do(d.t.Context(), http.MethodPost, "/client/message", query, m, &result)
	}()
	return func() api.DirectResult {
		d.t.Helper()
		if err := <-done; err != nil {
			d.t.Fatal(err)
		}
		return result
	}
}

func TestATenantAsksItsOwnClientAndGetsItsAnswer(t *testing.T) {
	t.Parallel()
	d := startTenants(t)
	acme := d.client(d.key)
	result := d.ask(acme, "1", map[string]any{"topic": "get", "qos": 1, "answer_topic": "state"})
	request := d.acme.Message()
	if string(request.Topic) != "get" || string(request.Properties.ResponseTopic) != "state" {
		t.Errorf("got %+v", request)
	}
	d.acme.Acknowledge(request)
	d.zebra.Publish("state", "zebra", 1)
	answer := mqtt.Publish{Topic: request.Properties.ResponseTopic, Payload: []byte("on")}
	answer.Properties.SetCorrelationData(request.Properties.CorrelationData)
	d.acme.Send(&answer)
	r := result()
	if r.Result != direct.Answered || !r.Acknowledged || r.Answer.Topic != "state" ||
		r.Answer.Text != "on" {
		t.Errorf("got %+v", r)
	}
	if r := d.ask(acme, "zebra-client", map[string]any{"topic": "get"})(); r.Result !=
		direct.NotConnected {
		t.Errorf("the client of another tenant: %+v", r)
	}
	if got := d.zebra.Ping(); len(got) > 0 {
		t.Errorf("the other tenant has got %+v", got[0])
	}
}

func TestAnAnswerThatDoesNotComeIsUnknownAndNeedsTheRightToPayloads(t *testing.T) {
	t.Parallel()
	d := startTenants(t)
	dev := d.acme
	m := map[string]any{"topic": "get", "answer_topic": "state", "timeout": 0.05}
	if r := d.ask(d.client(d.key), "1", m)(); r.Result != direct.Unknown || r.Reason == "" {
		t.Errorf("got %+v", r)
	}
	dev.Message()
	var key struct{ Secret string }
	d.do("POST", "/keys",
		map[string]any{"name": "sender", "tenant": "acme", "scopes": []string{"publish"}}, &key)
	sender := d.client(key.Secret)
	err := sender.Do(t.Context(), "POST", "/client/message", queryOf([]string{"id", "1"}), m, nil)
	if p, ok := errors.AsType[*adminclient.Problem](err); !ok || p.Code != "not_allowed" {
		t.Errorf("without payloads:read: %v", err)
	}
	if r := d.ask(sender, "1", map[string]any{"topic": "set"})(); r.Result != direct.Sent {
		t.Errorf("got %+v", r)
	}
	if got := dev.Message(); string(got.Topic) != "set" {
		t.Errorf("the refused message was sent: %+v", got)
	}
}

func TestCallersThatWaitDoNotHoldUpTheirTenant(t *testing.T) {
	t.Parallel()
	d := startTenants(t)
	m := map[string]any{"topic": "get", "answer_topic": "state", "timeout": 15}
	var results []func() api.DirectResult
	for range 20 {
		results = append(results, d.ask(d.client(d.key), "1", m))
		d.acme.Message()
	}
	d.asks("GET", "/clients", "", http.StatusOK)
	for i, result := range results {
		d.acme.Publish("state", "on", 1)
		if r := result(); r.Result != direct.Answered {
			t.Errorf("caller %d: %+v", i, r)
		}
	}
}

func TestAllCallersUpToTheLimitGetTheirAnswersAndTheNextIsRefused(t *testing.T) {
	t.Parallel()
	d := withFlows(t, "")
	m := map[string]any{"topic": "get", "answer_topic": "state", "timeout": 15}
	var askedDevices []*servertest.Client
	var results []func() api.DirectResult
	var dev *servertest.Client
	for i := range min(1024, resources.OpenFiles().Operators()) {
		id := strconv.Itoa(i / 50)
		if i%50 == 0 {
			dev = d.connect(id)
		}
		results = append(results, d.ask(d.operator, id, m))
		dev.Message()
		askedDevices = append(askedDevices, dev)
	}
	d.connect("last")
	query := queryOf([]string{"id", "last"})
	err := d.operator.Do(t.Context(), http.MethodPost, "/client/message", query, m, nil)
	if p, ok := errors.AsType[*adminclient.Problem](err); !ok ||
		p.Status != http.StatusTooManyRequests {
		t.Errorf("one more: %v", err)
	}
	for _, dev := range askedDevices {
		dev.Send(&mqtt.Publish{Topic: []byte("state")})
	}
	for i, result := range results {
		if r := result(); r.Result != direct.Answered {
			t.Fatalf("caller %d: %+v", i, r)
		}
	}
}
