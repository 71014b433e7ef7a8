package things

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/jobs"
	"github.com/uniomq/unio/internal/things/login"
	"github.com/uniomq/unio/internal/things/provision"
	"github.com/uniomq/unio/internal/things/registry"
	"github.com/uniomq/unio/internal/things/shadow"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// responseTime bounds the work for a request of the responder.
const responseTime = 15 * time.Second

var roots = [][]byte{
	[]byte("$aws/things/"), []byte("$aws/certificates/"), []byte("$aws/provisioning-templates/"),
}

// Reserves reports whether only the services publish to a topic.
func (t *Things) Reserves(topic string) bool {
	_, isRequest := shadow.ShardOf([]byte(topic))
	return t.o.On && guard{}.Concerns([]byte(topic)) && !isRequest
}

// refused reports whether the responder leaves a client's message, and the guard refuses it.
func refused(topic []byte, retain bool) bool {
	return guard{}.Concerns(topic) && !responder{}.Concerns(topic) && refusal(topic, retain) != nil
}

// refusal returns nil for a request to a shadow.
func refusal(topic []byte, retain bool) error {
	if _, isRequest := shadow.ShardOf(topic); !isRequest {
		return mqtt.NotAuthorized
	} else if retain { // it would be answered again, and could be anybody's
		return mqtt.TopicNameInvalid
	}
	return nil
}

// guard lets clients publish only requests to shadows, of all that the responder has left.
type guard struct{ *Things }

// Concerns implements broker.Selective.
func (guard) Concerns(topic []byte) bool {
	if topic[0] != '$' {
		return false
	}
	_, topic = broker.SplitTenant(topic)
	return bytes.HasPrefix(topic, roots[0]) || bytes.HasPrefix(topic, roots[1]) ||
		bytes.HasPrefix(topic, roots[2])
}

// Intercept implements broker.Interceptor.
func (g guard) Intercept(from broker.Source, p *mqtt.Publish) error {
	err := refusal(p.Topic, p.Retain)
	switch {
	case err == nil && g.available() != nil:
		return broker.ErrUndecided
	case err == nil:
		return g.admit(from, p.Topic)
	case errors.Is(err, mqtt.NotAuthorized) && from.Client == nil &&
		from.Origin == store.OriginEmbedder:
		return nil
	}
	return err
}

// admit refuses a request to a shadow if its tenant has too many that wait.
func (g guard) admit(from broker.Source, topic []byte) error {
	tenant, _ := broker.SplitTenant(topic)
	if len(tenant) == 0 {
		return nil
	}
	shard, _ := shadow.ShardOf(topic)
	if !g.shards.Admit(shard, string(tenant)) {
		return tooMany(from)
	}
	return nil
}

// tooMany returns the error for a request beyond the share of its tenant. A client before v5 could
// not tell a refusal from an acknowledgement, so it is disconnected, and repeats the request.
func tooMany(from broker.Source) error {
	if c := from.Client; c != nil && c.Version != 0 && c.Version < mqtt.V5 {
		return broker.ErrUndecided
	}
	return mqtt.QuotaExceeded
}

// responder serves the requests about jobs and provisioning. It answers only the connection that
// has asked, before the request is acknowledged.
type responder struct{ *Things }

// MayBlock implements broker.Blocking.
func (responder) MayBlock() bool { return true }

// jobRequest splits a topic within a tenant.
func jobRequest(topic string) (thing, path string, ok bool) {
	rest, ok := strings.CutPrefix(topic, "$aws/things/")
	thing, rest, _ = strings.Cut(rest, "/")
	path, isJob := strings.CutPrefix(rest, "jobs/")
	return thing, path, ok && isJob && jobs.IsRequest(path)
}

// Concerns implements broker.Selective.
func (responder) Concerns(name []byte) bool {
	if !(guard{}).Concerns(name) {
		return false
	}
	if _, name = broker.SplitTenant(name); !bytes.HasPrefix(name, roots[0]) {
		_, ok := provision.ParseTopic(string(name))
		return ok
	}
	if !bytes.Contains(name, []byte("/jobs/")) {
		return false
	}
	_, _, ok := jobRequest(string(name))
	return ok
}

// Intercept implements broker.Interceptor.
func (r responder) Intercept(from broker.Source, p *mqtt.Publish) error {
	ctx, mayWait := from.MayWait()
	if from.Client == nil || from.Client.Version == 0 || from.Origin != store.OriginClient {
		return fmt.Errorf("no connection would get the response: %w", mqtt.NotAuthorized)
	}
	if !mayWait || r.available() != nil {
		return broker.ErrUndecided
	}
	ctx, cancel := context.WithTimeout(ctx, responseTime)
	defer cancel()
	tenant, topic := broker.SplitTenant(string(p.Topic))
	if tenant != from.Client.TenantName() {
		return mqtt.NotAuthorized // a backend has no policy there
	}
	call := iot.Call{Context: ctx, Tenant: tenant}
	end, err := r.shards.BeginRequest(call)
	if err != nil {
		return tooMany(from)
	}
	defer end()
	response, accepted := r.serve(call, from.Client, topic, p.Payload)
	suffix := "/rejected"
	if accepted {
		suffix = "/accepted"
	}
	r.Broker.Answer(from.Client, string(p.Topic)+suffix, response) // it counts a drop
	return broker.ErrTaken
}

func (r responder) serve(
	c iot.Call, from *broker.Client, topic string, payload []byte,
) (response []byte, accepted bool) {
	if thing, path, ok := jobRequest(topic); ok {
		return r.Jobs.Serve(c, thing, path, payload)
	}
	q, _ := provision.ParseTopic(topic)
	q.ClientID, q.Payload = from.ID, payload
	if id, ok := strings.CutPrefix(login.PrincipalOf(from), registry.Certificate); ok {
		q.Certificate = id
	}
	return r.Provisioning.Serve(c, &q)
}
