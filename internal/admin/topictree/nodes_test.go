package topictree

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

// TestNodesAddUp adds and forgets topics at random, and counts everything again.
func TestNodesAddUp(t *testing.T) {
	t.Parallel()
	r := testenv.Random(t)
	now := time.Now()
	all := newNodes(now)
	for range 20_000 {
		if r.IntN(3) == 0 && all.silent != nil {
			all.forget(all.silent)
			continue
		}
		name := fmt.Sprintf("%d/%d", r.IntN(5), r.IntN(10))
		if r.IntN(2) == 0 {
			name += fmt.Sprintf("/%d", r.IntN(10))
		}
		all.add(&broker.Tapped{
			Topic: []byte(name), Payload: make([]byte, r.IntN(50)), Messages: 1, At: now,
		}, now)
	}
	topics, bytes := all.root.sum(t)
	ring := 0
	for v := all.silent; v != nil; v = v.next {
		if ring++; v.next == all.silent {
			break
		}
	}
	if topics != ring || topics != all.root.topics || bytes != all.bytes {
		t.Errorf("%d topics with %d bytes; the ring has %d, the root %d with %d bytes", topics, bytes,
			ring, all.root.topics, all.bytes)
	}
	for all.silent != nil {
		all.forget(all.silent)
	}
	if all.bytes != 0 || len(all.root.children) > 0 {
		t.Errorf("%d bytes and %d nodes are left", all.bytes, len(all.root.children))
	}
}

// sum checks the nodes below n, and returns how many topics and bytes they have.
func (n *node) sum(t *testing.T) (topics, bytes int) {
	for level, child := range n.children {
		some, more := child.sum(t)
		if some != child.topics || some == 0 || child.level != level || child.parent != n {
			t.Errorf("level %q has %d topics, not %d", level, some, child.topics)
		}
		topics, bytes = topics+some, bytes+more+nodeCost+len(level)
	}
	if n.value != nil {
		topics, bytes = topics+1, bytes+valueCost+cap(n.value.Payload)
	}
	return topics, bytes
}

// TestATreeNeedsNoMoreMemoryThanItCounts is not parallel, because it measures the memory of the
// process.
func TestATreeNeedsNoMoreMemoryThanItCounts(t *testing.T) {
	heap := func() int {
		runtime.GC()
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		return int(m.HeapAlloc)
	}
	now, before := time.Now(), heap()
	all := newNodes(now)
	for i := range 200_000 {
		all.add(&broker.Tapped{Topic: fmt.Append(nil, "site/", i, "/x"), Messages: 1}, now)
	}
	if used := heap() - before; used > MaxMemory*11/10 || all.bytes > MaxMemory {
		t.Errorf("%d topics need %d bytes, counted as %d", all.root.topics, used, all.bytes)
	} else {
		t.Logf("%d topics need %d bytes, counted as %d", all.root.topics, used, all.bytes)
	}
	runtime.KeepAlive(all)
}

func TestATenantPushesOutOnlyItsOwnTopics(t *testing.T) {
	t.Parallel()
	const limit = 100_000
	now, longID := time.Now(), strings.Repeat("x", 65_000)
	for _, bound := range []string{"tree", "tenant"} {
		all := newNodes(now)
		if bound == "tree" {
			all.limit = limit
		} else {
			all.tenants.limit = limit
		}
		all.add(&broker.Tapped{Topic: []byte("$tenant/quiet/a"), Messages: 1}, now)
		for i := range 2000 {
			topic := fmt.Append(nil, "$tenant/greedy/", i)
			all.add(&broker.Tapped{Topic: topic, ClientID: longID, Messages: 1}, now)
		}
		newest := all.find("$tenant/greedy/1999").value
		if all.find("$tenant/quiet/a") == nil || all.bytes > limit || len(newest.ClientID) > 300 {
			t.Errorf("bound of the %s: %d topics with %d bytes", bound, all.root.topics, all.bytes)
		}
		for all.silent != nil {
			all.forget(all.silent)
		}
		if all.bytes != 0 || len(all.tenants.byName) != 0 || all.tenants.bytes.Of("quiet") != 0 {
			t.Errorf("%d bytes and %d tenants are left", all.bytes, len(all.tenants.byName))
		}
	}
}
