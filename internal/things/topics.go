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
	"github.com/uniomq/unio/internal/things/streams"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// responderTimeout bounds the time that the responder spends on one request.
const responderTimeout = 15 * time.Second

// reservedPrefixes are the beginnings of the topics that belong to the device services.
var reservedPrefixes = [][]byte{
	[]byte("$aws/things/"), []byte("$aws/certificates/"), []byte("$aws/provisioning-templates/"),
}

// Reserves reports whether only the services publish to a topic.
func (t *Things) Reserves(topic string) bool {
	_, isRequest := shadow.ShardOf([]byte(topic))
	return t.opts.On && topicGuard{}.Concerns([]byte(topic)) && !isRequest
}

// isRefusedByGuard reports whether a client's message to a topic passes the responder, and is then
// refused by the guard.
func isRefusedByGuard(topic []byte, retain bool) bool {
	return topicGuard{}.Concerns(topic) && !responder{}.Concerns(topic) &&
		checkShadowRequest(topic, retain) != nil
}

// checkShadowRequest returns nil for a request to a shadow, and otherwise the reason code that
// refuses the message.
func checkShadowRequest(topic []byte, retain bool) error {
	if _, isRequest := shadow.ShardOf(topic); !isRequest {
		return mqtt.NotAuthorized
	}
	// A retained request would be answered again, and could be anybody's.
	if retain {
		return mqtt.TopicNameInvalid
	}
	return nil
}

// topicGuard refuses clients' messages to reserved topics, except for requests to shadows. It runs
// after the responder, so it does not see the requests about jobs, streams and provisioning.
type topicGuard struct{ *Things }

// Concerns implements broker.Selective.
func (topicGuard) Concerns(topic []byte) bool {
	if topic[0] != '$' {
		return false
	}
	_, topic = broker.SplitTenant(topic)
	return bytes.HasPrefix(topic, reservedPrefixes[0]) ||
		bytes.HasPrefix(topic, reservedPrefixes[1]) ||
		bytes.HasPrefix(topic, reservedPrefixes[2])
}

// Intercept implements broker.Interceptor.
func (g topicGuard) Intercept(from broker.Source, p *mqtt.Publish) error {
	err := checkShadowRequest(p.Topic, p.Retain)
	switch {
	case err == nil && g.checkAvailable() != nil:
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
func (g topicGuard) admit(from broker.Source, topic []byte) error {
	tenant, _ := broker.SplitTenant(topic)
	if len(tenant) == 0 {
		return nil
	}
	shard, _ := shadow.ShardOf(topic)
	if !g.shards.Admit(shard, string(tenant)) {
		return overloadError(from)
	}
	return nil
}

// overloadError returns the error for a request beyond the share of its tenant. A client before
// MQTT 5 could not tell a refusal from an acknowledgement, so it is disconnected, and repeats the
// request.
func overloadError(from broker.Source) error {
	if c := from.Client; c != nil && c.Version != 0 && c.Version < mqtt.V5 {
		return broker.ErrUndecided
	}
	return mqtt.QuotaExceeded
}

// responder serves the requests about jobs, file streams and provisioning. It answers only the
// connection that has asked, before the request is acknowledged.
type responder struct{ *Things }

// MayBlock implements broker.Blocking.
func (responder) MayBlock() bool { return true }

// parseJobTopic splits the topic of a request about jobs into the thing and what follows "jobs/".
// The topic is without the tenant's prefix.
func parseJobTopic(topic string) (thing, path string, ok bool) {
	rest, ok := strings.CutPrefix(topic, "$aws/things/")
	thing, rest, _ = strings.Cut(rest, "/")
	path, isJob := strings.CutPrefix(rest, "jobs/")
	return thing, path, ok && isJob && jobs.IsRequest(path)
}

// Concerns implements broker.Selective.
func (responder) Concerns(name []byte) bool {
	if !(topicGuard{}).Concerns(name) {
		return false
	}
	_, name = broker.SplitTenant(name)
	if !bytes.HasPrefix(name, reservedPrefixes[0]) {
		_, ok := provision.ParseTopic(string(name))
		return ok
	}
	if bytes.Contains(name, []byte("/streams/")) {
		if _, ok := streams.ParseTopic(string(name)); ok {
			return true
		}
	}
	if !bytes.Contains(name, []byte("/jobs/")) {
		return false
	}
	_, _, ok := parseJobTopic(string(name))
	return ok
}

// Intercept implements broker.Interceptor.
func (r responder) Intercept(from broker.Source, p *mqtt.Publish) error {
	ctx, mayWait := from.MayWait()
	if from.Client == nil || from.Client.Version == 0 || from.Origin != store.OriginClient {
		return fmt.Errorf("no connection would get the response: %w", mqtt.NotAuthorized)
	}
	if !mayWait || r.checkAvailable() != nil {
		return broker.ErrUndecided
	}
	ctx, cancel := context.WithTimeout(ctx, responderTimeout)
	defer cancel()
	tenant, topic := broker.SplitTenant(string(p.Topic))
	if tenant != from.Client.TenantName() {
		// A client outside the tenant, such as a backend, has no policy in it.
		return mqtt.NotAuthorized
	}
	call := iot.Call{Context: ctx, Tenant: tenant}
	if request, ok := streams.ParseTopic(topic); ok {
		// The responses have other levels in place of OPERATION/FORMAT.
		stream := strings.TrimSuffix(string(p.Topic), request.Suffix())
		r.Streams.Serve(call, request, p.Payload, func(levels string, response []byte) bool {
			return r.Broker.Answer(from.Client, stream+levels, response)
		})
		return broker.ErrTaken
	}
	end, err := r.shards.BeginRequest(call)
	if err != nil {
		return overloadError(from)
	}
	defer end()
	response, accepted := r.serve(call, from.Client, topic, p.Payload)
	suffix := "/rejected"
	if accepted {
		suffix = "/accepted"
	}
	// If the response is dropped, the broker counts that.
	r.Broker.Answer(from.Client, string(p.Topic)+suffix, response)
	return broker.ErrTaken
}

// serve passes a request to the jobs or to provisioning, and returns the response.
func (r responder) serve(
	c iot.Call, from *broker.Client, topic string, payload []byte,
) (response []byte, accepted bool) {
	if thing, path, ok := parseJobTopic(topic); ok {
		return r.Jobs.Serve(c, thing, path, payload)
	}
	request, _ := provision.ParseTopic(topic)
	request.ClientID = from.ID
	request.Payload = payload
	if id, ok := strings.CutPrefix(login.PrincipalOf(from), registry.Certificate); ok {
		request.ClaimCertificateID = id
	}
	return r.Provisioning.Serve(c, &request)
}
