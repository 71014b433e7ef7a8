package integration_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/uniomq/unio"
	"github.com/uniomq/unio/internal/admin/newdevice"
	"github.com/uniomq/unio/internal/testkit/nodetest"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/disk"
)

// as returns the CONNECT of a device, or of an anonymous client for nil. Unless it is clean, the
// session is stored.
func as(d *newdevice.AddedDevice, id string, isClean bool) mqtt.Connect {
	p := mqtt.Connect{Version: mqtt.V5, ClientID: id, CleanStart: isClean}
	if !isClean {
		p.Properties.SetSessionExpiry(3600)
	}
	if d != nil {
		p.Username, p.HasUsername = d.Name, true
		p.Password, p.HasPassword = []byte(d.Password), true
	}
	return p
}

// knock returns the answer to a CONNECT. It tries again if the session is just moving, as it does
// while a new cluster balances itself.
func (s *site) knock(p mqtt.Connect) (c *servertest.Client, connack mqtt.Connack) {
	s.Helper()
	testenv.Until(s.T, "the session stays at a node", func() bool {
		c, connack = servertest.Connect(s.T, s.Addrs()[0], p)
		return connack.Reason != mqtt.UseAnotherServer
	})
	return c, connack
}

func (s *site) enter(p mqtt.Connect) *servertest.Client {
	s.Helper()
	c, connack := s.knock(p)
	if connack.Reason != mqtt.Success {
		s.Fatalf("%s is refused: %v", p.ClientID, connack.Reason)
	}
	return c
}

// leaveCommand gives a client a stored session in which a message waits.
func (s *site) leaveCommand(p mqtt.Connect, topic string) {
	s.Helper()
	c := s.enter(p)
	c.Subscribe(topic, 1)
	c.Send(&mqtt.Disconnect{})
	if packet, err := c.TryReceive(); err == nil {
		s.Fatalf("got %v", packet)
	}
	s.enter(as(nil, "", true)).Publish(topic, "open", 1)
}

// expectRefusal tries a client id with a clean and with a stored session, and checks what the
// operator is told.
func (s *site) expectRefusal(d *newdevice.AddedDevice, id, whose string) {
	s.Helper()
	for _, isClean := range []bool{true, false} {
		_, connack := s.knock(as(d, id, isClean))
		if connack.Reason != mqtt.NotAuthorized {
			s.Fatalf("%s as %s, clean %v: got %v", d.Name, id, isClean, connack.Reason)
		}
	}
	answer, err := s.Explain(unio.Question{Action: "connect", ClientID: id, Username: d.Name})
	if err != nil || !strings.Contains(answer.Reason, "belongs to "+whose) {
		s.Errorf("%s as %s: got %+v, %v", d.Name, id, answer, err)
	}
}

func (s *site) expectCommand(p mqtt.Connect) {
	s.Helper()
	if m := s.enter(p).Message(); string(m.Payload) != "open" {
		s.Errorf("%s has got %v", p.ClientID, m)
	}
}

func TestADeviceLeavesTheSessionsOfOthersAlone(t *testing.T) {
	t.Parallel()
	s := start(t)
	kitchen, lock := s.add("kitchen"), s.add("lock")
	s.expectRefusal(kitchen, "lock", "the device lock")

	connected := s.enter(as(lock, "DVES_1", true))
	s.expectRefusal(kitchen, "DVES_1", `the user "lock"`)
	connected.Ping()

	withWill := as(lock, "away", false)
	withWill.Will = &mqtt.Will{Topic: "lock/state"}
	s.leaveCommand(withWill, "lock/set")
	s.leaveCommand(as(nil, "hub", false), "hub/set")
	s.leaveCommand(as(kitchen, "own", false), "kitchen/set")
	s.expectRefusal(kitchen, "away", `the user "lock"`)

	// The history of clients is not what tells whose a session is.
	s.check(s.Shutdown(t.Context()))
	s.check(os.Remove(filepath.Join(s.config.Parse(t).StorePath(), "events.journal")))
	s = run(t, s.config)
	s.expectRefusal(kitchen, "away", `the user "lock"`)
	s.expectRefusal(kitchen, "hub", "an anonymous client")
	s.expectCommand(withWill)
	s.expectCommand(as(nil, "hub", false))
	s.expectCommand(as(kitchen, "own", false))
}

func TestADeviceTakesItsNameOverAndOtherLoginsTakeAnyID(t *testing.T) {
	t.Parallel()
	s := start(t)
	kitchen := s.add("kitchen")
	for _, id := range []string{"kitchen", "own"} {
		earlier := s.enter(as(kitchen, id, false))
		s.enter(as(kitchen, id, false))
		servertest.Expect[*mqtt.Disconnect](earlier)
		s.enter(as(nil, id, false))
	}
	s.enter(as(kitchen, "kitchen", false))
	s.expectRefusal(kitchen, "own", "an anonymous client")
}

func TestASessionThatWasStoredWithoutItsUserIsKnownByItsSubscriptions(t *testing.T) {
	t.Parallel()
	c := nodetest.OnPort(t, "allow_anonymous true")
	c.DataDir = c.Dir
	content := new(disk.Content)
	for id, filter := range map[string]string{"own": "kitchen/set", "other": "lock/set"} {
		content.Sessions = append(content.Sessions, disk.Session{Session: store.Session{
			ClientID: id, Expiry: store.ExpiryNever,
			Subscriptions: []store.Subscription{{Filter: filter, Options: 1}},
		}})
	}
	if err := disk.Import(c.Parse(t).StorePath(), content, disk.NewFolder{}); err != nil {
		t.Fatal(err)
	}
	s := run(t, c)
	kitchen := s.add("kitchen")
	s.expectRefusal(kitchen, "other", "a session with subscriptions")
	_, connack := servertest.Connect(t, s.Addrs()[0], as(kitchen, "own", false))
	if !connack.SessionPresent {
		t.Errorf("got %+v", connack)
	}
}

func TestANameThatIsTheIDOfAnotherClientIsReported(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.leaveCommand(as(nil, "hub", false), "hub/set")
	got := strings.Join(s.add("hub").Warnings, "\n")
	if !strings.Contains(got, "The client id hub belongs to an anonymous client") {
		t.Errorf("the warnings are %q", got)
	}
}

func startCluster(t *testing.T, lines ...string) (nodes []*site) {
	t.Helper()
	return startClusterWith(t, func() []string { return lines })
}

// startClusterWith calls lines once for each node.
func startClusterWith(t *testing.T, lines func() []string) (nodes []*site) {
	t.Helper()
	members := nodetest.NewCluster(t)
	for range 3 {
		c := nodetest.OnPort(t, append([]string{"allow_anonymous true"}, lines()...)...)
		testenv.WriteFile(t, c.Dir+"/acl", "topic readwrite #\n")
		members.Add(t, c)
		nodes = append(nodes, run(t, c))
	}
	nodetest.AwaitCopies(t, nodes[0].Admin, len(nodes))
	return nodes
}

// awaitRights waits until a node lets a device publish to its topics.
func (s *site) awaitRights(d *newdevice.AddedDevice) {
	s.Helper()
	testenv.Until(s.T, "the node has the device", func() bool {
		q := unio.Question{Action: "publish", Topic: d.Name, ClientID: d.Name, Username: d.Name}
		answer, err := s.Explain(q)
		return err == nil && answer.Allow && answer.Login == ""
	})
}

func TestInAClusterADeviceLeavesTheSessionsOfOthersAlone(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t, "acl_file DIR/acl")
	kitchen, lock := nodes[0].add("kitchen"), nodes[1].add("lock")
	var ids []string
	for i, s := range nodes {
		s.awaitRights(kitchen)
		s.awaitRights(lock)
		// Some of these sessions belong to the node that leaves.
		for j := range 2 {
			ids = append(ids, fmt.Sprint("away", i, j))
			s.leaveCommand(as(lock, ids[len(ids)-1], false), fmt.Sprint("lock/set", i, j))
		}
	}
	connected := nodes[0].enter(as(lock, "DVES_1", true))
	nodes[1].expectRefusal(kitchen, "DVES_1", `the user "lock"`)
	connected.Ping()
	nodes[0].enter(as(kitchen, "own", true))
	nodes[1].enter(as(kitchen, "own", true))

	nodes[2].check(nodes[2].Shutdown(t.Context()))
	for i, id := range ids {
		nodes[i%2].expectRefusal(kitchen, id, `the user "lock"`)
		nodes[0].expectCommand(as(lock, id, false))
	}
}
