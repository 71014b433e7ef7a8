package awsapi

import (
	"cmp"
	"errors"
	"strings"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/admin/direct"
	"github.com/uniomq/unio/internal/lib/problem"
	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/registry"
	"github.com/uniomq/unio/store"
)

const sendDirectMessage = "SendDirectMessage"

// directMessage has the parameters of the API call SendDirectMessage. The payload is the body of
// the request.
type directMessage struct {
	ClientID string `json:"clientId"`
	topicName
	propertyParams
	// Confirmation sends the message at QoS 1, and waits for its PUBACK.
	Confirmation bool `json:"confirmation"`
	// TimeoutSeconds limits that wait. Zero means the default.
	TimeoutSeconds int `json:"timeout"`
}

func (v *Services) sendDirect(r *request, in *directMessage) (any, error) {
	d, err := v.acceptDirect(r, in)
	if err != nil {
		return nil, err
	}
	defer v.Shards.PauseRequest(r.Call)()
	to := direct.Client{ID: in.ClientID, MountPoint: broker.TenantPrefix(r.Tenant)}
	out, err := v.Direct.Send(r, direct.Request{To: to, Direct: d})
	if p, ok := errors.AsType[*problem.Problem](err); ok {
		return nil, cmp.Or(kindsOfRefusals[p.Code], iot.InvalidRequest).Errorf("%s", p.Detail)
	}
	switch out.Result {
	case direct.NotConnected:
		return nil, iot.NotFound.Errorf("%s", out.Reason)
	case direct.Denied:
		return nil, iot.Forbidden.Errorf("%s", out.Reason)
	case direct.Unknown:
		return nil, iot.GatewayTimeout.Errorf("%s", out.Reason)
	default:
		return iot.Object{"message": "OK", "traceId": registry.NewID()}, err
	}
}

var kindsOfRefusals = map[string]iot.Kind{
	direct.CodeBusy: iot.Throttling, direct.CodeTooLarge: iot.TooLarge,
	direct.CodeNodeMissing: iot.Unavailable,
}

// acceptDirect checks a message for one client, and charges it to the caller.
func (v *Services) acceptDirect(r *request, in *directMessage) (d broker.Direct, _ error) {
	name, err := in.withTenantPrefix(r)
	if err != nil {
		return d, err
	}
	// The client would take a message below $ for one of the broker, such as a shadow's delta.
	if strings.HasPrefix(in.Topic, "$") || strings.HasPrefix(in.ClientID, "$") ||
		strings.ContainsRune(in.ClientID, 0) {
		return d, iot.InvalidRequest.Errorf("expected a client id and a topic that begin with no $")
	}
	d = broker.Direct{Topic: in.Topic, Payload: r.body, Timeout: direct.DefaultTimeout}
	if in.Confirmation {
		if in.TimeoutSeconds < 0 || in.TimeoutSeconds > int(direct.MaxTimeout/time.Second) {
			return d, iot.InvalidRequest.Errorf("expected a timeout from 1 to 15 seconds")
		}
		d.QoS, d.Timeout = 1, cmp.Or(time.Duration(in.TimeoutSeconds)*time.Second, d.Timeout)
	}
	m := store.Message{Topic: name, Payload: r.body}
	m.Properties, err = in.properties(r)
	if err != nil {
		return d, iot.InvalidRequest.Errorf("the properties of the message: %v", err)
	}
	countReceived(r.client, r.body)
	visit := v.Broker.Visit(r.client)
	if err := visit.Charge(&m); err != nil {
		return d, brokerError(err)
	}
	publishing := broker.Access{
		Action: broker.ActionPublish, Topic: []byte(name), QoS: d.QoS, Size: len(r.body),
	}
	if err := visit.Authorize(r, publishing); err != nil {
		return d, brokerError(err)
	}
	d.Properties = m.Properties // Charge may have changed the Response Topic.
	return d, nil
}
