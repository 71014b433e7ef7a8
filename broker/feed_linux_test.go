package broker

import (
	"testing"

	"github.com/uniomq/unio/internal/testkit/memnet"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/memory"
)

// feeding is a store that gives the test the functions with which a store adds data to the broker.
type feeding struct {
	store.Store
	store.Recovery
}

func (f *feeding) Start(wake func([]any), r store.Recovery) error {
	f.Recovery = r
	return f.Store.Start(wake, r)
}

// TestStoreCanAddSessionsWhileTheBrokerRuns adds sessions and retained messages while the broker
// runs, as a store does that gets them from another node.
func TestStoreCanAddSessionsWhileTheBrokerRuns(t *testing.T) {
	t.Parallel()
	f := &feeding{Store: memory.New()}
	b := newBroker(t, Options{Store: f})
	l := memnet.Listen()
	serveOn(t, b, l)
	nc, err := l.Dial()
	if err != nil {
		t.Fatal(err)
	}
	exchange(t, nc, &mqtt.Connect{ClientID: "here", CleanStart: true})
	exchange(t, nc,
		&mqtt.Subscribe{PacketID: 1, Subscriptions: []mqtt.Subscription{{Filter: "before/#"}}})

	for _, payload := range []string{"first", "second"} {
		if err := f.Retained(&store.Message{Topic: "t", Payload: []byte(payload)}); err != nil {
			t.Fatal(err)
		}
	}
	if s := b.Stats(); s.Retained != 1 || s.RetainedBytes != int64(len("second")) {
		t.Errorf("%d messages are retained, of %d bytes", s.Retained, s.RetainedBytes)
	}
	if _, err := nc.Write((&mqtt.Subscribe{
		PacketID: 2, Subscriptions: []mqtt.Subscription{{Filter: "t"}},
	}).Append(nil, mqtt.V5)); err != nil {
		t.Fatal(err)
	}
	if a, ok := next(t, nc).(*mqtt.Suback); !ok {
		t.Errorf("got %+v", a)
	}
	if m, ok := next(t, nc).(*mqtt.Publish); !ok || string(m.Payload) != "second" ||
		!m.Retain {
		t.Errorf("got %+v", m)
	}
	if err := f.Retained(&store.Message{Topic: "t"}); err != nil {
		t.Fatal(err)
	}
	if s := b.Stats(); s.Retained != 0 || s.RetainedBytes != 0 {
		t.Errorf("%d messages are retained, of %d bytes", s.Retained, s.RetainedBytes)
	}

	moved := store.Session{
		ClientID: "moved", Subscriptions: []store.Subscription{{Filter: "a/#", Options: 1}},
	}
	if err := f.Session(moved); err != nil {
		t.Fatal(err)
	}
	if s := b.Stats(); s.Sessions != 2 || s.Subscriptions != 3 {
		t.Errorf("%d sessions with %d subscriptions", s.Sessions, s.Subscriptions)
	}
	moved.ClientID = "here"
	if err := f.Session(moved); err == nil {
		t.Error("the session of a connected client was replaced")
	}
}
