package integration_test

import (
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/cluster"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

func inState(state cluster.State) func(*api.Node) bool {
	return func(n *api.Node) bool { return n.ClusterState == string(state) }
}

func TestANewNodeIsReadyOnlyWithItsReplicas(t *testing.T) {
	t.Parallel()
	first := newMachine(t, "", "")
	first.start()
	testenv.Eventually(t, func() error { return first.admin.Ready(t.Context()) })
	second := newMachine(t, first.address(), "")
	second.start()
	testenv.Eventually(t, func() error { return second.admin.Ready(t.Context()) })
	for _, node := range second.nodes() {
		if node.Copies != 100 || node.ClusterState != string(cluster.Serving) {
			t.Errorf("%s is %s, with %d%% of the data", node.Name, node.ClusterState, node.Copies)
		}
	}
}

// A node that a recovery has halted is stalled like one whose disk hangs: it has links, and takes
// no part in Raft.
func TestAStalledNodeAdmitsNobodyOnOldKnowledge(t *testing.T) {
	t.Parallel()
	healthy, _, stalled := trio(t, "")
	stalled.stop()
	servertest.Write(t, filepath.Join(stalled.config().ClusterFolder(), "halted"), "")
	stalled.start()
	healthy.await(stalled, inState(cluster.Stalled))
	if err := stalled.admin.Ready(t.Context()); err == nil {
		t.Error("the stalled node is ready")
	}
	healthy.do(http.MethodPost, "/bans", map[string]any{"client": "banned"}, nil)

	answers := func(p mqtt.Connect, want mqtt.ReasonCode) {
		t.Helper()
		p.Version = mqtt.V5
		testenv.Eventually(t, func() error {
			conn, ack := servertest.Connect(t, stalled.Addrs()[0], p)
			_ = conn.Close()
			if ack.Reason != want {
				return fmt.Errorf("%s gets %v, want %v", p.ClientID, ack.Reason, want)
			}
			return nil
		})
	}
	answers(mqtt.Connect{ClientID: "banned", CleanStart: true}, mqtt.Banned)
	answers(mqtt.Connect{ClientID: "clean", CleanStart: true}, mqtt.Success)
	answers(mqtt.Connect{ClientID: "persistent"}, mqtt.ServerUnavailable)
}

func TestStatusNamesTheZonesThatTheClusterCannotLose(t *testing.T) {
	t.Parallel()
	first := newMachine(t, "", "")
	for i, zone := range []string{"north", "north", "south"} {
		node := first
		if i > 0 {
			node = newMachine(t, first.address(), "")
		}
		node.lines = []string{"cluster_zone " + zone}
		node.start()
	}
	first.await(first, func(n *api.Node) bool {
		var said []string
		for _, zone := range n.Cluster.Zones {
			said = append(said, zone.Tolerance())
		}
		return n.Zone == "north" && strings.Join(said, "; ") == "the cluster does not survive the "+
			"loss of zone north; the cluster survives the loss of zone south"
	})
}
