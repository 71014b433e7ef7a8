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
	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/registry"
	"github.com/uniomq/unio/internal/things/shadow"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/topic"
)

type endpointQuery struct {
	Type string `json:"endpointType"` // all are at one host
}

func describeEndpoint(r *request, _ *endpointQuery) (any, error) {
	host, _, _ := net.SplitHostPort(r.http.Host) // it fails without a port
	return iot.Object{"endpointAddress": cmp.Or(host, r.http.Host)}, nil
}

type shadowID struct {
	Thing string `json:"thingName"`
	Name  string `json:"name"`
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

func (v *Services) onShadow(operation string) handler {
	return opaque(with(func(r *request, in *shadowID) (any, error) {
		if err := v.Charge(r.client, r.body); err != nil {
			return nil, err
		}
		return v.Shadows.Do(r.Call,
			shadow.Request{Thing: in.Thing, Name: in.Name, Operation: operation, Payload: r.body})
	}))
}

func (v *Services) listShadows(c iot.Call, in *registry.ThingPage) (iot.Object, error) {
	all, err := v.Shadows.Names(c, in.Name)
	page, next := registry.Slice(all, in.Page)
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
		return iot.Throttling.Errorf("a limit is reached, or a queue is full")
	default:
		return iot.InvalidRequest.Errorf("the broker refuses it: %v", code)
	}
}

type topicName struct {
	Topic string `json:"topic"`
}

// inside returns the topic with the prefix of the caller's tenant.
func (t topicName) inside(r *request) (string, error) {
	if err := topic.ValidName(t.Topic); err != nil || broker.IsControl([]byte(t.Topic)) {
		return "", iot.InvalidRequest.Errorf("expected a topic without wildcards, not %.80q", t.Topic)
	}
	return broker.TenantPrefix(r.Tenant) + t.Topic, nil
}

type publication struct {
	topicName
	QoS           int    `json:"qos"`
	Retain        bool   `json:"retain"`
	ContentType   string `json:"contentType"`
	ResponseTopic string `json:"responseTopic"`
	Expiry        int64  `json:"messageExpiry"`
}

func (v *Services) publish(r *request, in *publication) (any, error) {
	name, err := in.inside(r)
	if in.QoS < 0 || in.QoS > 1 || in.Expiry < 0 || in.Expiry > math.MaxUint32 {
		err = iot.InvalidRequest.Errorf("expected the qos 0 or 1, and a messageExpiry in seconds")
	}
	properties, wrong := in.properties(r)
	if err != nil || wrong != nil {
		return nil, cmp.Or(err, iot.InvalidRequest.Errorf("the properties of the message: %v",
			wrong))
	}
	countReceived(r.client, r.body)
	if r.Tenant != "" && broker.Reserved([]byte(in.Topic)) {
		return nil, brokerError(mqtt.NotAuthorized)
	}
	m := store.Message{
		Topic: name, Payload: r.body, Properties: properties, QoS: byte(in.QoS), Retain: in.Retain,
	}
	if in.Expiry > 0 {
		m.Expires = clock.Now().UnixMilli() + 1000*in.Expiry
	}
	return nil, brokerError(v.Broker.Visit(r.client).Publish(r, m))
}

func (in *publication) properties(r *request) ([]byte, error) {
	var p mqtt.Properties
	var users []map[string]string
	header := func(name string) string { return r.http.Header.Get("X-Amz-Mqtt5-" + name) }
	text, err := base64.StdEncoding.DecodeString(header("User-Properties"))
	if len(text) > 0 {
		if err := iot.CheckDepth(text); err != nil {
			return nil, err
		}
		err = cmp.Or(err, json.Unmarshal(text, &users))
	}
	for _, user := range users {
		for name, value := range user {
			p.AddUser(name, value)
		}
	}
	correlation, wrong := base64.StdEncoding.DecodeString(header("Correlation-Data"))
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
		err = cmp.Or(err, topic.ValidName(in.ResponseTopic))
	}
	out := p.AppendForwarded(nil) // headers and query are too short to overflow a field
	return out, cmp.Or(err, wrong, new(mqtt.Properties).DecodeForwarded(out))
}

func summary(m *store.Message, r *request) iot.Object {
	return iot.Object{
		"topic": m.Topic[len(broker.TenantPrefix(r.Tenant)):], "qos": m.QoS,
		"lastModifiedTime": m.Accepted, "payloadSize": len(m.Payload),
	}
}

func (v *Services) getRetained(r *request, in *topicName) (any, error) {
	name, err := in.inside(r)
	if err != nil {
		return nil, err
	}
	m, err := v.Broker.Visit(r.client).Retained(r, name)
	if m == nil {
		return nil, cmp.Or(brokerError(err), iot.Missing("retained message on", in.Topic))
	}
	return summary(m, r).With("payload", m.Payload), nil
}

func (v *Services) listRetained(r *request, in *iot.Page) (any, error) {
	prefix, items, next := broker.TenantPrefix(r.Tenant), []iot.Object{}, ""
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
			items = append(items, summary(m, r))
		}
	}
	return iot.Object{"retainedTopics": items}.With("nextToken", next), err
}
