package integration_test

import (
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

func TestMain(m *testing.M) { os.Exit(clitest.Main(m)) }

func TestProxiedClientsLeaveWithTheCrashOfTheirNodeAndAreMissed(t *testing.T) {
	t.Parallel()
	nodes := clitest.NewCluster(t, 2, "allow_anonymous true")
	owner, entry := nodes[0], nodes[1]
	entry.Lines = append(entry.Lines, "cluster_data false")
	owner.Start()
	entry.Start()
	connect := func(n *clitest.Node, id string) {
		testenv.Until(t, "the client is accepted", func() bool {
			_, ack := servertest.Connect(t, &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: n.Port},
				mqtt.Connect{Version: mqtt.V311, ClientID: id})
			return ack.Reason == mqtt.Success
		})
	}
	connect(entry, "lost")
	connect(entry, "returns")
	entry.Kill()
	testenv.Eventually(t, func() error {
		var page struct{ Items []api.Client }
		err := owner.Admin().Do(t.Context(), "GET", "/clients?cause=crash", nil, nil, &page)
		if err == nil && len(page.Items) != 2 {
			return fmt.Errorf("the crash has ended %+v", page.Items)
		}
		return err
	})
	connect(owner, "returns")
	entry.Start()
	testenv.Eventually(t, func() error {
		var page struct{ Items []api.Finding }
		err := entry.Admin().Do(t.Context(), "GET", "/problems", nil, nil, &page)
		for _, f := range page.Items {
			if f.Cause == api.CauseCrash && strings.Contains(f.Text, "1 of the 2 clients") {
				return nil
			}
		}
		return errors.Join(err, fmt.Errorf("the problems are %+v", page.Items))
	})
}
