package bridge_test

import (
	"fmt"
	"log/slog"
	"os"
	"strings"
	"testing"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/bridge"
	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/internal/lib/keyring"
	"github.com/uniomq/unio/internal/lib/state"
	"github.com/uniomq/unio/internal/testkit/golden"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/store"
)

// startBridgeTo starts the bridge x with further lines, and waits until it is connected.
func (s *site) startBridgeTo(hub *site, keepsIDs bool, lines string) {
	s.t.Helper()
	s.bridges = bridge.New(bridge.Options{
		Log: slog.New(slog.DiscardHandler), Broker: s.broker, Keys: new(keyring.Ring),
		Alone: func(f func() error) error { return f() }, KeepsIDs: keepsIDs,
	})
	cfg, err := config.Parse("c", strings.NewReader(
		fmt.Sprintf("connection x\naddress 127.0.0.1:%d\ntopic t in\n%s", hub.port, lines)))
	if err != nil {
		s.t.Fatal(err)
	}
	p, err := s.bridges.Prepare(cfg)
	if err != nil {
		s.t.Fatal(err)
	}
	p.Use()
	if err := s.bridges.Start(); err != nil {
		s.t.Fatal(err)
	}
	s.await(bridge.Connected)
}

func TestOnlyTheImageKeepsItsFirstHostName(t *testing.T) {
	t.Parallel()
	host, err := os.Hostname()
	if err != nil {
		t.Fatal(err)
	}
	first := begin(t)
	first.startBridgeTo(begin(t), true, "")
	now, _, _ := first.broker.Store().Get(format.BridgeHostTable, "first")
	const earlier = "3fa8b2c1"
	now = []byte(strings.Replace(string(now), `"`+host+`"`, `"`+earlier+`"`, 1))
	stored := golden.Read(t, "host-1.json", now)
	if string(stored) != string(now) {
		t.Errorf("the format is now %s", now)
	}
	for _, c := range []struct {
		keepsIDs    bool
		lines, want string
	}{
		{true, "", earlier + ".x"},
		{true, "remote_clientid " + host + ".x", host + ".x"},
		{false, "", host + ".x"},
	} {
		edge, hub := begin(t), begin(t)
		err := state.Commit(edge.broker.Store(), func(tx *store.Tx) error {
			return tx.Put(format.BridgeHostTable, "first", stored)
		})
		if err != nil {
			t.Fatal(err)
		}
		edge.startBridgeTo(hub, c.keepsIDs, c.lines)
		if _, found := hub.broker.Session(c.want, ""); !found {
			t.Errorf("%+v: the hub has no such session", c)
		}
		testenv.Until(t, "the state has the same id", func() bool {
			return hub.broker.Retained().Get("$SYS/broker/connection/"+c.want+"/state") != nil
		})
	}
}
