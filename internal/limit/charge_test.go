package limit

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/internal/lib/limits/metering"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

// used returns what the clients of the site use together. They have no address, and so one account.
func (s *site) used(r metering.Resource) int64 {
	synctest.Wait()
	return s.charges.Used(metering.Key{Kind: metering.OfAddress, Name: "invalid Prefix"}, r)
}

func heap() int64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.GC() // pools keep their contents for one collection
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

// The test is not parallel, because it measures the heap of the whole process.
func TestChargesFollowTheHeap(t *testing.T) {
	for name, filter := range map[string]string{
		"exact": "plant/line/device%d/temperature", "wildcard": "plant/device%d/+",
		"deep": "%d" + strings.Repeat("/x", 150) + "/#", "shared": "$share/g%d/plant/#",
		"long":       "%d/" + strings.Repeat("x", 20_000),
		"long level": "%d/+/" + strings.Repeat("x", 9000),
	} {
		run(t, "limit per=address memory=1G", func(s *site) {
			c := s.connect("stored", mqtt.Success)
			c.Timeout = 0 // each deadline would leave a timer on the fake clock
			before, charged := heap(), s.used(metering.Memory)
			for i := range 1000 {
				c.Subscribe(fmt.Sprintf(filter, i), 1)
			}
			charged = s.used(metering.Memory) - charged
			grown := heap() - before
			t.Logf("%s: %d bytes, charged %d", name, grown, charged)
			if grown > charged*5/4 || charged > 3*grown {
				t.Errorf("%s filters need %d bytes, and are charged %d", name, grown, charged)
			}
		})
	}
}

func TestAllThatWasChargedComesBack(t *testing.T) {
	t.Parallel()
	random := testenv.Random(t)
	run(t, "limit per=address memory=300k buffered=200k cpus=1", func(s *site) {
		clients, peak := make(map[string]*servertest.Client), int64(0)
		for range 1500 {
			id := fmt.Sprint([]string{"stored", "clean"}[random.IntN(2)], random.IntN(3))
			c, name := clients[id], fmt.Sprint("t/", random.IntN(3))
			var p mqtt.Packet
			switch n := random.IntN(20); {
			case c == nil || n == 0:
				connect := mqtt.Connect{ClientID: id, Will: &mqtt.Will{Topic: name, QoS: 1}}
				if id[0] == 's' {
					connect.Properties.SetSessionExpiry(60)
				}
				clients[id], _ = s.login(connect)
				continue
			case n == 1:
				leave(c)
				continue
			case n < 6:
				filter := []string{name, "t/#", "$share/g/" + name}[random.IntN(3)]
				p = &mqtt.Subscribe{PacketID: 1, Subscriptions: []mqtt.Subscription{
					{Filter: filter, Options: mqtt.SubscribeOptions(random.IntN(3))},
				}}
			case n == 6:
				p = &mqtt.Unsubscribe{PacketID: 1, Filters: []string{name}}
			default:
				p = &mqtt.Publish{
					Topic: []byte(name), Payload: make([]byte, 1<<random.IntN(16)), PacketID: 1,
					QoS: byte(random.IntN(2)),
				}
			}
			c.Timeout = time.Second
			if c.TrySend(p) != nil {
				leave(c)
				delete(clients, id)
			}
			peak = max(peak, s.used(metering.Buffered))
		}
		for _, c := range clients {
			leave(c)
		}
		time.Sleep(2 * time.Minute) // on the fake clock, until the sessions have expired
		s.equal("memory", s.used(metering.Memory), 0)
		s.equal("buffers", s.used(metering.Buffered), 0)
		if peak < 30_000 || peak > 400_000 {
			t.Errorf("the buffers have had %d bytes", peak)
		}
	})
}

func TestAResumedSessionOfAnOverdrawnAccountGetsItsConnack(t *testing.T) {
	t.Parallel()
	run(t, "limit per=address memory=10M buffered=10M", func(s *site) {
		reader := s.connect("stored", mqtt.Success)
		reader.Subscribe("t", 1)
		writer := s.connect("writer", mqtt.Success)
		writer.Publish("t", strings.Repeat("x", 100_000), 1)
		reader.Message()
		leave(reader)
		s.reload("limit per=address memory=10M buffered=64k")
		reader = s.connect("stored", mqtt.Success)
		s.equal("the size of the message", len(reader.Message().Payload), 100_000)
	})
}

func TestTheLastEighthOfTheMemoryIsForThoseWhoUseLittle(t *testing.T) {
	t.Parallel()
	run(t, "limit memory=1M buffered=1M", func(s *site) {
		light, heavy := s.connect("light", mqtt.Success), s.connect("heavy", mqtt.Success)
		heavy.Subscribe(strings.Repeat("x", 60_000), 0)
		s.broker.SetRoom(0)
		retained := mqtt.Publish{Topic: []byte("t"), Payload: []byte("x"), QoS: 1, Retain: true}
		s.equal("the light one fails", light.PublishPacket(retained).Failed(), false)
		s.equal("the heavy one", heavy.PublishPacket(retained), mqtt.QuotaExceeded)
	})
}

func TestWillsCountForTheRate(t *testing.T) {
	t.Parallel()
	run(t, "limit per=address messages=2/m", func(s *site) {
		watcher := s.connect("watcher", mqtt.Success)
		watcher.Subscribe("will", 0)
		will := &mqtt.Will{Topic: "will", Payload: []byte("x")}
		connect := mqtt.Connect{ClientID: "c", Will: will}
		for range 3 {
			c, ack := s.login(connect)
			s.equal("CONNACK", ack.Reason, mqtt.Success)
			leave(c)
			s.equal("will", string(watcher.Message().Payload), "x")
		}
		_, ack := s.login(connect)
		s.equal("CONNACK beyond the rate", ack.Reason, mqtt.QuotaExceeded)
		s.connect("without a will", mqtt.Success)
		time.Sleep(30 * time.Second) // on the fake clock
		_, ack = s.login(connect)
		s.equal("CONNACK later", ack.Reason, mqtt.Success)
	})
}
