//go:build e2e

package interop

import (
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/eclipse/paho.golang/paho"

	"github.com/uniomq/unio/internal/testkit/clitest"
)

const byTopic = "allow_anonymous true\nshared_strategy * topic"

func TestPahoWorkersGetEachTopicInOrderFromOneWorker(t *testing.T) {
	t.Parallel()
	s := startSite(t, byTopic)
	checkWorkers([]site{s, s, s})
}

func TestPahoWorkersInAClusterGetEachTopicInOrderFromOneWorker(t *testing.T) {
	t.Parallel()
	var nodes []site
	for _, n := range clitest.StartCluster(t, 3, byTopic) {
		nodes = append(nodes, siteOf(t, n))
	}
	// A worker whose session moves is disconnected, and its topics go to the others.
	if status, out, errs := clitest.Unio("cluster", "rebalance", "-c", nodes[0].conf); status != 0 {
		t.Fatalf("unio cluster rebalance: status %d\n%s%s", status, out, errs)
	}
	checkWorkers(nodes)
}

// checkWorkers has a worker and a publisher at each of three nodes.
func checkWorkers(nodes []site) {
	const topics, rounds = 40, 4 // with so many topics, each worker gets some
	t := nodes[0].t
	var workers, publishers []*autopahoClient
	for i, s := range nodes {
		w := s.paho(fmt.Sprint("worker", i), 600)
		w.subscribe(paho.SubscribeOptions{Topic: "$share/workers/jobs/+", QoS: 1}, nil)
		workers = append(workers, w)
		publishers = append(publishers, s.paho(fmt.Sprint("publisher", i), 0))
	}
	for round := range rounds {
		for job := range topics {
			publishers[job%len(nodes)].publish(&paho.Publish{
				Topic: fmt.Sprint("jobs/", job), QoS: 1, Payload: []byte(strconv.Itoa(round)),
			})
		}
	}
	next, owner, busy := map[string]int{}, map[string]int{}, map[int]bool{}
	for n := range topics * rounds {
		var p *paho.Publish
		var worker int
		select {
		case p = <-workers[0].messages:
		case p = <-workers[1].messages:
			worker = 1
		case p = <-workers[2].messages:
			worker = 2
		case <-time.After(patience):
			t.Fatalf("only %d messages have arrived", n)
		}
		if first, seen := owner[p.Topic]; seen && first != worker {
			t.Fatalf("the workers %d and %d get %s", first, worker, p.Topic)
		}
		if string(p.Payload) != strconv.Itoa(next[p.Topic]) {
			t.Fatalf("message %d of %s is %s", next[p.Topic], p.Topic, p.Payload)
		}
		next[p.Topic]++
		owner[p.Topic], busy[worker] = worker, true
	}
	if len(busy) != len(workers) {
		t.Errorf("only these workers get messages: %v", busy)
	}
}
