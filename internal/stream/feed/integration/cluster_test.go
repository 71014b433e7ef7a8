package integration

import (
	"fmt"
	"slices"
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
		_ = nodes[0].try("POST /nodes/rebalance", nil, nil) // It only makes the test faster.
		return !slices.ContainsFunc(nodes, func(s *site) bool {
			owned, _ := s.Broker().Shards()
			return len(slices.Collect(owned.All)) < 80
		})
	})
	nodes[0].awaitQueue("work", isEmpty)
	const queueLog = "$service/log/queue/work/0/messages"
	i := slices.IndexFunc(nodes, func(s *site) bool { return s.owns(queueLog) })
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
	leaving.Message()
	worker, seen := other.worker(clean("worker"), 10, "$queue/work"), make(map[string]bool)
	takeJobs(worker, seen, 100)
	other.check(leaving.Close())
	takeJobs(worker, seen, 200)
	ending.stop()

	publishNumbers(t, third.connect(clean("publisher")), "jobs/a", 701, 800)
	expectNumbers(t, other.connect(stored(id)), "jobs/a", 101, 800)
	takeJobs(worker, seen, 800)
}

// takeJobs acknowledges messages until so many different ones have come.
func takeJobs(c *servertest.Client, seen map[string]bool, count int) {
	for len(seen) < count {
		p := c.Message()
		c.Acknowledge(p)
		seen[string(p.Payload)] = true
	}
}

func TestANewQueueHasEachJobAfterItsPut(t *testing.T) {
	t.Parallel()
	members := nodetest.NewCluster(t)
	var nodes []*site
	for range 3 {
		s := newSite(t, "")
		members.Add(t, s.config)
		s.start()
		nodes = append(nodes, s)
	}
	nodetest.AwaitCopies(t, nodes[0].Admin, len(nodes))
	publisher := nodes[1].connect(clean("publisher"))
	for n := range 5 {
		name := fmt.Sprint("q", n)
		nodes[2].do("PUT /queues/"+name, object{"filter": name}, nil)
		publishNumbers(t, publisher, name, 1, 20)
		nodes[0].awaitQueue(name, func(q queueStatus) bool { return q.Messages == 20 })
	}
}
