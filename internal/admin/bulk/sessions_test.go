package bulk_test

import (
	"fmt"
	"iter"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/admin/bulk"
	"github.com/uniomq/unio/internal/testkit/brokertest"
	"github.com/uniomq/unio/internal/testkit/memnet"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

func TestSessionsAreDisconnectedClearedAndRemoved(t *testing.T) {
	t.Parallel()
	synctest.Test(t, testSessions)
}

func testSessions(t *testing.T) {
	l := memnet.Listen()
	b := brokertest.Start(t, broker.Options{}, l)
	r := bulk.New(bulk.Options{})
	defer r.Close()
	for i := range 3 {
		conn, err := l.Dial()
		if err != nil {
			t.Fatal(err)
		}
		connect := mqtt.Connect{Version: mqtt.V5, ClientID: fmt.Sprint("c", i)}
		connect.Properties.SetSessionExpiry(3600)
		c := servertest.NewClient(t, conn, mqtt.V5)
		if ack := c.Connect(connect); ack.Reason != mqtt.Success {
			t.Fatal(ack.Reason)
		}
		c.Subscribe("a", 1)
	}
	own, err := b.Consume(t.Context(), broker.MailboxOptions{ID: "own"})
	if err != nil {
		t.Fatal(err)
	}
	defer own.Close(true)

	all := func() iter.Seq[broker.Session] { return b.Sessions() }
	for _, c := range []struct {
		work                  bulk.Work
		connected, queued, in int
	}{
		{bulk.Disconnect(bulk.Order{}, all, mqtt.AdministrativeAction), 0, 3, 4},
		{bulk.Clear(bulk.Order{}, b, all), 0, 0, 4},
		{bulk.Remove(bulk.Order{}, b, all, mqtt.AdministrativeAction), 0, 0, 1},
	} {
		if s := state(t, r, start(t, r, c.work, 0)); s.Total != 3 {
			t.Errorf("%s: the job is about %d sessions", s.Kind, s.Total)
		}
		time.Sleep(time.Minute)
		if c.queued > 0 {
			m := &store.Message{Topic: "a", Payload: []byte("x"), QoS: 1}
			if err := b.Publish(m); err != nil {
				t.Fatal(err)
			}
		}
		connected, queued, in := 0, 0, 0
		for s := range b.Sessions() {
			in++
			if s.Client() != nil {
				connected++
			}
			if q, err := s.Queue(); err == nil {
				queued += q.Messages
			}
		}
		if connected != c.connected || queued != c.queued || in != c.in {
			t.Errorf("%d connected, %d messages queued, %d sessions; want %+v", connected, queued,
				in, c)
		}
		if s := r.Jobs()[0]; s.State != bulk.Done || s.Failed > 0 || s.Done != 3 {
			t.Errorf("the job has ended with %+v", s)
		}
	}
}
