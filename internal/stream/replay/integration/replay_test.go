package integration_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/stream/replay"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/store"
)

const replayPath = "/streams/plant/replay"

// awaitReplay returns the newest replay when it has a state. query may name a tenant.
func (s *site) awaitReplay(query, state string) replay.Replay {
	s.Helper()
	var list struct{ Items []replay.Replay }
	testenv.Eventually(s.T, func() error {
		s.do("GET", "/replays"+query, nil, &list)
		if len(list.Items) == 0 || list.Items[0].State != state {
			return fmt.Errorf("the replays are %+v", list.Items)
		}
		return nil
	})
	return list.Items[0]
}

func TestAReplayPublishesARangeInOrder(t *testing.T) {
	s := start(t)
	pub, sub := s.connect("pub"), s.connect("sub")
	sub.Subscribe("test/#", 0)
	count(pub, "plant/a", 1, 600)
	count(pub, "plant/b", 1, 5)
	s.do("POST", replayPath, object{"prefix": "test", "filter": "plant/a"}, nil)
	s.getsNumbers(sub, "test/plant/a", 1, 600)
	if r := s.awaitReplay("", replay.Finished); r.Published != 600 || r.Position.IsZero() {
		t.Errorf("got %+v", r)
	}
	s.do("POST", replayPath, object{"prefix": "test/", "to": "-1h"}, nil)
	if r := s.awaitReplay("", replay.Finished); r.Published != 0 {
		t.Errorf("got %+v", r)
	}
}

func TestAReplayOfARangeWithAGapIsIncomplete(t *testing.T) {
	s := start(t)
	s.do("PUT", "/streams/plant", object{"filters": []string{"plant/#"}, "max_bytes": "1M"}, nil)
	pub := s.connect("pub")
	count(pub, "plant/a", 1, 3)
	s.do("POST", replayPath, object{"prefix": "test"}, nil)
	if r := s.awaitReplay("", replay.Finished); r.Outcome() != replay.Finished {
		t.Errorf("without a gap, got %+v", r)
	}
	pub.Publish("plant/a", strings.Repeat("9", 900_000), 1) // It is too large for the stream.
	s.do("POST", replayPath, object{"prefix": "test"}, nil)
	r := s.awaitReplay("", replay.Finished)
	if r.Outcome() != replay.Incomplete || r.CutQoS != "any" || r.Published != 3 {
		t.Errorf("got %+v", r)
	}
}

func TestAReplayKeepsThePaceAndCanBeCancelled(t *testing.T) {
	s := start(t)
	sub, began := s.connect("sub", "test/#"), time.Now().Add(-time.Hour)
	for n, after := range []time.Duration{0, 3 * time.Second, 50 * time.Minute} {
		err := s.Broker().Publish(&store.Message{
			Topic: "plant/a", Payload: fmt.Append(nil, n), QoS: 1, Retain: true,
			Accepted: began.Add(after).UnixMilli(),
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	count(s.connect("pub"), "plant/b", 0, 0)
	var r replay.Replay
	began = time.Now()
	s.do("POST", replayPath, object{"prefix": "test/", "speed": 10}, &r)
	s.getsNumbers(sub, "test/plant/a", 0, 1)
	if took := time.Since(began); took < 300*time.Millisecond {
		t.Errorf("three seconds took %v", took)
	}
	s.do("DELETE", "/replays/"+r.ID, nil, &r)
	if r.State != replay.Cancelled || r.Published != 2 {
		t.Errorf("got %+v", r)
	}
	if s.Broker().Retained().Get("test/plant/a") != nil {
		t.Error("a replayed message is retained")
	}
	s.refuses("DELETE", "/replays/other", nil, "no replay")
	s.do("POST", replayPath, object{"prefix": "test/", "speed": 1}, nil)
	s.do("DELETE", "/streams/plant", nil, nil)
	if r := s.awaitReplay("", replay.Failed); !strings.Contains(r.Error, "deleted") {
		t.Errorf("got %+v", r)
	}
}

func TestWrongReplaysAreRefused(t *testing.T) {
	s := start(t)
	for prefix, why := range map[string]string{
		"plant": "lead back", "plant/old/": "lead back", "$SYS/": "begin with $", "a/+/": "topic",
	} {
		s.refuses("POST", replayPath, object{"prefix": prefix}, why)
	}
	s.refuses("POST", replayPath, object{"prefix": "a", "from": "yesterday"}, "expected a time")
	s.refuses("POST", "/streams/other/replay", object{"prefix": "a"}, "no stream")
}

func TestATenantHasOneReplayAtItsRates(t *testing.T) {
	s := start(t, "tenant_from name:acme")
	const tenant = "?tenant=acme"
	s.do("POST", "/tenants", object{
		"name": "acme", "limits": "limit per=tenant stream_bytes=1G messages=2/h",
	}, nil)
	s.do("PUT", "/streams/plant"+tenant, object{"filters": []string{"plant/#"}}, nil)
	for range 5 {
		s.do("POST", "/publish",
			object{"topic": "$tenant/acme/plant/a", "text": "x", "qos": 1}, nil)
	}
	testenv.Until(t, "its usage has the stream", func() bool {
		var streams struct{ Items []struct{ Messages int } }
		var usage any
		s.do("GET", "/streams"+tenant, nil, &streams)
		s.do("GET", "/usage"+tenant, nil, &usage)
		text := fmt.Sprint(usage)
		return streams.Items[0].Messages == 5 && strings.Contains(text, "stored_bytes:") &&
			!strings.Contains(text, "stored_bytes:0")
	})
	s.do("POST", replayPath+tenant, object{"prefix": "test/"}, nil)
	s.refuses("POST", replayPath+tenant, object{"prefix": "test/"}, "too many replays")
	testenv.Until(t, "the burst is published", func() bool {
		return s.awaitReplay(tenant, replay.Running).Published == 2
	})
	s.do("PATCH", "/tenants/acme", object{"state": "suspended"}, nil)
	if r := s.awaitReplay(tenant, replay.Failed); r.Published != 2 {
		t.Errorf("got %+v", r)
	}
	var own struct{ Items []replay.Replay }
	s.do("GET", "/replays", nil, &own)
	if len(own.Items) != 0 {
		t.Errorf("the broker has %+v", own.Items)
	}
}

func TestAReplayWaitsForASubscriberThatKeepsUp(t *testing.T) {
	s := start(t, "max_queued_messages 200")
	sub := s.connect("sub", "test/#")
	count(s.connect("pub"), "plant/a", 1, 2000)
	s.do("POST", replayPath, object{"prefix": "test"}, nil)
	s.getsNumbers(sub, "test/plant/a", 1, 2000)
}

func TestAReplayLeavesOutWhatIsErasedWhileItWaits(t *testing.T) {
	s := start(t)
	sub, now := s.connect("sub", "test/#"), time.Now().UnixMilli()
	for _, m := range []store.Message{
		{Topic: "plant/a", Payload: []byte("1"), Accepted: now - 2000},
		{Topic: "plant/secret", Payload: []byte("2"), Accepted: now},
		{Topic: "plant/a", Payload: []byte("3"), Accepted: now},
	} {
		m.QoS = 1
		if err := s.Broker().PublishAndWait(t.Context(), &m); err != nil {
			t.Fatal(err)
		}
	}
	s.do("POST", replayPath, object{"prefix": "test", "speed": 1}, nil)
	first := receive(sub)
	s.do("POST", "/erasures", object{"filter": "plant/secret"}, nil)
	if got := first + " " + receive(sub); got != "test/plant/a=1 test/plant/a=3" {
		t.Errorf("got %s", got)
	}
}
