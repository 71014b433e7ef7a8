//go:build e2e

package integration_test

import (
	"bytes"
	"errors"
	"fmt"
	"testing"

	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/cluster"
	"github.com/uniomq/unio/internal/cluster/documents"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store/disk"
)

// expectRetained checks that a new subscriber gets the message of publish.
func (m *machine) expectRetained() {
	m.t.Helper()
	conn, _ := m.connect("new")
	conn.Send(&mqtt.Subscribe{
		PacketID: 1, Subscriptions: []mqtt.Subscription{{Filter: "t", Options: 1}},
	})
	conn.Receive()
	p := conn.Receive()
	if p, ok := p.(*mqtt.Publish); !ok || !p.Retain {
		m.t.Errorf("got %+v, want the retained message", p)
	}
}

// With four nodes, none of them has everything. A backup has, also while data moves. It begins a
// new cluster, or is for a broker alone.
func TestABackupHasTheWholeCluster(t *testing.T) {
	t.Parallel()
	secret := cluster.NewSecret()
	a, b, c := trio(t, secret)
	d := newMachine(t, a.address(), secret)
	d.start()
	a.await(d, func(n *api.Node) bool { return n.Copies > 0 })
	var ids []string
	for i := range 20 {
		ids = append(ids, fmt.Sprint("client", i))
		c.subscribe(ids[i])
	}
	b.publish()
	a.do("POST", "/bans", map[string]any{"user": "bob"}, nil)
	backup := d.backup()
	for _, m := range []*machine{a, b, c, d} {
		m.stop()
	}

	for _, alone := range []bool{true, false} {
		m := newMachine(t, "", secret)
		m.alone = alone
		_, err := disk.Restore(m.config().StorePath(), bytes.NewReader(backup), disk.NewFolder{})
		if err == nil && !alone {
			shared, taken := disk.TakeAttachments(m.config().StorePath())
			_, err = documents.Restore(m.config(), shared)
			err = errors.Join(taken, err, cluster.Begin(m.config()))
		}
		if err != nil {
			t.Fatal(err)
		}
		m.start()
		for _, id := range ids {
			m.expect(id)
		}
		m.expectRetained()
		if !alone {
			other := newMachine(t, m.address(), secret)
			other.start()
			m.await(other, hasAll)
			other.lets("bob", "", mqtt.Banned)
			other.stop()
		}
		m.stop()
	}
}
