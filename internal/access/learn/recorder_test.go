package learn

import (
	"fmt"
	"net"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/access/acl"
	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/internal/testkit/golden"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

func heapInUse() int64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

// The test is not parallel, because it measures the heap.
func TestRandomTopicsOfOneClientNeedLittleMemory(t *testing.T) {
	random := testenv.Random(t)
	for _, c := range []struct {
		shape    string
		messages int
		missed   bool
	}{
		{"data/%x/%x", testenv.Size(100_000, 1_000_000), false},
		{"%x/%x", testenv.Size(100_000, 1_000_000), true}, // The first level is never widened.
		{"data/%x/" + strings.Repeat("long", 900) + "%x", 5000, false},
		{"%x" + strings.Repeat("/x", 150) + "/%x", 5000, true},
	} {
		r := newRecorder(brokerLimits, noMountPoint)
		client := user("noisy", "n")
		before := heapInUse()
		for range c.messages {
			r.record(new(publish(client, fmt.Sprintf(c.shape, random.Uint64(), random.Uint64()))))
		}
		if added := heapInUse() - before; added > 1<<20 {
			t.Errorf("%.20s: %d bytes", c.shape, added)
		}
		record := r.export("")
		counted := record.Missed
		for _, q := range record.Clients[0].Requests {
			counted += q.Count
		}
		if counted != int64(c.messages) || record.Missed > 0 != c.missed {
			t.Errorf("%.20s: %d are counted, %d of them as missed", c.shape, counted, record.Missed)
		}
	}
}

func TestAFloodDisplacesOnlyItsOwnParty(t *testing.T) {
	t.Parallel()
	for name, flooder := range map[string]func(i int) *broker.Client{
		"random ids": func(i int) *broker.Client {
			c := anonymous(fmt.Sprint("id", i))
			c.RemoteAddr = &net.TCPAddr{IP: net.IPv4(192, 0, 2, 99)}
			return c
		},
		"a tenant": func(i int) *broker.Client {
			c := user(fmt.Sprint("u", i), "x")
			c.Tenant = &broker.Tenant{Name: "greedy"}
			return c
		},
	} {
		r := newRecorder(limits{cost: 500, cacheSlots: 64}, noMountPoint)
		for i := range 5000 {
			if i%100 == 0 {
				r.record(new(publish(anonymous(fmt.Sprint("device", i)), "quiet")))
			}
			c := flooder(i)
			r.record(new(publish(c, broker.TenantPrefix(c.TenantName())+"loud")))
		}
		record := r.export("")
		devices := slices.DeleteFunc(record.Clients,
			func(c Client) bool { return !strings.HasPrefix(c.Name, "device") })
		if len(devices) != 50 || r.cost > 500 || record.Missed == 0 {
			t.Errorf("%s: %d devices are left, at a cost of %d", name, len(devices), r.cost)
		}
	}
}

func TestAFleetWithOneLoginKeepsItsPlaceholder(t *testing.T) {
	t.Parallel()
	r := newRecorder(brokerLimits, noMountPoint)
	var devices sync.WaitGroup
	for part := range 4 {
		devices.Go(func() {
			for i := part; i < 3000; i += 4 {
				c := user("fleet", fmt.Sprint("d", i))
				for kind := range 30 {
					r.record(new(publish(c, fmt.Sprint("dev/", c.ID, "/", kind%10))))
				}
			}
		})
	}
	devices.Wait()
	record := r.export("")
	text := record.Suggest(SuggestOptions{}).Text
	if record.Missed > 0 || strings.Contains(text, "+") || strings.Count(text, "dev/%c/") != 10 {
		t.Errorf("%d are missed:\n%s", record.Missed, text)
	}
}

// The test is not parallel, because it counts allocations.
func TestARepeatedRequestAllocatesNothing(t *testing.T) {
	running := observer{
		newRecorder(brokerLimits, noMountPoint),
		newTrial(parse(t, "allow write topic=dev/%c/#"), brokerLimits, nil),
	}
	var a broker.Authorizer = &observingAuthorizer{
		observers: observers{all: running}, active: acl.New(acl.Options{}),
	}
	q := publish(user("ann", "a"), "dev/a/temp")
	a.Authorize(q)
	if n := testing.AllocsPerRun(100, func() { a.Authorize(q) }); n != 0 {
		t.Errorf("%v allocations", n)
	}
	if count := running.recorder.export("").Clients[0].Requests[0].Count; count != 102 {
		t.Errorf("it was counted %d times", count)
	}
}

func TestWhileNothingRunsTheHooksStayAsTheyAre(t *testing.T) {
	t.Parallel()
	l := New(Options{Broker: broker.Make()})
	var o broker.Options
	l.AddHooks(&o)
	if o.Authorizer != nil {
		t.Errorf("the broker has the Authorizer %T", o.Authorizer)
	}
	r := newRecorder(tenantLimits, noMountPoint)
	l.running.Store(&observers{all: observer{recorder: r}})
	l.AddHooks(&o)
	if !o.Authorizer.Authorize(publish(anonymous("a"), "x")) || len(r.export("").Clients) != 1 {
		t.Error("a broker without an Authorizer does not learn")
	}
}

func TestStoredFormats(t *testing.T) {
	t.Parallel()
	golden.Document(t, "plans", format.Learning, func(text []byte) ([]byte, error) {
		all, err := parsePlans(text)
		if err != nil {
			return nil, err
		}
		return format.Learning.Marshal(all)
	})
	golden.Document(t, "learned", format.LearningRecord, func(text []byte) ([]byte, error) {
		var saved savedResults
		if err := format.LearningRecord.Unmarshal(text, &saved); err != nil {
			return nil, err
		}
		scope := saved.ByTenant[""]
		r, tried := newRecorder(tenantLimits, noMountPoint), newTrial(nil, tenantLimits, nil)
		r.restore(scope.Record, "")
		tried.restore(scope.Trial)
		scope.Record, scope.Trial = r.export(""), tried.export()
		return format.LearningRecord.Marshal(savedResults{map[string]savedScope{"": scope}})
	})
}
