package things_test

import (
	"bufio"
	"fmt"
	"net"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/lib/state"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// populate stores n things with shadows in the group g, and restarts the server. It returns the
// heap without a running server.
func (s *site) populate(n int) float64 {
	s.script(`POST /things/t
		POST /thing-groups/g
		PUT /thing-groups/addThingToThingGroup {"thingName":"t","thingGroupName":"g"}
		iotdata POST /things/t/shadow {"state":{"reported":{"on":true,"t":21.5,"fw":"1.2.3"}}}
		POST /policies/all {"policyDocument":` + policy("Allow * *") + `}
		PUT /target-policies/all {"target":"user/ann"}`)
	db := s.Broker().Store()
	for _, table := range []string{"things//thing", "things//member/g", "things//shadow/"} {
		data, _, err := db.Get(table, "t")
		s.check(err)
		for first := 0; first < n; first += 10_000 {
			s.check(state.Commit(db, func(tx *store.Tx) error {
				for i := range 10_000 {
					s.check(tx.Put(table, fmt.Sprint("t", first+i), data))
				}
				return nil
			}))
		}
	}
	s.check(s.Shutdown(s.Context()))
	defer s.run()
	return heap()
}

func heap() float64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return float64(m.HeapAlloc) / 1e6
}

// BenchmarkUpdate updates random shadows at QoS 1, and takes the responses. cpu-us/update is of the
// whole process, with the clients.
func BenchmarkUpdate(b *testing.B) {
	for _, n := range []int{100_000, 1_000_000} {
		b.Run(fmt.Sprint(n, "-things"), func(b *testing.B) {
			s := newSite(b, "password_file DIR/users", "max_inflight_messages 1000")
			s.file("users", users(s))
			s.run()
			s.do("POST", "/thing-keys", object{"name": "test", "admin": true}, &s.key)
			empty := s.populate(n)
			const clients, window = 8, 500
			var all []*servertest.Client
			for i := range clients {
				all = append(all, buffer(s.connect(fmt.Sprint("c", i), "ann:x")))
			}
			watcher, next := buffer(s.connect("watcher", "ann:x",
				"$aws/things/+/shadow/update/accepted")), 0
			began := testenv.CPUTime(b)
			for b.Loop() {
				var sending sync.WaitGroup
				for _, c := range all {
					first := next
					next += window
					sending.Go(func() { update(c, first, window, n) })
				}
				for range clients * window {
					watcher.Message()
				}
				sending.Wait()
			}
			b.ReportMetric(float64((testenv.CPUTime(b)-began).Microseconds())/float64(next),
				"cpu-us/update")
			b.ReportMetric(heap()-empty, "heap-MB")
		})
	}
}

// buffered saves a client two system calls for each packet.
type buffered struct {
	net.Conn
	r *bufio.Reader
}

func (b buffered) Read(p []byte) (int, error) { return b.r.Read(p) }

func buffer(c *servertest.Client) *servertest.Client {
	c.Conn, c.Timeout = buffered{c.Conn, bufio.NewReaderSize(c.Conn, 64<<10)}, 0
	_ = c.SetDeadline(time.Now().Add(10 * time.Minute)) // if this fails, so does Read
	return c
}

func update(c *servertest.Client, first, count, things int) {
	all := make([]mqtt.Packet, count)
	for i := range all {
		all[i] = &mqtt.Publish{
			Topic:   fmt.Appendf(nil, "$aws/things/t%d/shadow/update", (first+i)*7919%things),
			Payload: []byte(`{"state":{"reported":{"t":22.5}}}`), QoS: 1, PacketID: uint16(i + 1),
		}
	}
	c.Send(all...)
	for range all {
		servertest.Expect[*mqtt.Ack](c)
	}
}

// BenchmarkRollout measures the round trip of a bystander at QoS 1 while a job goes to 100,000
// things.
func BenchmarkRollout(b *testing.B) {
	s := start(b)
	s.populate(100_000)
	c := s.connect("bystander", "", "t")
	var all []time.Duration
	for i := 0; b.Loop(); i++ {
		s.script(fmt.Sprintf(`PUT /jobs/j%d {"targets":["thinggroup/g"],"document":"{}"}`, i))
		for beat, n := time.Tick(5*time.Millisecond), 0; n%100 != 0 ||
			strings.Contains(s.get(fmt.Sprint("/thing-jobs/j", i)), `"rolling_out":true`); n++ {
			<-beat
			began := time.Now()
			c.Publish("t", "ping", 1)
			c.Message()
			all = append(all, time.Since(began))
		}
	}
	slices.Sort(all)
	b.ReportMetric(float64(all[len(all)*99/100].Microseconds())/1000, "p99-ms")
}

func users(s *site) string {
	h, err := auth.NewHash(auth.PBKDF2, auth.FastIterations, []byte("x"))
	s.check(err)
	return "ann:" + h.String()
}
