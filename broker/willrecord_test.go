package broker_test

import (
	"bytes"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/internal/testkit/memnet"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/memory"
	"github.com/uniomq/unio/store/storetest"
)

// device returns the CONNECT of a clean session whose will is the retained status of the device.
func device(id string) mqtt.Connect {
	p := clean(id)
	p.Will = &mqtt.Will{Topic: id + "/status", Payload: []byte("offline"), QoS: 1, Retain: true}
	return p
}

// crashCopy returns a store with the records of wills that a crash would leave in s now.
func crashCopy(t *testing.T, s store.Store) *ledger {
	t.Helper()
	synctest.Wait()
	left, tx := &ledger{Store: memory.New()}, store.Tx{Done: func(error) {}}
	err := s.Scan(store.Range{Table: format.WillTable}, func(key string, data []byte) bool {
		return tx.Put(format.WillTable, key, data) == nil
	})
	if err != nil {
		t.Fatal(err)
	}
	left.Store.Commit(&tx)
	return left
}

// offline returns the topics among some whose retained message is the will of a device.
func offline(b *broker.Broker, topics ...string) []string {
	return slices.DeleteFunc(topics, func(name string) bool {
		m := b.Retained().Get(name)
		return m == nil || string(m.Payload) != "offline"
	})
}

func TestTheWillOfACleanSessionIsPublishedOnceAfterACrash(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		first := &ledger{Store: memory.New()}
		b, l := serve(t, broker.Options{Store: first})
		mounted := memnet.Listen()
		go func() { _ = b.ServeListener(mounted, broker.ListenerOptions{MountPoint: "m/"}) }()
		synctest.Wait()
		first.take()
		connect(t, l, device("stays"))
		connect(t, mounted, device("stays"))
		leaves, _ := connect(t, l, device("leaves"))
		lost, _ := connect(t, l, device("lost"))
		connect(t, l, device("replaced"))
		if seen := first.take(); slices.Contains(seen, entry{store.Put, true}) {
			t.Errorf("a login has asked for a sync: %v", seen)
		}
		connect(t, l, clean("replaced"))
		leaves.send(new(mqtt.Disconnect))
		_ = lost.nc.Close()
		second := crashCopy(t, first)
		if seen := first.take(); slices.Contains(seen, entry{store.Delete, false}) {
			t.Errorf("the end of a will is not synced: %v", seen)
		}
		all := []string{
			"stays/status", "m/stays/status", "leaves/status", "lost/status", "replaced/status",
		}
		b, _ = serve(t, broker.Options{Store: second})
		if got := offline(b, slices.Clone(all)...); !slices.Equal(got, all[:2]) {
			t.Errorf("the start has published %v, want %v", got, all[:2])
		}
		b, _ = serve(t, broker.Options{Store: crashCopy(t, second)})
		if got := offline(b, all...); len(got) > 0 {
			t.Errorf("the next start has published %v again", got)
		}
	})
}

// slowWills is a Blocking Interceptor that needs some time for each will.
type slowWills time.Duration

func (slowWills) Concerns([]byte) bool { return true }
func (slowWills) MayBlock() bool       { return true }

func (d slowWills) Intercept(from broker.Source, _ *mqtt.Publish) error {
	if from.Origin == store.OriginWill {
		time.Sleep(time.Duration(d))
	}
	return nil
}

func TestLoginsWaitAWhileForTheWillsOfTheLastRun(t *testing.T) {
	for hook, want := range map[time.Duration]time.Duration{
		time.Second: time.Second, time.Minute: 5 * time.Second,
	} {
		synctest.Test(t, func(t *testing.T) {
			first := &ledger{Store: memory.New()}
			_, l := serve(t, broker.Options{Store: first})
			connect(t, l, device("lamp"))
			second, began := crashCopy(t, first), time.Now()
			b, l := serve(t, broker.Options{
				Store: second, Interceptors: []broker.Interceptor{slowWills(hook)},
			})
			connect(t, l, device("lamp"))
			if waited := time.Since(began); waited != want {
				t.Errorf("with a hook of %v the login has waited %v, want %v", hook, waited, want)
			}
			time.Sleep(hook)
			if len(offline(b, "lamp/status")) == 0 {
				t.Error("the will was not published")
			}
			b, _ = serve(t, broker.Options{Store: crashCopy(t, second)})
			if len(offline(b, "lamp/status")) == 0 {
				t.Error("the old will has taken the record of the new one with it")
			}
		})
	}
}

func TestOnlyAFloodOfWillsWaitsForTheStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var delay atomic.Int64
		_, l := serve(t, broker.Options{Store: storetest.NewSlow(memory.New(),
			func() time.Duration { return time.Duration(delay.Swap(0)) })})
		synctest.Wait()
		delay.Store(int64(time.Second))
		began, atOnce := time.Now(), 0
		for i := range 100 {
			p := device(fmt.Sprint(i))
			p.Will.Payload = bytes.Repeat([]byte("x"), 60<<10)
			connect(t, l, p)
			if time.Since(began) == 0 {
				atOnce++
			}
		}
		if atOnce < 60 || atOnce > 68 {
			t.Errorf("%d wills of 60 KiB have not waited, want those of 4 MiB", atOnce)
		}
	})
}
