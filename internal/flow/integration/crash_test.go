package integration_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/flow"
	"github.com/uniomq/unio/internal/testkit/nodetest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/internal/testkit/uniotest"
	"github.com/uniomq/unio/store"
)

// report is how Go reports a panic in the action publish of the flow guilty.
const report = "panic: nonsense\n\n" +
	`goroutine 7 [running labels:{"unio_flow": "action%2Fguilty%2Fpublish"}]:` + "\n"

// awaitFlows waits until a node lists the flows guilty and quiet as a test wants them.
func awaitFlows(t *testing.T, n *uniotest.Node, wanted func(guilty, quiet flow.Status) bool) {
	t.Helper()
	testenv.Eventually(t, func() error {
		var list struct{ Items []flow.Status }
		if err := n.Admin.Do(t.Context(), "GET", "/flows", nil, nil, &list); err != nil {
			return err
		}
		if len(list.Items) != 2 || !wanted(list.Items[0], list.Items[1]) {
			return fmt.Errorf("the flows are %+v", list.Items)
		}
		return nil
	})
}

func TestCrashesOfTwoNodesPauseAnActionInTheWholeCluster(t *testing.T) {
	t.Parallel()
	members := nodetest.NewCluster(t)
	var configs []*nodetest.Config
	var nodes []*uniotest.Node
	for range 3 {
		c := nodetest.OnSocket(t, "allow_anonymous true")
		members.Add(t, c)
		configs, nodes = append(configs, c), append(nodes, uniotest.Start(t, c.Parse(t), nil))
	}
	witness := nodes[2]
	nodetest.AwaitCopies(t, witness.Admin, len(nodes))
	change := func(method, path string, body any) {
		testenv.Eventually(t, func() error {
			return witness.Admin.Do(t.Context(), method, path, nil, body, nil)
		})
	}
	for _, name := range []string{"guilty", "quiet"} {
		change("PUT", "/flows/"+name,
			flow.Definition{SQL: "SELECT * FROM 'in'", Actions: []flow.Keys{{"topic": "out"}}})
	}
	for i := range 2 {
		if err := nodes[i].Shutdown(t.Context()); err != nil {
			t.Fatal(err)
		}
		cfg := configs[i].Parse(t)
		testenv.WriteFile(t, filepath.Join(cfg.StorePath(), "crash-report-1"), report)
		nodes[i] = uniotest.Start(t, cfg, nil)
		nodetest.AwaitCopies(t, witness.Admin, len(nodes))
	}
	awaitFlows(t, witness, func(guilty, quiet flow.Status) bool {
		return strings.Contains(guilty.Problem, "crashed the broker twice") &&
			guilty.Actions[0].State == flow.Paused && quiet.Actions[0].State == flow.Running
	})
	if err := witness.Broker().Publish(&store.Message{Topic: "in", QoS: 1}); err != nil {
		t.Fatal(err)
	}
	awaitFlows(t, witness, func(guilty, quiet flow.Status) bool {
		return guilty.Actions[0].Queue == 1 && quiet.Actions[0].Sent == 1
	})
	change("POST", "/flows/guilty/resume", nil)
	awaitFlows(t, witness, func(guilty, _ flow.Status) bool {
		return guilty.Problem == "" && guilty.Actions[0].Sent == 1
	})
}
