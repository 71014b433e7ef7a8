package trace

import "github.com/uniomq/unio/mqtt"

// A property is one property of a packet. Its value is a number, a bool, a string, or a list.
type property struct {
	name  string
	value any
}

// userProperty is a user property in JSON.
type userProperty struct {
	Name  string `json:"name"`
	Value string `json:"value"`
}

// propertyTable has all properties. The names are near those of the specification.
var propertyTable = []struct {
	id    mqtt.PropertyID
	name  string
	value func(*mqtt.Properties) any
}{
	{mqtt.PropPayloadFormat, "payload_format_indicator", func(p *mqtt.Properties) any {
		return p.PayloadFormat
	}},
	{mqtt.PropMessageExpiry, "message_expiry_interval", func(p *mqtt.Properties) any {
		return p.MessageExpiry
	}},
	{mqtt.PropContentType, "content_type", func(p *mqtt.Properties) any {
		return string(p.ContentType)
	}},
	{mqtt.PropResponseTopic, "response_topic", func(p *mqtt.Properties) any {
		return string(p.ResponseTopic)
	}},
	{mqtt.PropCorrelationData, "correlation_data", func(p *mqtt.Properties) any {
		return string(p.CorrelationData)
	}},
	{mqtt.PropSubscriptionID, "subscription_identifiers", func(p *mqtt.Properties) any {
		return p.SubscriptionIDs
	}},
	{mqtt.PropSessionExpiry, "session_expiry_interval", func(p *mqtt.Properties) any {
		return p.SessionExpiry
	}},
	{mqtt.PropAssignedClientID, "assigned_client_identifier", func(p *mqtt.Properties) any {
		return string(p.AssignedClientID)
	}},
	{mqtt.PropServerKeepAlive, "server_keep_alive", func(p *mqtt.Properties) any {
		return p.ServerKeepAlive
	}},
	{mqtt.PropAuthMethod, "authentication_method", func(p *mqtt.Properties) any {
		return string(p.AuthMethod)
	}},
	{mqtt.PropAuthData, "authentication_data", func(p *mqtt.Properties) any {
		return string(p.AuthData)
	}},
	{mqtt.PropRequestProblemInfo, "request_problem_information", func(p *mqtt.Properties) any {
		return p.RequestProblemInfo != 0
	}},
	{mqtt.PropWillDelay, "will_delay_interval", func(p *mqtt.Properties) any {
		return p.WillDelay
	}},
	{mqtt.PropRequestResponseInfo, "request_response_information", func(p *mqtt.Properties) any {
		return p.RequestResponseInfo != 0
	}},
	{mqtt.PropResponseInfo, "response_information", func(p *mqtt.Properties) any {
		return string(p.ResponseInfo)
	}},
	{mqtt.PropServerReference, "server_reference", func(p *mqtt.Properties) any {
		return string(p.ServerReference)
	}},
	{mqtt.PropReasonString, "reason_string", func(p *mqtt.Properties) any {
		return string(p.ReasonString)
	}},
	{mqtt.PropReceiveMaximum, "receive_maximum", func(p *mqtt.Properties) any {
		return p.ReceiveMaximum
	}},
	{mqtt.PropTopicAliasMaximum, "topic_alias_maximum", func(p *mqtt.Properties) any {
		return p.TopicAliasMaximum
	}},
	{mqtt.PropTopicAlias, "topic_alias", func(p *mqtt.Properties) any {
		return p.TopicAlias
	}},
	{mqtt.PropMaximumQoS, "maximum_qos", func(p *mqtt.Properties) any {
		return p.MaximumQoS
	}},
	{mqtt.PropRetainAvailable, "retain_available", func(p *mqtt.Properties) any {
		return p.RetainAvailable != 0
	}},
	{mqtt.PropUser, "user_properties", func(p *mqtt.Properties) any {
		all := make([]userProperty, len(p.User))
		for i, u := range p.User {
			all[i] = userProperty{string(u.Name), string(u.Value)}
		}
		return all
	}},
	{mqtt.PropMaximumPacketSize, "maximum_packet_size", func(p *mqtt.Properties) any {
		return p.MaximumPacketSize
	}},
	{mqtt.PropWildcardAvailable, "wildcards_available", func(p *mqtt.Properties) any {
		return p.WildcardAvailable != 0
	}},
	{mqtt.PropSubscriptionIDAvailable, "identifiers_available", func(p *mqtt.Properties) any {
		return p.SubscriptionIDAvailable != 0
	}},
	{mqtt.PropSharedAvailable, "shared_available", func(p *mqtt.Properties) any {
		return p.SharedAvailable != 0
	}},
}

// list returns the properties that are present.
func list(p *mqtt.Properties) (all []property) {
	if p == nil || p.Empty() {
		return nil
	}
	for _, e := range propertyTable {
		if p.Has(e.id) {
			all = append(all, property{e.name, e.value(p)})
		}
	}
	return all
}

// propertiesOf returns the properties of a packet, or nil if its type has none.
func propertiesOf(p mqtt.Packet) *mqtt.Properties {
	switch p := p.(type) {
	case *mqtt.Connect:
		return &p.Properties
	case *mqtt.Connack:
		return &p.Properties
	case *mqtt.Publish:
		return &p.Properties
	case *mqtt.Ack:
		return &p.Properties
	case *mqtt.Subscribe:
		return &p.Properties
	case *mqtt.Suback:
		return &p.Properties
	case *mqtt.Unsubscribe:
		return &p.Properties
	case *mqtt.Unsuback:
		return &p.Properties
	case *mqtt.Disconnect:
		return &p.Properties
	case *mqtt.Auth:
		return &p.Properties
	}
	return nil
}
