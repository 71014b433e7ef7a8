package world

import (
	"bytes"
	"fmt"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/simulator/history"
	"github.com/uniomq/unio/internal/simulator/plan"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/topic"
)

// The payload of a message is JSON, which a shadow accepts as an update.
const (
	idKey  = `"id":"`
	poison = `"poison":true`
)

// labelName is the name of the user property that a client with labels sets.
const labelName = "label"

func (c *client) newMessage(s plan.Step) *history.Message {
	c.lastNumber++
	m := &history.Message{
		ID: fmt.Sprint(c.ID, ".", c.lastNumber), Number: c.lastNumber, Topic: s.Topic, QoS: s.QoS,
		Retain: s.Retain, Clears: s.Do == plan.Clear, Poison: s.Poison, Value: s.Value,
		Delay: time.Duration(s.Delay) * time.Second, Answered: history.Never,
		Lifetime: time.Duration(s.Expiry) * time.Second,
	}
	if m.Lifetime < time.Hour {
		m.Expiry = m.Lifetime
	}
	m.Payload = payloadOf(m, s.Padding)
	if c.Labels {
		var p mqtt.Properties
		setLabel(&p, m.ID)
		m.Label = labelOf(&p)
	}
	return m
}

func payloadOf(m *history.Message, padding int) string {
	switch {
	case m.Clears:
		return ""
	case topic.Match(plan.ShadowRequests, m.Topic):
		return fmt.Sprintf(`{"state":{"reported":{%s%s"}}}`, idKey, m.ID)
	}
	return fmt.Sprintf(`{%s%s","v":%d,"poison":%t,"padding":"%s"}`,
		idKey, m.ID, m.Value, m.Poison, strings.Repeat(".", padding))
}

// setProperties sets those that a broker must pass on with a message.
func setProperties(p *mqtt.Properties, m *history.Message) {
	if m.Label != "" {
		setLabel(p, m.ID)
	}
	if m.Lifetime > 0 {
		p.SetMessageExpiry(uint32(m.Lifetime / time.Second))
	}
}

func setLabel(p *mqtt.Properties, id string) {
	p.SetContentType("text/" + id)
	p.SetCorrelationData([]byte(id))
	p.AddUser(labelName, id)
}

// labelOf returns the text of the properties that setLabel sets. It is empty if there are none.
func labelOf(p *mqtt.Properties) string {
	return strings.TrimSpace(
		fmt.Sprintf("%s %s %s", p.ContentType, p.CorrelationData, userProperty(p, labelName)))
}

func userProperty(p *mqtt.Properties, name string) (value string) {
	for _, property := range p.User {
		if string(property.Name) == name {
			value += string(property.Value)
		}
	}
	return value
}

func newDelivery(topic string, payload []byte, at time.Duration) *history.Delivery {
	_, rest, _ := bytes.Cut(payload, []byte(idKey))
	id, _, _ := bytes.Cut(rest, []byte(`"`))
	return &history.Delivery{
		ID: string(id), Topic: topic, Payload: string(payload), Lifetime: history.Never, At: at,
		Acked: history.Never,
	}
}
