package integration_test

import (
	"fmt"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/internal/lib/state"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

func heap() float64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return float64(m.HeapAlloc) / 1e6
}

// clone stores n copies of the tenant a, with its user.
func (s *site) clone(n int) {
	db := s.Broker().Store()
	record, _, err := db.Get(format.TenantTable, "a")
	s.check(err)
	user, _, err := db.Get(format.TenantUserTable, "a/ann")
	s.check(err)
	for first := 0; first < n; first += 1000 {
		s.check(state.Commit(db, func(tx *store.Tx) error {
			for i := range 1000 {
				name := fmt.Sprint("t", first+i)
				s.check(tx.Put(format.TenantTable, name, record))
				s.check(tx.Put(format.TenantUserTable, name+"/ann", user))
			}
			return nil
		}))
	}
}

// BenchmarkLogin logs in to one tenant after the other. idle-MB is the heap after a restart.
func BenchmarkLogin(b *testing.B) {
	for _, n := range []int{1000, 100_000} {
		b.Run(fmt.Sprint(n, "-tenants"), func(b *testing.B) {
			s := start(b)
			s.clone(n)
			s.restart()
			idle, i := heap(), 0
			b.ReportAllocs()
			for b.Loop() {
				i += 7919
				p := login("x", fmt.Sprint("ann@t", i%n), "a")
				p.Properties = mqtt.Properties{}
				s.check(s.at(0, p, mqtt.Success).Close())
			}
			b.ReportMetric(idle, "idle-MB")
		})
	}
}

// BenchmarkNeighbour measures the round trip of the tenant b, while a publishes at a hundred times
// its limit.
func BenchmarkNeighbour(b *testing.B) {
	for _, over := range []string{"quiet", "wait", "refuse"} {
		b.Run(over, func(b *testing.B) {
			s := start(b)
			if over != "quiet" {
				s.do("PATCH", "/tenants/a",
					object{"limits": "limit per=tenant messages=100/s over=" + over}, nil)
				for i := range 10 {
					go flood(s.connect("a", fmt.Sprint(i)))
				}
			}
			c := s.connect("b", "x")
			c.Subscribe("t", 0)
			var all []time.Duration
			beat := time.Tick(time.Millisecond)
			for b.Loop() {
				<-beat
				began := time.Now()
				c.Publish("t", "ping", 0)
				c.Message()
				all = append(all, time.Since(began))
			}
			slices.Sort(all)
			b.ReportMetric(float64(all[len(all)*99/100].Microseconds()), "p99-us")
		})
	}
}

// flood publishes 1,000 messages a second, until the connection is closed.
func flood(c *servertest.Client) {
	for range time.Tick(time.Millisecond) {
		if c.TrySend(&mqtt.Publish{Topic: []byte("t"), Payload: make([]byte, 100)}) != nil {
			return
		}
	}
}
