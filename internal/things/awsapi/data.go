package awsapi

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"math"
	"net"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/lib/plainjson"
	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/registry"
	"github.com/uniomq/unio/internal/things/shadow"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/topic"
)

// endpointQuery has the parameters of the API call DescribeEndpoint.
type endpointQuery struct {
	// Type is the kind of API whose host name the caller asks for. It is ignored, because one host
	// serves all of them.
	Type string `json:"endpointType"`
}

func describeEndpoint(r *request, _ *endpointQuery) (any, error) {
	// The result is empty if the header has no port.
	host, _, _ := net.SplitHostPort(r.http.Host)
	return iot.Object{"endpointAddress": cmp.Or(host, r.http.Host)}, nil
}

// shadowID has the parameters of the API calls on one shadow.
type shadowID struct {
	Thing string `json:"thingName"`
	// Name is the name of the shadow. It is empty for the thing's classic shadow, which has no
	// name.
	Name string `json:"name"`
}

// Charge counts a request to a shadow as a message of a client: for its rates, and in the usage of
// its tenant. It returns an error if a limit refuses the request.
func (v *Services) Charge(c *broker.Client, payload []byte) error {
	countReceived(c, payload)
	return brokerError(v.Broker.Visit(c).Charge(&store.Message{Payload: payload}))
}

// countReceived adds a message to the usage of the client's tenant. As with MQTT, it also counts if
// it is refused.
func countReceived(c *broker.Client, payload []byte) {
	c.Tenant.Add(broker.UseReceived, 1)
	c.Tenant.Add(broker.UseReceivedBytes, int64(len(payload)))
}

// shadowHandler returns the handler for shadow.Get, shadow.Update or shadow.Delete.
func (v *Services) shadowHandler(operation string) handler {
	return withRawBody(requestHandler(func(r *request, in *shadowID) (any, error) {
		if err := v.Charge(r.client, r.body); err != nil {
			return nil, err
		}
		return v.Shadows.Do(r.Call,
			shadow.Request{Thing: in.Thing, Name: in.Name, Operation: operation, Payload: r.body})
	}))
}

func (v *Services) listShadows(c iot.Call, in *registry.ThingPage) (iot.Object, error) {
	all, err := v.Shadows.Names(c, in.Name)
	page, next := registry.PageOf(all, in.Page)
	return iot.Object{"results": page, "timestamp": clock.Now().Unix()}.With("nextToken", next), err
}

// brokerError returns a refusal of the broker as AWS's error. err may be nil.
func brokerError(err error) error {
	switch code, ok := errors.AsType[mqtt.ReasonCode](err); {
	case !ok || code == mqtt.ServerUnavailable || code == mqtt.ServerBusy:
		return err
	case code == mqtt.NotAuthorized:
		return iot.Forbidden.Errorf("the rules or a policy deny it, or the topic is reserved")
	case code == mqtt.QuotaExceeded || code == mqtt.MessageRateTooHigh:
		return iot.Throttling.Errorf("a limit is reached, such as a rate or the tenant's stored, " +
			"or a queue is full")
	default:
		return iot.InvalidRequest.Errorf("the broker refuses it: %v", code)
	}
}

// topicName has the parameters of the API calls on one topic.
type topicName struct {
	// Topic is without the tenant's prefix.
	Topic string `json:"topic"`
}

// withTenantPrefix checks the topic, and returns it with the prefix of the caller's tenant.
func (t topicName) withTenantPrefix(r *request) (string, error) {
	if err := topic.ValidName(t.Topic); err != nil || broker.IsControl([]byte(t.Topic)) {
		return "", iot.InvalidRequest.Errorf("expected a topic without wildcards, not %.80q", t.Topic)
	}
	return broker.TenantPrefix(r.Tenant) + t.Topic, nil
}

// propertyParams are the parameters that become MQTT 5 properties of these names, unless they are
// empty.
type propertyParams struct {
	ContentType   string `json:"contentType"`
	ResponseTopic string `json:"responseTopic"`
}

// publication has the parameters of the API call Publish. The payload is the body of the request.
type publication struct {
	topicName
	// QoS is 0 or 1.
	QoS int `json:"qos"`
	// Retain makes the message the topic's retained message.
	Retain bool `json:"retain"`
	propertyParams
	// ExpirySeconds is the lifetime of the message. Zero means that it does not expire.
	ExpirySeconds int64 `json:"messageExpiry"`
}

func (v *Services) publish(r *request, in *publication) (any, error) {
	name, err := in.withTenantPrefix(r)
	if in.QoS < 0 || in.QoS > 1 || in.ExpirySeconds < 0 || in.ExpirySeconds > math.MaxUint32 {
		err = iot.InvalidRequest.Errorf("expected the qos 0 or 1, and a messageExpiry in seconds")
	}
	if err != nil {
		return nil, err
	}
	properties, err := in.properties(r)
	if err != nil {
		return nil, iot.InvalidRequest.Errorf("the properties of the message: %v", err)
	}
	countReceived(r.client, r.body)
	if r.Tenant != "" && broker.Reserved([]byte(in.Topic)) {
		return nil, brokerError(mqtt.NotAuthorized)
	}
	m := store.Message{
		Topic: name, Payload: r.body, Properties: properties, QoS: byte(in.QoS), Retain: in.Retain,
	}
	if in.ExpirySeconds > 0 {
		m.Expires = clock.Now().UnixMilli() + 1000*in.ExpirySeconds
	}
	return nil, brokerError(v.Broker.Visit(r.client).Publish(r, m))
}

// properties returns the encoded MQTT 5 properties from the request's parameters and headers.
func (in *propertyParams) properties(r *request) ([]byte, error) {
	var p mqtt.Properties
	var users []map[string]string
	header := func(name string) string { return r.http.Header.Get("X-Amz-Mqtt5-" + name) }
	text, err := base64.StdEncoding.DecodeString(header("User-Properties"))
	if len(text) > 0 {
		if err := iot.CheckDepth(text); err != nil {
			return nil, err
		}
	}
	if err != nil {
		return nil, err
	}
	if len(text) > 0 {
		if err := json.Unmarshal(text, &users); err != nil {
			return nil, err
		}
	}
	for _, user := range users {
		for name, value := range user {
			p.AddUser(name, value)
		}
	}
	correlation, correlationErr := base64.StdEncoding.DecodeString(header("Correlation-Data"))
	if len(correlation) > 0 {
		p.SetCorrelationData(correlation)
	}
	if header("Payload-Format-Indicator") == "UTF8_DATA" {
		p.SetPayloadFormat(1)
	}
	if in.ContentType != "" {
		p.SetContentType(in.ContentType)
	}
	if in.ResponseTopic != "" {
		p.SetResponseTopic(in.ResponseTopic)
		if err := topic.ValidName(in.ResponseTopic); err != nil {
			return nil, err
		}
	}
	if correlationErr != nil {
		return nil, correlationErr
	}
	// Headers and the query are too short to overflow a field. Decoding checks the values.
	out := p.AppendForwarded(nil)
	return out, new(mqtt.Properties).DecodeForwarded(out)
}

// retainedSummary describes a retained message without its payload.
func retainedSummary(m *store.Message, r *request) iot.Object {
	return iot.Object{
		"topic": m.Topic[len(broker.TenantPrefix(r.Tenant)):], "qos": m.QoS,
		"lastModifiedTime": m.Accepted, "payloadSize": len(m.Payload),
	}
}

func (v *Services) getRetained(r *request, in *topicName) (any, error) {
	name, err := in.withTenantPrefix(r)
	if err != nil {
		return nil, err
	}
	m, err := v.Broker.Visit(r.client).Retained(r, name)
	if m == nil && err != nil {
		return nil, brokerError(err)
	}
	if m == nil {
		return nil, iot.Missing("retained message on", in.Topic)
	}
	return retainedSummary(m, r).With("payload", m.Payload).
		With("userProperties", userProperties(m)), nil
}

// userProperties returns the user properties of a message as AWS's API has them: a JSON list of
// objects with one member each, in base64. It returns "" if there are none.
func userProperties(m *store.Message) string {
	var p mqtt.Properties
	// The broker has checked the properties when it accepted the message.
	_ = p.DecodeForwarded(m.Properties)
	var all []iot.Object
	for _, user := range p.User {
		all = append(all, iot.Object{string(user.Name): string(user.Value)})
	}
	if all == nil {
		return ""
	}
	// Encoding strings cannot fail.
	text, _ := plainjson.Marshal(all)
	return base64.StdEncoding.EncodeToString(text)
}

func (v *Services) listRetained(r *request, in *iot.Page) (any, error) {
	prefix := broker.TenantPrefix(r.Tenant)
	items := []iot.Object{}
	next := ""
	after, err := base64.StdEncoding.DecodeString(in.NextToken)
	if err != nil {
		return nil, iot.InvalidRequest.Errorf("expected the token of the previous page")
	}
	for m := range v.Broker.Retained().Reporting(&err).Match(prefix+"#", prefix+string(after)) {
		if len(items) == in.Size() {
			next = base64.StdEncoding.EncodeToString([]byte(items[len(items)-1]["topic"].(string)))
			break
		}
		q := broker.Access{Action: broker.ActionReceive, Topic: []byte(m.Topic), Retain: true}
		if len(m.Topic) > len(prefix) && m.Topic[len(prefix)] != '$' &&
			v.Broker.Visit(r.client).Authorize(r, q) == nil {
			items = append(items, retainedSummary(m, r))
		}
	}
	return iot.Object{"retainedTopics": items}.With("nextToken", next), err
}
