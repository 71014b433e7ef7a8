package integration_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

func TestWhyAClientLeftSurvivesItsNodeLosingTheSession(t *testing.T) {
	t.Parallel()
	a, b, c := three(t)
	balance(a, b, c)
	const clients = 12
	for i := range clients {
		conn, _ := a.connect(fmt.Sprint("sensor-", i))
		conn.Send(&mqtt.Disconnect{})
	}
	allSayWhy := func() error {
		var page struct{ Items []api.Client }
		if err := b.try("GET", "/clients?state=offline", nil, &page); err != nil {
			return err
		}
		for _, row := range page.Items {
			if row.Cause != "disconnect" || row.Since.IsZero() {
				return fmt.Errorf("got %+v", row)
			}
		}
		if len(page.Items) != clients {
			return fmt.Errorf("got %d sessions", len(page.Items))
		}
		return nil
	}
	testenv.Eventually(t, allSayWhy)
	c.stop() // the others take its sessions
	c.start()
	testenv.Eventually(t, allSayWhy)
}

// offlineRows returns the rows of the offline sessions, once there are so many.
func (m *machine) offlineRows(count int) []api.Client {
	m.t.Helper()
	var page struct{ Items []api.Client }
	testenv.Until(m.t, "all sessions are offline", func() bool {
		page.Items = nil
		return m.try("GET", "/clients?state=offline", nil, &page) == nil && len(page.Items) == count
	})
	return page.Items
}

func TestSessionsThatNeverExpireHaveATimeWhileTheirNodeIsDown(t *testing.T) {
	t.Parallel()
	a, b, c := three(t)
	balance(a, b, c)
	const clients = 40
	for i := range clients {
		p := mqtt.Connect{Version: mqtt.V311, ClientID: fmt.Sprint("sensor-", i)}
		testenv.Until(t, "the client is accepted", func() bool {
			_, ack := servertest.Connect(t, c.Addrs()[0], p)
			return ack.Reason == mqtt.Success
		})
	}
	before := time.Now().Add(-time.Second)
	c.stop()
	for _, row := range a.offlineRows(clients) {
		if row.Since.Before(before) {
			t.Errorf("got %+v", row)
		}
	}
}

func TestAProxiedClientLeavesWithTheCauseOfItsNode(t *testing.T) {
	t.Parallel()
	for cause, end := range map[string]func(*machine){
		"shutdown": (*machine).stop,
		"administrative_action": func(m *machine) {
			id := m.await(m, func(*api.Node) bool { return true })
			m.do("POST", "/nodes/"+id+"/drain", map[string]any{"seconds": 0}, nil)
		},
	} {
		t.Run(cause, func(t *testing.T) {
			t.Parallel()
			owner := newMachine(t, "", "")
			owner.start()
			entry := newMachine(t, owner.address(), "")
			entry.lines = []string{"cluster_data false"}
			entry.start()
			conn, _ := entry.connect("sensor")
			conn.Ping()
			end(entry)
			if row := owner.offlineRows(1)[0]; row.Cause != cause || row.By != "broker" {
				t.Errorf("got %+v", row)
			}
		})
	}
}
