package acl

import (
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/mqtt"
)

// peer is a client's connection to a broker.
type peer struct {
	*servertest.Client
	t      *testing.T
	client *broker.Client
}

// publish sends an empty message and returns the reason code of the acknowledgement.
func (p *peer) publish(name string) mqtt.ReasonCode {
	p.t.Helper()
	return p.Publish(name, "", 1)
}

// dial connects a client. The broker must accept it.
func dial(t *testing.T, address string, c *mqtt.Connect) *peer {
	t.Helper()
	return &peer{Client: servertest.MustConnect(t, servertest.Addr(address), *c), t: t}
}

// try connects a client and returns the broker's answer.
func try(t *testing.T, address string, c *mqtt.Connect) (*peer, mqtt.ReasonCode) {
	t.Helper()
	conn, ack := servertest.Connect(t, servertest.Addr(address), *c)
	return &peer{Client: conn, t: t}, ack.Reason
}

// received returns the topics of the messages that have arrived. The broker sends all messages of
// already acknowledged packets before it answers the PINGREQ.
func (p *peer) received() (topics []string) {
	p.t.Helper()
	for _, m := range p.Ping() {
		topics = append(topics, string(m.Topic))
		p.Acknowledge(m)
	}
	return topics
}
