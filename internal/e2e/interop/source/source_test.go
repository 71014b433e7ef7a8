//go:build e2e && unix

package source

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/uniomq/unio/internal/flow"
	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/nodetest"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

func TestMain(m *testing.M) { os.Exit(clitest.Main(m)) }

const (
	records = 100_000
	devices = 20
	kills   = 3

	flows = `
[connector.kafka]
type = "kafka"
servers = [%q]

[source.commands]
connector = "kafka"
topics = ["commands"]
start = "earliest"
topic = "devices/${key}/cmd"
qos = 2
`
)

func TestEachRecordArrivesOnceAndInOrderWhileNodesAreKilled(t *testing.T) {
	for _, size := range []int{1, 3} {
		t.Run(fmt.Sprint(size, " nodes"), func(t *testing.T) { readAll(t, size) })
	}
}

func startNodes(t *testing.T, size int, lines ...string) []*clitest.Node {
	if size > 1 {
		return clitest.StartCluster(t, size, lines...)
	}
	c := nodetest.OnPort(t, lines...)
	c.DataDir = c.Dir
	n := clitest.NewNode(t, c)
	n.Start()
	return []*clitest.Node{n}
}

func readAll(t *testing.T, size int) {
	kcat := testenv.Program(t, "kcat", "kcat")
	testenv.NPM(t, "../js")
	server, err := kfake.NewCluster(kfake.NumBrokers(2), kfake.SeedTopics(4, "commands"))
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	address := server.ListenAddrs()[0]
	nodes := startNodes(t, size, "allow_anonymous true",
		"flow_file "+clitest.File(t, fmt.Sprintf(flows, address)))
	args := []string{"../js/ordered.mjs", fmt.Sprint(records)}
	for _, n := range nodes {
		args = append(args, n.Address())
	}
	subscriber := testenv.Talk(t, exec.Command("node", args...))
	subscriber.Await("subscribed")

	var input strings.Builder
	for i := range records {
		fmt.Fprintf(&input, "device-%d:%d\n", i%devices, i/devices)
	}
	producer := exec.CommandContext(t.Context(), kcat, "-b", address, "-t", "commands", "-P", "-K:")
	producer.Stdin = strings.NewReader(input.String())
	if out, err := producer.CombinedOutput(); err != nil {
		t.Fatalf("kcat: %v\n%s", err, out)
	}

	for received := 1000; received <= records; received += 1000 {
		subscriber.Await(fmt.Sprintf(`received %d\.|wrong`, received))
		if text := subscriber.Text(); strings.Contains(text, "wrong") {
			t.Fatalf("%.2000s", text[strings.Index(text, "wrong"):])
		}
		if received%(records/(kills+1)) == 0 && received < records {
			restartSource(t, nodes)
		}
	}
}

// restartSource kills the node that reads from Kafka, and starts it again. In a cluster, another
// node takes over before that.
func restartSource(t *testing.T, nodes []*clitest.Node) {
	victim := sourceNode(t, nodes, nodes[0])
	victim.Kill()
	if len(nodes) > 1 {
		sourceNode(t, nodes, nodes[(slices.Index(nodes, victim)+1)%len(nodes)])
	}
	victim.Start()
	if len(nodes) > 1 {
		nodetest.AwaitCopies(t, victim.Admin(), len(nodes))
	}
}

// sourceNode asks a node which one runs the source.
func sourceNode(t *testing.T, nodes []*clitest.Node, asked *clitest.Node) (found *clitest.Node) {
	if len(nodes) == 1 {
		return asked
	}
	testenv.Eventually(t, func() error {
		var list struct{ Items []flow.Status }
		var members struct {
			Items []struct{ Name, Address string }
		}
		err := errors.Join(asked.Admin().Do(t.Context(), http.MethodGet, "/flows", nil, nil, &list),
			asked.Admin().Do(t.Context(), http.MethodGet, "/nodes", nil, nil, &members))
		if err != nil {
			return err
		}
		for _, m := range members.Items {
			if m.Name == list.Items[0].Actions[0].Node {
				has := func(n *clitest.Node) bool { return n.Member.Address() == m.Address }
				found = nodes[slices.IndexFunc(nodes, has)]
				return nil
			}
		}
		return fmt.Errorf("the source is %+v", list.Items)
	})
	return found
}
