package integration

import (
	"fmt"
	"slices"
	"strconv"
	"testing"

	"github.com/uniomq/unio/internal/testkit/nodetest"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/store"
)

func (s *site) owns(key string) bool {
	owned, _ := s.Broker().Shards()
	return owned.Has(store.ShardOf(key))
}

func TestReadersAndMembersGoOnWhenANodeEnds(t *testing.T) {
	t.Parallel()
	members := nodetest.NewCluster(t)
	var nodes []*site
	for range 3 {
		s := newSite(t, "[stream.jobs]\nfilters = [\"jobs/#\"]\npartitions = 3\n"+work)
		members.Add(t, s.config)
		s.start()
		nodes = append(nodes, s)
	}
	nodetest.AwaitCopies(t, nodes[0].Admin, len(nodes))
	testenv.Until(t, "the shards are balanced", func() bool {
		return nodes[0].try("POST /nodes/rebalance", nil, nil) == nil
	})
	nodes[0].awaitQueue("work", isEmpty)
	i := slices.IndexFunc(nodes, func(s *site) bool { return s.owns("$service/log/queue/work/0/messages") })
	ending, other, third := nodes[i], nodes[(i+1)%3], nodes[(i+2)%3]
	id := "reader"
	for n := 0; !ending.owns(id); n++ {
		id = fmt.Sprint("reader", n)
	}
	testenv.Until(t, "all partitions are open", func() bool {
		var status struct{ Problem string }
		return other.try("GET /streams/jobs", nil, &status) == nil && status.Problem == ""
	})

	// The session of the reader moves, and the queue gets another owner.
	publishNumbers(t, third.connect(clean("publisher")), "jobs/a", 1, 700)
	reader := other.connect(stored(id))
	reader.Subscribe("$s/earliest/jobs/#", 2)
	expectNumbers(t, reader, "jobs/a", 1, 100)
	reader.Ping()
	leaving := third.worker(clean("leaving"), 10, "$queue/work")
	expectNumbers(t, leaving, "jobs/a", 1, 100)
	other.awaitQueue("work", func(q queueStatus) bool { return q.Messages == 600 && q.InFlight == 10 })
	other.check(leaving.Close())
	other.awaitQueue("work", func(q queueStatus) bool { return q.MemberCount == 0 })
	worker := other.worker(clean("worker"), 10, "$queue/work")
	expectNumbers(t, worker, "jobs/a", 101, 200)
	ending.stop()

	publishNumbers(t, third.connect(clean("publisher")), "jobs/a", 701, 800)
	expectNumbers(t, other.connect(stored(id)), "jobs/a", 101, 800)
	expectEach(t, worker, 201, 800)
}

// expectEach acknowledges messages until each number from first to last has come.
func expectEach(t *testing.T, c *servertest.Client, first, last int) {
	t.Helper()
	for seen := make(map[int]bool); len(seen) <= last-first; {
		p := c.Message()
		c.Acknowledge(p)
		if n, _ := strconv.Atoi(string(p.Payload)); n >= first {
			seen[n] = true
		}
	}
}
