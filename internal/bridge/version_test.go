package bridge_test

import (
	"strings"
	"sync/atomic"
	"testing"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/bridge"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

// withoutVersion returns the bridge x to a site, as a configuration without a version has it.
func withoutVersion(s *site) config.Bridge {
	x := to(s, "x", 5, both)
	x.NegotiatesVersion = true
	return x
}

// versionOfX returns the version with which the bridge x is connected to s.
func (s *site) versionOfX() mqtt.Version {
	session, _ := s.broker.Session("remote.x", "")
	return session.Client().Version
}

func TestABridgeRemembersThatTheOtherBrokerNeeds311(t *testing.T) {
	t.Parallel()
	for name, answer := range map[string][]byte{
		"it refuses the version":     {0x20, 2, 0, 1},
		"it misreads the client id":  {0x20, 2, 0, 2},
		"it closes without a word":   nil,
		"it cannot retain the state": {0x20, 3, 0, byte(mqtt.RetainNotSupported), 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a, b := begin(t), begin(t)
			var tries atomic.Int64
			x := withoutVersion(b)
			x.Addresses[0] = levelGate(b, answer, func(_ int, level byte) bool {
				if level == 5 {
					tries.Add(1)
				}
				return level != 5
			})
			a.configure(x)
			before := tries.Load()
			b.drop("remote.x")
			a.awaitStatus(func(s bridge.Status) bool { return s.Connections == 2 })
			a.publish("t", "1", 1)
			b.expect("t 1")
			if before == 0 || tries.Load() != before {
				t.Errorf("it has tried 5.0 %d times, and then %d times", before, tries.Load())
			}
			if s := a.bridges.List()[0]; s.Fallback || !b.hasBit() || !a.logged("uses 3.1.1") {
				t.Errorf("the status is %+v", s)
			}
			var steps strings.Builder
			if err := bridge.Test(t.Context(), &x, &steps); err != nil {
				t.Errorf("the test has failed: %s", &steps)
			}
		})
	}
}

func TestAnOutageBehindAProxyLeaves50(t *testing.T) {
	t.Parallel()
	for name, up := range outages {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a, b := begin(t), begin(t)
			x := withoutVersion(b)
			x.Addresses[0] = gate(b, nil, func(n int, _ bool) bool { return up(n) })
			a.configure(x)
			if b.versionOfX() != mqtt.V5 {
				t.Errorf("the version is %v", b.versionOfX())
			}
		})
	}
}

func TestARefusalWithoutASuccessIsNotRemembered(t *testing.T) {
	t.Parallel()
	a, b := begin(t), begin(t)
	x := withoutVersion(b)
	x.TryPrivate = false
	x.Addresses[0] = gate(b, []byte{0x20, 2, 0, 1}, func(n int, _ bool) bool { return n >= 2 })
	a.configure(x)
	if b.versionOfX() != mqtt.V5 {
		t.Errorf("the version is %v", b.versionOfX())
	}
}

func TestABridgeReturnsToAFirstAddressThatNeeds311(t *testing.T) {
	t.Parallel()
	a, b := begin(t), begin(t)
	var isUp atomic.Bool
	x := withoutVersion(b)
	first := levelGate(b, nil, func(_ int, level byte) bool { return isUp.Load() && level != 5 })
	x.Addresses = []config.BridgeAddress{first, x.Addresses[0]}
	a.configure(x)
	isUp.Store(true)
	a.awaitStatus(func(s bridge.Status) bool { return s.Connections == 2 })
	if b.versionOfX() != mqtt.V311 {
		t.Errorf("the version is %v", b.versionOfX())
	}
}

func TestASessionOf311GoesOnWith50(t *testing.T) {
	t.Parallel()
	a, b := begin(t), begin(t)
	old := to(b, "x", 4, both)
	a.configure(old)
	old.Start, old.Threshold, old.ReloadNow = config.StartLazy, 10, true // It stays away.
	a.reload(old)
	b.awaitEnd("remote.x")
	b.publish("down", "1", 1)
	b.expect("down 1")
	a.publish("up", "2", 1)
	a.expect("up 2")
	a.reload(withoutVersion(b))
	a.expect("down 1")
	b.expect("up 2")
	b.publish("last", "3", 1)
	a.expect("last 3") // Nothing has come back.
	if b.versionOfX() != mqtt.V5 {
		t.Errorf("the version is %v", b.versionOfX())
	}
}

func TestABridgeWithoutALoginPublishesItsStateWith50(t *testing.T) {
	t.Parallel()
	a, b := begin(t), begin(t)
	x := withoutVersion(b)
	got := make(chan string, 10)
	b.listen(x.NotificationTopic, 1, func(p *mqtt.Publish) { got <- string(p.Payload) })
	a.configure(x)
	if err := a.bridges.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	if states := testenv.Receive(t, got) + testenv.Receive(t, got); states != "10" {
		t.Errorf("the states are %s", states)
	}
}

func TestABridgeWithoutAVersionAddsNoProperty(t *testing.T) {
	t.Parallel()
	a, b := begin(t), begin(t)
	a.configure(withoutVersion(b))
	got := make(chan int, 2)
	for _, s := range []*site{a, b} {
		s.listen("t", 1, func(p *mqtt.Publish) { got <- len(p.Properties.User) })
	}
	a.publish("t", "1", 1)
	if n := <-got + <-got; n != 0 {
		t.Errorf("the subscribers have got %d user properties", n)
	}
}
