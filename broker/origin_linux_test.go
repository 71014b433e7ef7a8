package broker

import (
	"context"
	"errors"
	"sync"
	"testing"

	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// sources is an Interceptor that records the Source of each message. It refuses the topic
// "refused", takes "taken", and changes the topic "from" to "to".
type sources struct {
	mu   sync.Mutex
	seen map[string]Source
}

func (s *sources) Intercept(from Source, p *mqtt.Publish) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.seen[string(p.Topic)] = from
	switch string(p.Topic) {
	case "refused":
		return mqtt.QuotaExceeded
	case "taken":
		return ErrTaken
	case "from":
		if p.QoS != 1 || string(p.Properties.ContentType) != "text" {
			return errors.New("not the message that was published")
		}
		p.Topic = []byte("to")
	}
	return nil
}

func TestInterceptorsAreAskedAboutMessagesOfEachOrigin(t *testing.T) {
	t.Parallel()
	s := &sources{seen: make(map[string]Source)}
	b, dial := serveSockets(t, Options{Interceptors: []Interceptor{s}}, false)
	nc := dial()
	exchange(t, nc, &mqtt.Connect{ClientID: "sub", CleanStart: true})
	exchange(t, nc, &mqtt.Subscribe{PacketID: 1, Subscriptions: []mqtt.Subscription{{Filter: "#"}}})
	arrives := func(topic string) {
		t.Helper()
		if m, ok := next(t, nc).(*mqtt.Publish); !ok || string(m.Topic) != topic {
			t.Errorf("got %+v, want %s", m, topic)
		}
	}

	dying := dial()
	exchange(t, dying,
		&mqtt.Connect{ClientID: "c", CleanStart: true, Will: &mqtt.Will{Topic: "will"}})
	if _, err := dying.Write((&mqtt.Publish{Topic: []byte("client")}).Append(nil, mqtt.V5)); err !=
		nil {
		t.Fatal(err)
	}
	arrives("client")
	_ = dying.Close()
	arrives("will")

	var properties mqtt.Properties
	properties.SetContentType("text")
	for _, p := range []struct {
		m     store.Message
		want  error
		there string
	}{
		{store.Message{Topic: "program"}, nil, "program"},
		{store.Message{Topic: "refused"}, mqtt.QuotaExceeded, ""},
		{store.Message{Topic: "taken"}, nil, ""},
		{
			store.Message{Topic: "from", QoS: 1, Properties: properties.AppendForwarded(nil)},
			nil,
			"to",
		},
		{
			store.Message{Topic: "bridge", Origin: store.OriginBridge, Hops: store.MaxHops},
			nil,
			"bridge",
		},
		{
			store.Message{Topic: "circle", Origin: store.OriginBridge, Hops: store.MaxHops + 1},
			ErrTooManyHops, "",
		},
		// another node has decided
		{store.Message{Topic: "refused", Origin: store.OriginNode}, nil, "refused"},
	} {
		if err := b.Publish(&p.m); !errors.Is(err, p.want) {
			t.Errorf("%s: %v, want %v", p.m.Topic, err, p.want)
		}
		if p.there != "" {
			arrives(p.there)
		}
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	for topic, want := range map[string]Source{
		"client": {Origin: store.OriginClient}, "will": {Origin: store.OriginWill},
		"program": {Origin: store.OriginEmbedder},
		"bridge":  {Origin: store.OriginBridge, Hops: store.MaxHops},
	} {
		got, ok := s.seen[topic]
		client := got.Client != nil && got.Client.ID == "c"
		if client != (topic == "client" || topic == "will") {
			t.Errorf("%s is of client %+v", topic, got.Client)
		}
		got.Client = nil
		if !ok || got != want {
			t.Errorf("%s comes from %+v, want %+v", topic, got, want)
		}
	}
	if _, ok := s.seen["circle"]; ok {
		t.Error("an interceptor was asked about a message that goes round in a circle")
	}
}

// TestSessionEndsWhileAnInterceptorDelaysTheWill checks that the session of a client ends although
// an Interceptor has not decided about its will yet.
func TestSessionEndsWhileAnInterceptorDelaysTheWill(t *testing.T) {
	t.Parallel()
	w := &waiting{entered: make(chan struct{}), release: make(chan struct{})}
	b, dial := serveSockets(t, Options{Interceptors: []Interceptor{w}}, false)
	c := dial()
	exchange(t, c,
		&mqtt.Connect{ClientID: "c", CleanStart: true, Will: &mqtt.Will{Topic: "patience"}})
	_ = c.Close()
	<-w.entered
	exchange(t, dial(), &mqtt.Connect{ClientID: "c"}) // it would wait for the session
	close(w.release)
	if err := b.Shutdown(context.Background()); err != nil {
		t.Error(err)
	}
}

// TestMessagesKeepTheirOriginInMemory checks the origin of a retained and of a queued message.
func TestMessagesKeepTheirOriginInMemory(t *testing.T) {
	t.Parallel()
	b := newBroker(t, Options{})
	defer func() {
		if err := b.Shutdown(context.Background()); err != nil {
			t.Error(err)
		}
	}()
	if err := b.Publish(&store.Message{
		Topic: "t", Payload: []byte("x"), Retain: true, Origin: store.OriginFlow, Hops: 2,
	}); err != nil {
		t.Fatal(err)
	}
	r, ok := b.retained.Get("t")
	if !ok || r.Message.Origin != store.OriginFlow || r.Message.Hops != 2 {
		t.Errorf("got %+v", r)
	}
}
