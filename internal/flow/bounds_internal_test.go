package flow

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/flow/flowfile"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

func nested(levels int) Keys {
	inner := Keys{"a": "b"}
	for range levels {
		inner = Keys{"a": inner}
	}
	return inner
}

// It counts allocations, so it cannot run beside other tests.
func TestTheCostOfAConnectorGrowsOnlyWithItsSize(t *testing.T) {
	wide := Keys{}
	for i := range 1000 {
		wide[fmt.Sprint("k", i)] = Keys{"a": "b"}
	}
	for name, keys := range map[string]Keys{
		"deep":     {"type": "http", "url": "http://127.0.0.1:1", "headers": nested(9000)},
		"wide":     {"type": "http", "url": "http://127.0.0.1:1", "other": wide},
		"long key": {"type": "http", "url": "http://127.0.0.1:1", strings.Repeat("k", 9000): wide},
	} {
		m := newManaged()
		m.Connectors["c"] = keys
		m.Flows["f"] = Definition{SQL: "SELECT * FROM 'a'", Actions: []Keys{{"connector": "c"}}}
		var err error
		allocations := testing.AllocsPerRun(1, func() {
			err = m.check("f", &source{File: new(flowfile.File)})
		})
		t.Logf("%s: %v allocations", name, allocations)
		if err == nil || allocations > 300_000 {
			t.Errorf("%s: %v allocations, and the error %.200v", name, allocations, err)
		}
	}
}

func TestAFloodOfEventsCostsOnlyItsTenant(t *testing.T) {
	t.Parallel()
	s := New(Options{Broker: broker.Make()}) // It has not started, so all events wait.
	for range 1000 {
		s.executor.events.put("greedy", "t", Keys{"topic": strings.Repeat("f", 60_000)})
	}
	lost := s.LostEvents()
	for range 1000 {
		s.executor.events.put("quiet", "t", Keys{"topic": "f"})
		s.executor.events.put("", "t", Keys{"topic": "f"})
	}
	if lost == 0 || s.LostEventsOf("greedy") != lost || s.LostEvents() != lost {
		t.Errorf("greedy has lost %d events, and all %d", lost, s.LostEvents())
	}
	stranger := &broker.Client{Tenant: &broker.Tenant{Name: "quiet"}}
	if owner := eventOwner("quiet", stranger); owner == "quiet" {
		t.Error("a client that was refused counts for the tenant that it has named")
	}
}

func TestAFullBrokerRefusesOnlyTheTenantsWithManyFlows(t *testing.T) {
	t.Parallel()
	m := newManaged()
	for i := range allTenantsItems {
		m.Flows[fmt.Sprint("t", i/tenantItems, "+f", i)] = Definition{}
	}
	m.Connectors["t0+c"], m.Flows["quiet+f"] = Keys{}, Definition{}
	if m.checkItems("t0") == nil || m.checkItems("quiet") != nil {
		t.Errorf("t0: %v; quiet: %v", m.checkItems("t0"), m.checkItems("quiet"))
	}
}

func TestStoredBirthsStayBeyondTheLimitOfATenant(t *testing.T) {
	t.Parallel()
	b, metrics := &births{limit: func() int64 { return 100_000 }}, make([]byte, 10_000)
	fill := func() {
		for i := range 100 {
			b.born(fmt.Sprint(i), int64(1+i), metrics)
		}
	}
	fill()
	if b.size > 100_000 || b.isBeyondLimit() {
		t.Errorf("the births have %d bytes", b.size)
	}
	b.restored = 200_000
	fill()
	if b.size > 200_000 || !b.isBeyondLimit() {
		t.Errorf("after a restore, the births have %d bytes", b.size)
	}
}

func TestATopicPatternMatchesLikeARegularExpression(t *testing.T) {
	t.Parallel()
	random := testenv.Random(t)
	word := func(most int) string {
		letters := make([]byte, random.IntN(most+1))
		for i := range letters {
			letters[i] = "ab"[random.IntN(2)]
		}
		return string(letters)
	}
	for range 2000 {
		pattern, name := topicPattern{word(2)}, word(6)
		for range random.IntN(4) {
			pattern = append(pattern, word(2))
		}
		want := regexp.MustCompile("^" + strings.Join(pattern, ".*") + "$").MatchString(name)
		if pattern.matches(name) != want {
			t.Fatalf("%q with %q: want %v", pattern, name, want)
		}
	}
}
