package metrics_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/mqtt"
)

func TestQueuesOfAbsentClientsAreAddedUp(t *testing.T) {
	inBubble(t, 0, func(x *bench) {
		p := x.startPart()
		for id, filter := range map[string]string{"a": "t", "b": "t", "c": "full/#"} {
			away := mqtt.Connect{ClientID: id}
			away.Properties.SetSessionExpiry(3600)
			c := x.connect(away)
			c.subscribe(1, filter)
			synctest.Wait()
			_ = c.nc.Close()
		}
		pub := x.connect(mqtt.Connect{CleanStart: true})
		pub.publish("t", "12345", 1)
		// Without room, a queue is full at its floor.
		const most = 1000
		x.b.Reconfigure(broker.Options{Limits: broker.Limits{QueueMemory: 1}})
		for range most * 8 / 10 {
			pub.publish("full/1", "", 1)
			synctest.Wait()
		}
		time.Sleep(2 * time.Second)
		page := scrape(t, p.Handler(), "/metrics")
		for name, want := range map[string]float64{
			"unio_queue_messages":     2 + most*8/10,
			"unio_queue_bytes":        2*(1+5) + 6*most*8/10,
			"unio_queues_nearly_full": 1,
		} {
			if page[name] != want {
				t.Errorf("%s is %v, want %v", name, page[name], want)
			}
		}
	})
}
