//go:build e2e

package compat

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/testkit/nodetest"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

// These are the pauses between two messages of a publisher. With the short one, most publishers are
// in the middle of an exchange at any time.
const (
	shortPause = time.Millisecond
	longPause  = 100 * time.Millisecond
)

func TestClusterUpgradesNodeByNode(t *testing.T) {
	forEachCluster(t, selectedSince(firstRolling), func(t *testing.T, c *cluster) {
		tr := startTraffic(t, c, longPause)
		replace := func(i int, v *version) {
			t.Logf("node %d changes to %s", i, v.name)
			c.nodes[i].stop(t)
			tr.use(c.without(i)...)
			tr.advance(2)
			c.nodes[i].start(t, v)
			tr.use(c.nodes...)
			c.settle(t)
			tr.advance(2)
		}
		was, _ := c.nodes[0].levels(t)
		replace(0, current())
		replace(0, c.old) // It can go back, so nothing has been converted.
		replace(2, current())
		replace(1, current())
		// Each node has been new, but never all of them at once. Neither a start, which replays the
		// logs, nor the upgrade of the last node while another one goes back may raise the level.
		replace(1, current())
		replace(0, c.old)
		tr.hold(func() {
			c.nodes[1].stop(t)
			c.nodes[0].stop(t)
			c.nodes[0].start(t, current())
		})
		tr.use(c.without(1)...)
		tr.advance(20) // This takes longer than a node needs to announce its level.
		c.nodes[1].start(t, c.old)
		tr.use(c.nodes...)
		c.settle(t)
		for _, n := range c.nodes {
			if level, _ := n.levels(t); level != was {
				t.Fatalf("the level has risen from %d to %d beside an old node", was, level)
			}
		}
		replace(1, current())

		_, newest := c.nodes[0].levels(t)
		for _, n := range c.nodes {
			testenv.Until(t, "the level rises", func() bool {
				level, _ := n.levels(t)
				return level == newest
			})
		}
		if newest > was { // Just after a release, the checkout may have no new level yet.
			t.Logf("%s must refuse level %d", c.old.name, newest)
			c.nodes[0].stop(t)
			c.nodes[0].expectRefusedStart(t, c.old, "level")
			c.nodes[0].start(t, current())
			c.settle(t)
		}
		c.expectWhole(t, tr, current())
	})
}

func TestClusterUpgradesAfterAllNodesWereKilled(t *testing.T) {
	forEachCluster(t, selectedBetween(second, firstRolling), func(t *testing.T, c *cluster) {
		tr := startTraffic(t, c, shortPause)
		tr.advance(5)
		c.kill()
		for _, n := range c.nodes {
			n.launch(t, current())
		}
		for _, n := range c.nodes {
			n.process.Await(running)
		}
		c.expectWhole(t, tr, current())
		testenv.Until(t, "the connectors are encrypted on all nodes", c.isSealed)
	})
}

// The node that never returns is the seed of the others, and was given the data.
func TestClusterUpgradesWithoutANodeThatNeverReturns(t *testing.T) {
	forEachCluster(t, selectedBetween(second, firstRolling), func(t *testing.T, c *cluster) {
		tr := startTraffic(t, c, shortPause)
		tr.advance(5)
		c.kill()
		dead := c.nodes[0]
		c.nodes = c.without(0)
		tr.use(c.nodes...)
		for _, n := range c.nodes {
			n.launch(t, current())
		}
		for _, n := range c.nodes {
			n.expectWaiting(t, dead)
		}
		testenv.Eventually(t, func() error { // It fails until the two have elected a leader.
			_, err := output(c.nodes[0].operate(current(), "cluster", "remove", dead.member))
			return err
		})
		for _, n := range c.nodes {
			n.process.Await(running)
		}
		c.expectWhole(t, tr, current())
	})
}

func TestANewNodeJoinsOnlyAClusterInWhichItCanServe(t *testing.T) {
	forEachCluster(t, selectedSince(second), func(t *testing.T, c *cluster) {
		n := newNode(t)
		c.enlist(t, n)
		n.launch(t, current())
		want := []string{c.nodes[0].member, c.nodes[1].member, c.nodes[2].member}
		if slices.Contains(selectedSince(firstRolling), c.old.name) {
			n.process.Await(running)
			want = append(want, n.member)
		} else {
			testenv.Eventually(t, func() error {
				return checkBothWays("the log", n.process.Text())
			})
		}
		var got []string
		type member struct{ Address string }
		for _, m := range ask[list[member]](t, c.nodes[0], "GET", "/nodes", nil).Items {
			got = append(got, m.Address)
		}
		if !slices.Equal(sorted(got), sorted(want)) {
			t.Errorf("the members are %v, want %v", got, want)
		}
	})
}

// The writers pause while nodes stop and start, because releases up to 0.4.0 can lose a message
// that arrives while shards move.
func TestRollingUpgradeOfAnEarlyReleaseCanBeTakenBack(t *testing.T) {
	forEachCluster(t, selectedBetween(second, firstRolling), func(t *testing.T, c *cluster) {
		tr := startTraffic(t, c, longPause)
		upgrade := func(n *node) {
			n.stop(t)
			n.launch(t, current())
		}
		goBack := func(nodes ...*node) {
			for _, n := range nodes {
				n.stop(t)
				n.launch(t, c.old)
			}
			for _, n := range nodes {
				n.process.Await(running)
			}
			c.settle(t)
			tr.use(c.nodes...)
		}
		tr.advance(2)

		t.Log("one node is new")
		tr.hold(func() {
			tr.use(c.without(2)...)
			upgrade(c.nodes[2])
			c.nodes[2].expectWaiting(t, c.without(2)...)
		})
		tr.advance(5)
		c.nodes[2].expectWaiting(t, c.without(2)...)
		tr.hold(func() { goBack(c.nodes[2]) })
		tr.advance(2)

		// In the end each node has been new, but never all of them at once.
		for _, old := range []int{0, 2} {
			t.Logf("two nodes are new, so the old node %d has no majority", old)
			tr.hold(func() {
				for _, n := range c.without(old) {
					upgrade(n)
				}
				for _, n := range c.without(old) {
					n.expectWaiting(t, c.nodes[old])
				}
				goBack(c.without(old)...)
			})
		}
		c.expectWhole(t, tr, c.old)
	})
}

// cluster is the nodes of a cluster that a release has begun, and filled with data.
type cluster struct {
	old     *version
	members *nodetest.Cluster
	nodes   []*node
	check   check
}

// clusterSlots limits how many clusters run at once. Nodes that wait for a core count as failed.
var clusterSlots = make(chan struct{}, 2)

// forEachCluster runs a parallel subtest with a cluster of each of some releases.
func forEachCluster(t *testing.T, numbers []string, test func(t *testing.T, c *cluster)) {
	forEachOf(t, numbers, func(t *testing.T, old *version) {
		clusterSlots <- struct{}{}
		t.Cleanup(func() { <-clusterSlots })
		test(t, startCluster(t, old))
	})
}

func startCluster(t *testing.T, old *version) *cluster {
	c := &cluster{old: old, members: nodetest.NewCluster(t)}
	must(t, c.members.CreateSecret(t.TempDir()))
	clustered := slices.DeleteFunc(slices.Clone(kinds), func(k kind) bool { return !k.clustered })
	var fill fill
	for range 3 {
		n := newNode(t)
		fill = prepare(t, n, old, clustered)
		c.enlist(t, n)
		prepareTraffic(t, n)
		n.start(t, old)
		c.nodes = append(c.nodes, n)
	}
	c.settle(t)
	c.check = fill(t, c.nodes[0], old)
	return c
}

// enlist configures a node as a member of the cluster.
func (c *cluster) enlist(t *testing.T, n *node) {
	member, err := c.members.NewMember()
	must(t, err)
	n.member = member.Address()
	member.Advertised = n.member
	if len(c.nodes) == 0 { // all nodes have the same seed, as in a deployment
		member.Seeds = []string{n.member}
	}
	n.add("", member.Lines()...)
}

// without returns all nodes but one.
func (c *cluster) without(i int) []*node { return slices.Delete(slices.Clone(c.nodes), i, i+1) }

// kill kills all nodes at the same moment.
func (c *cluster) kill() {
	for _, n := range c.nodes {
		n.process.Signal(os.Kill)
	}
	for _, n := range c.nodes {
		<-n.process.Ended()
	}
}

// expectWhole checks that the nodes, which run v, acknowledge more of the traffic, and have all of
// it and all earlier data.
func (c *cluster) expectWhole(t *testing.T, tr *traffic, v *version) {
	t.Helper()
	tr.advance(2)
	tr.end()
	c.settle(t)
	tr.expectWhole()
	c.check(t, c.nodes[len(c.nodes)-2], v) // not the node that was given the data
}

// isSealed reports whether the connectors are encrypted on all nodes.
func (c *cluster) isSealed() bool {
	return !slices.ContainsFunc(c.nodes, func(n *node) bool {
		text, err := os.ReadFile(n.dir + "/data/cluster/access/flows")
		return err != nil || !bytes.Contains(text, []byte(`"sealed"`))
	})
}

// settle waits until each node has all data and its share of the sessions, and all nodes know it.
func (c *cluster) settle(t *testing.T) {
	t.Helper()
	type state struct {
		State                    string
		Copies, Sessions, Moving int // percentages
	}
	unsettled := func(s state) bool {
		return s.State != "running" || s.Copies != 100 || s.Sessions <= 25 || s.Moving != 0
	}
	// The command fails until the nodes have found each other.
	must(t, testenv.Poll(2*testenv.Patience, func() error {
		_, err := output(c.nodes[0].operate(c.old, "cluster", "rebalance"))
		return err
	}))
	for _, n := range c.nodes {
		must(t, testenv.Poll(2*testenv.Patience, func() error {
			body, err := request(n.socket, "", "GET", "/api/v1/nodes", nil)
			if err != nil {
				return err
			}
			states := decode[list[state]](t, body)[0].Items
			if len(states) != len(c.nodes) || slices.ContainsFunc(states, unsettled) {
				return fmt.Errorf("the node at %s sees %+v", n.addr, states)
			}
			return nil
		}))
	}
}

// levels returns the level of the node's cluster, and the highest one that the node supports.
func (n *node) levels(t *testing.T) (inUse, supported int) {
	t.Helper()
	type member struct {
		Here    bool
		Level   int
		Cluster struct{ Level int }
	}
	members := ask[list[member]](t, n, "GET", "/nodes", nil).Items
	i := slices.IndexFunc(members, func(m member) bool { return m.Here })
	if i < 0 || members[i].Cluster.Level == 0 {
		t.Fatalf("the node at %s reports no level: %+v", n.addr, members)
	}
	return members[i].Cluster.Level, members[i].Level
}

// expectWaiting checks that a node of this checkout serves no client, says how to go on, and misses
// exactly some other nodes.
func (n *node) expectWaiting(t *testing.T, missed ...*node) {
	t.Helper()
	testenv.Eventually(t, func() error { return checkBothWays("the log", n.process.Text()) })
	testenv.Eventually(t, func() error {
		_, err := request(n.admin, "", "GET", "/readyz", nil)
		if err == nil || !strings.Contains(err.Error(), "503 Service Unavailable") {
			return errors.Join(errors.New("/readyz does not answer 503"), err)
		}
		return checkBothWays("/readyz", err.Error())
	})
	testenv.Eventually(t, func() error { return n.checkStatus(missed) })

	c := servertest.Dial(t, n.addr, visitor().Version)
	defer c.Close()
	c.Timeout = time.Second
	if ack, err := c.TryConnect(visitor()); err == nil && !ack.Reason.Failed() {
		t.Fatalf("the node at %s accepts a client", n.addr)
	}
}

// lostRow matches the row of a lost node in "unio cluster status", and captures its address.
var lostRow = regexp.MustCompile(`(?m)(\S+:\d+) +lost\b`)

// checkStatus returns an error unless "unio cluster status" fails, says how to go on, and shows
// exactly some nodes as lost.
func (n *node) checkStatus(missed []*node) error {
	out, err := n.operate(current(), "cluster", "status").CombinedOutput()
	var got, want []string
	for _, row := range lostRow.FindAllStringSubmatch(string(out), -1) {
		got = append(got, row[1])
	}
	for _, m := range missed {
		want = append(want, m.member)
	}
	if err == nil || !slices.Equal(sorted(got), sorted(want)) {
		return fmt.Errorf("the status should fail, and show %s as lost:\n%s", want, out)
	}
	return checkBothWays("the status", string(out))
}

// checkBothWays returns an error unless a text names both ways to upgrade an early release.
func checkBothWays(what, text string) error {
	if !strings.Contains(text, "stop all nodes") || !strings.Contains(text, firstRolling) {
		return fmt.Errorf("%s does not name both ways to upgrade:\n%s", what, text)
	}
	return nil
}
