package flow_test

import (
	"errors"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/flow"
	"github.com/uniomq/unio/mqtt"
)

func TestBasicIngestReachesOneFlowAlone(t *testing.T) {
	t.Parallel()
	s := beginFleet(t, t.TempDir(), true, nil,
		toOut("from", "SELECT n, topic() AS t FROM 'a', '$aws/rules/from/#' WHERE topic(1) <> 'no'")+
			toOut("none", "SELECT topic() AS t")+toOut("spy", "SELECT * FROM '$aws/rules/#'"))
	defer s.end()
	out, spy := s.connect("out", "out"), s.connect("spy", "$aws/rules/#", "$share/g/$aws/rules/#")
	dev := s.connect("dev")
	for _, name := range []string{"from/no", "from/b/c", "from/d"} {
		if code := dev.PublishPacket(mqtt.Publish{
			Topic: []byte("$aws/rules/" + name), Payload: []byte(`{"n":1}`), QoS: 1, Retain: true,
		}); code != mqtt.Success {
			t.Errorf("%s: %v", name, code)
		}
	}
	s.gets(out, `out {"n":1,"t":"b/c"}`, `out {"n":1,"t":"d"}`)
	dev.Publish("$aws/rules/none/e", "{}", 0)
	s.gets(out, `out {"t":"e"}`)
	dev.Publish("a", `{"n":2}`, 1)
	s.gets(out, `out {"n":2,"t":"a"}`)
	if got := spy.Ping(); len(got) > 0 {
		t.Errorf("a subscriber has got %s", got[0].Topic)
	}
	if n := s.flows.List()[2].Actions[0].Matched; n != 0 {
		t.Errorf("another flow has got %d", n)
	}
	if s.broker.Retained().Get("$aws/rules/from/d") != nil {
		t.Error("it is retained")
	}
}

func TestBasicIngestRefusesWhatNoFlowGets(t *testing.T) {
	t.Parallel()
	s := beginFleet(t, t.TempDir(), true, nil,
		toOut("f", "SELECT * FROM 'a'")+toOut("events", "SELECT * FROM '$aws/events/thing/#'"))
	defer s.end()
	dev := s.connect("dev")
	refused := func(name string, want mqtt.ReasonCode) {
		t.Helper()
		before := s.broker.Stats().Dropped[broker.DropRefused]
		code := dev.Publish("$aws/rules/"+name, "{}", 1)
		if n := s.broker.Stats().Dropped[broker.DropRefused] - before; code != want || n != 1 {
			t.Errorf("%s gets %v, and counts %d times", name, code, n)
		}
	}
	for _, name := range []string{"unknown/a", "", "f/$events/client/connected", "events/a"} {
		refused(name, mqtt.TopicNameInvalid)
	}
	if err := s.flows.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	s.broker.RemoveSession("$flow/f/publish") // as before a new flow has opened it
	refused("f/a", mqtt.ImplementationSpecificError)
}

func TestBasicIngestOutlivesTheBroker(t *testing.T) {
	t.Parallel()
	dir, name := t.TempDir(), flow.Qualified("acme", "f")
	s := beginFleet(t, dir, true, nil, "")
	const sql = "SELECT topic() AS t FROM '#' WHERE topic() <> 'out'"
	if err := errors.Join(s.set(name, sql), s.flows.SetPaused(name, true)); err != nil {
		t.Fatal(err)
	}
	s.publish("$tenant/acme/$aws/rules/f/a", "{}")
	s.publish("$tenant/acme/$aws/rules/f/b", "{}")
	s.end()
	s = beginFleet(t, dir, true, nil, "")
	defer s.end()
	out := s.connect("out", "$tenant/acme/out")
	if err := s.flows.SetPaused(name, false); err != nil {
		t.Fatal(err)
	}
	s.gets(out, `$tenant/acme/out {"t":"a"}`, `$tenant/acme/out {"t":"b"}`)
}

func TestWithoutThingsOnlyAFlowWithoutFromHasBasicIngest(t *testing.T) {
	t.Parallel()
	s := beginFleet(t, t.TempDir(), false, nil,
		toOut("all", "SELECT topic() AS t FROM '$aws/rules/x/#'")+
			toOut("from", "SELECT * FROM 'a'")+toOut("none", "SELECT topic() AS t"))
	defer s.end()
	out, dev := s.connect("out", "out"), s.connect("dev")
	if code := dev.Publish("$aws/rules/from/a", "{}", 1); code != mqtt.NoMatchingSubscribers {
		t.Errorf("got %v", code)
	}
	dev.Publish("$aws/rules/none/a", "{}", 1)
	s.gets(out, `out {"t":"a"}`)
	dev.Publish("$aws/rules/x/a", "{}", 1)
	s.gets(out, `out {"t":"$aws/rules/x/a"}`)
}
