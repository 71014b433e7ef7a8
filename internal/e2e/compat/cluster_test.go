//go:build e2e

package compat

import (
	"bytes"
	"fmt"
	"os"
	"slices"
	"testing"

	"github.com/uniomq/unio/internal/testkit/nodetest"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

// cluster is three nodes, and sessions that witness what is published while nodes are replaced.
type cluster struct {
	old       *version
	nodes     []*node
	witnesses []string
}

func TestClusterUpgradesNodeByNode(t *testing.T) {
	t.Parallel()
	for _, number := range selectedReleases() {
		if number == first { // it has no clusters
			continue
		}
		t.Run(number, func(t *testing.T) {
			t.Parallel()
			old := release(t, number)
			c, check := startCluster(t, old)
			// A node can go back while another one is old, so nothing has been converted.
			c.replace(t, 2, current())
			c.replace(t, 2, old)
			readsSealed := old.has(t, "flow_key_file")
			for _, i := range []int{2, 1, 0} {
				if i == 0 && !readsSealed && c.sealed() > 0 {
					t.Error("connectors are encrypted while a node cannot read that")
				}
				c.replace(t, i, current())
			}
			check(t, c.nodes[1], current()) // not the node that was given the data
			testenv.Until(t, "the connectors are encrypted on all nodes",
				func() bool { return c.sealed() == len(c.nodes) })
		})
	}
}

// startCluster returns a cluster of a release with data, and the check of the data.
func startCluster(t *testing.T, old *version) (*cluster, check) {
	c := &cluster{old: old}
	members := nodetest.NewCluster(t)
	must(t, members.CreateSecret(t.TempDir()))
	clustered := slices.DeleteFunc(slices.Clone(kinds), func(k kind) bool { return !k.clustered })
	var fill fill
	for i := range 3 {
		n := newNode(t)
		fill = prepare(t, n, old, clustered)
		member, err := members.NewMember()
		must(t, err)
		member.Advertised = member.Address()
		if i == 0 { // all nodes have the same seed, as in a deployment
			member.Seeds = []string{member.Address()}
		}
		n.add("", member.Lines()...)
		n.start(t, old)
		c.nodes = append(c.nodes, n)
	}
	c.settle(t)
	check := fill(t, c.nodes[0], old)
	for i := range 12 { // enough for each node to have some
		c.witnesses = append(c.witnesses, fmt.Sprint("witness", i))
		subscribe(t, c.nodes[0].addr, durable(c.witnesses[i]), "rolling")
	}
	return c, check
}

// sealed returns the number of nodes whose connectors are encrypted.
func (c *cluster) sealed() (count int) {
	for _, n := range c.nodes {
		text, _ := os.ReadFile(n.dir + "/data/cluster/access/flows") // then it has none
		if bytes.Contains(text, []byte(`"sealed"`)) {
			count++
		}
	}
	return count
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

// replace restarts a node with a version. Each running node gets a message while that one is down,
// and afterwards. Each witness must get each message once.
func (c *cluster) replace(t *testing.T, i int, v *version) {
	t.Helper()
	t.Logf("node %d changes to %s", i, v.name)
	var want []string
	publishAt := func(nodes []*node, when string) {
		for _, n := range nodes {
			payload := when + " at " + n.addr.String()
			publisher := connect(t, n.addr, visitor())
			send(t, publisher, message("rolling", payload, 2))
			leave(publisher)
			want = append(want, "rolling "+payload)
		}
	}
	c.nodes[i].stop(t)
	publishAt(slices.Delete(slices.Clone(c.nodes), i, i+1), "during")
	c.nodes[i].start(t, v)
	c.settle(t)
	publishAt(c.nodes, "after")
	for k, id := range c.witnesses {
		w := resume(t, c.nodes[k%len(c.nodes)].addr, durable(id))
		equal(t, id, sorted(plain(append(receive(w, len(want)), drain(t, w)...))), sorted(want))
	}
}
