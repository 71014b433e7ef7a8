package broker_test

import (
	"errors"
	"net"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/mqtt"
)

func TestAdmitCountsThoseThatWait(t *testing.T) {
	t.Parallel()
	b, l := serve(t, broker.Options{Limits: broker.Limits{MaxUnaccepted: 2}})
	remote := &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1)}
	for range 2 {
		if err := b.Admit(remote, l.Addr(), false); err != nil {
			t.Fatal(err)
		}
		b.AddWaiting(1)
	}
	if err := b.Admit(remote, l.Addr(), true); !errors.Is(err, broker.ErrUnaccepted) ||
		b.Stats().Refused != 1 {
		t.Errorf("a third one: %v, and %d are refused", err, b.Stats().Refused)
	}
	nc := dial(t, l, mqtt.V5).nc
	c := servertest.NewClient(t, nc, mqtt.V5)
	if ack, err := c.TryConnect(mqtt.Connect{Version: mqtt.V5}); err == nil {
		t.Errorf("a client of a listener gets %+v", ack)
	}
	b.AddWaiting(-1)
	if err := b.Admit(remote, l.Addr(), false); err != nil {
		t.Errorf("after one has gone: %v", err)
	}
}

func TestRefuseQoSAndNoAliasesAreInCONNACK(t *testing.T) {
	t.Parallel()
	b, _ := serve(t, broker.Options{})
	for _, refuse := range []byte{1, 2} {
		o := broker.ListenerOptions{RefuseQoS: refuse, MaxTopicAlias: broker.NoAliases}
		l := listenWith(t, b, o)
		_, ack := connect(t, l, mqtt.Connect{Version: mqtt.V5})
		if p := &ack.Properties; !p.Has(mqtt.PropMaximumQoS) || p.MaximumQoS != refuse-1 ||
			p.Has(mqtt.PropTopicAliasMaximum) {
			t.Errorf("RefuseQoS %d: %+v", refuse, p)
		}
	}
}
