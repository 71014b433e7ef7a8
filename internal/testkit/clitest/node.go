package clitest

import (
	"cmp"
	"os/exec"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/admin/client"
	"github.com/uniomq/unio/internal/testkit/nodetest"
)

// Node is a broker that runs as a process. After it has ended, Start runs it again with the same
// data.
type Node struct {
	*nodetest.Config
	*Process // the latest run; nil before the first

	Program string          // the path of the broker; [Binary] if it is empty
	Prepare func(*exec.Cmd) // changes the command before each start, unless it is nil

	t *testing.T
}

// NewNode returns a node that has not started yet.
func NewNode(t *testing.T, c *nodetest.Config) *Node { return &Node{Config: c, t: t} }

// StartNode starts a node without persistence. The lines follow its listener: see
// [nodetest.OnPort].
func StartNode(t *testing.T, lines ...string) *Node {
	t.Helper()
	n := NewNode(t, nodetest.OnPort(t, lines...))
	n.Start()
	return n
}

// NewCluster returns the nodes of a cluster, which have not started yet. Each has the lines after
// its listener. The first one must start first.
func NewCluster(t *testing.T, size int, lines ...string) []*Node {
	t.Helper()
	cluster := nodetest.NewCluster(t)
	nodes := make([]*Node, size)
	for i := range nodes {
		nodes[i] = NewNode(t, nodetest.OnPort(t, lines...))
		cluster.Add(t, nodes[i].Config)
	}
	return nodes
}

// StartCluster starts the nodes of [NewCluster], and waits until each has all its data.
func StartCluster(t *testing.T, size int, lines ...string) []*Node {
	t.Helper()
	nodes := NewCluster(t, size, lines...)
	for _, n := range nodes {
		n.Start()
	}
	nodetest.AwaitCopies(t, nodes[0].Admin(), size)
	return nodes
}

// shownLines is how many of the last lines of a node's log a failed test shows.
const shownLines = 500

// Start writes the configuration file, starts the process, and waits until it serves clients.
func (n *Node) Start() {
	n.t.Helper()
	n.Configure()
	cmd := exec.Command(cmp.Or(n.Program, Binary), "-c", n.File())
	if n.Prepare != nil {
		n.Prepare(cmd)
	}
	p := Launch(n.t, cmd)
	n.Process = p
	n.t.Cleanup(func() {
		if n.t.Failed() {
			last := p.Since(max(0, p.Mark()-shownLines))
			n.t.Logf("the log of %s:\n%s", n.File(), strings.Join(last, "\n"))
		}
	})
	p.Await(nodetest.Running)
}

// Configure writes the configuration file, for example before a reload.
func (n *Node) Configure() {
	n.t.Helper()
	if err := n.WriteFile(); err != nil {
		n.t.Fatal(err)
	}
}

// Admin returns a new client of the node's admin socket.
func (n *Node) Admin() *client.Client {
	n.t.Helper()
	c, err := client.New(client.Options{Socket: n.AdminSocket})
	if err != nil {
		n.t.Fatal(err)
	}
	return c
}
