package broker_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/memory"
)

// masked lets nobody but "admin" see secrets, and shows everybody who has got a message.
func masked(to *broker.Client, p *mqtt.Publish) bool {
	switch {
	case to.ID == "admin":
		return true
	case bytes.HasPrefix(p.Topic, []byte("secret/")):
		return false
	}
	p.Payload = append([]byte("for "+to.ID+": "), p.Payload...)
	p.Properties.User = append(p.Properties.User,
		mqtt.UserProperty{Name: []byte("to"), Value: []byte(to.ID)})
	p.Properties.Set(mqtt.PropUser)
	p.QoS, p.PacketID = 2, 77 // without effect
	return true
}

func show(p *mqtt.Publish) string {
	text := fmt.Sprintf("%s q%d %.30s", p.Topic, p.QoS, p.Payload)
	for _, u := range p.Properties.User {
		text += fmt.Sprintf(" %s=%s", u.Name, u.Value)
	}
	if p.Properties.Has(mqtt.PropMessageExpiry) {
		text += " expires"
	}
	return text
}

func TestADeliveryFuncChangesWhatOneClientGets(t *testing.T) {
	t.Parallel()
	var dropped []string
	b, l := serve(t, broker.Options{
		Store: memory.New(), Deliveries: []broker.DeliveryFunc{masked},
		Events: broker.Events{Dropped: func(id string, cause broker.DropCause, topic string) {
			dropped = append(dropped, fmt.Sprint(id, " ", cause, " ", topic))
		}},
	})
	later, _ := connect(t, l, stored("later"))
	later.subscribe("#")
	_ = later.nc.Close()
	admin, _ := connect(t, l, clean("admin"))
	admin.subscribe("#")
	old := clean("old")
	old.Version = mqtt.V311
	guest, _ := connect(t, l, old)
	guest.subscribe("#")

	large := strings.Repeat("x", 100_000)
	for _, m := range []store.Message{
		{Topic: "a", Payload: []byte("one")},
		{Topic: "secret/a", Payload: []byte("two"), QoS: 1},
		{Topic: "b", Payload: []byte("three"), QoS: 1, Retain: true},
		{Topic: "c", Payload: []byte(large), QoS: 1},
	} {
		inject(t, b, &m)
	}
	expect := func(c *client, want ...string) {
		t.Helper()
		for _, w := range want {
			m := c.message()
			if got := show(m); got != w {
				t.Errorf("got %s, want %s", got, w)
			}
			if m.QoS > 0 {
				c.send(&mqtt.Ack{Kind: mqtt.PUBACK, PacketID: m.PacketID})
			}
		}
		c.quiet()
	}
	expect(admin, "a q0 one", "secret/a q1 two", "b q1 three", "c q1 "+large[:30])
	expect(guest, "a q0 for old: one", "b q1 for old: three", "c q1 for old: "+large[:21])
	later, _ = connect(t, l, stored("later"))
	expect(later, "b q1 for later: three to=later", "c q1 for later: "+large[:19]+" to=later")
	guest.subscribe("b") // retained
	expect(guest, "b q1 for old: three")
	want := "[old refused secret/a later refused secret/a]"
	if got := fmt.Sprint(dropped); got != want {
		t.Errorf("dropped %s, want %s", got, want)
	}
}

func TestADeliveryFuncSeesTheProperties(t *testing.T) {
	t.Parallel()
	_, l := serve(t, broker.Options{Deliveries: []broker.DeliveryFunc{masked}})
	c, _ := connect(t, l, clean("c"))
	c.subscribe("a")
	p := &mqtt.Publish{Topic: []byte("a"), Payload: []byte("x")}
	p.Properties.User = []mqtt.UserProperty{{Name: []byte("k"), Value: []byte("v")}}
	p.Properties.Set(mqtt.PropUser)
	p.Properties.SetMessageExpiry(100)
	c.send(p)
	if got, want := show(c.message()), "a q0 for c: x k=v to=c expires"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// TestAPanicOfADeliveryFuncConcernsOneClient has the publisher go on.
func TestAPanicOfADeliveryFuncConcernsOneClient(t *testing.T) {
	t.Parallel()
	b, err := broker.New(broker.Options{
		Deliveries: []broker.DeliveryFunc{func(to *broker.Client, _ *mqtt.Publish) bool {
			if to.ID == "bad" {
				panic("bad")
			}
			return true
		}},
	})
	if err != nil {
		t.Fatal(err)
	}
	l := listen(t, b)
	bad, _ := connect(t, l, clean("bad"))
	bad.subscribe("a")
	good, _ := connect(t, l, clean("good"))
	good.subscribe("a")
	good.send(&mqtt.Publish{Topic: []byte("a")})
	if m := good.message(); string(m.Topic) != "a" {
		t.Errorf("got %+v", m)
	}
	if d, ok := bad.read().(*mqtt.Disconnect); !ok || d.Reason != mqtt.ImplementationSpecificError {
		t.Errorf("got %+v", d)
	}
	if n := b.Stats().Panics; n != 1 {
		t.Errorf("%d panics", n)
	}
}
