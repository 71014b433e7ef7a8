package integration_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/nodetest"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

// dial connects a client to a node that may not serve it yet.
func dial(t *testing.T, n *clitest.Node, p mqtt.Connect) (c *servertest.Client) {
	t.Helper()
	testenv.Eventually(t, func() error {
		c = clitest.Dial(t, n.Port, mqtt.V5)
		ack, err := c.TryConnect(p)
		if err == nil && ack.Reason.Failed() {
			return ack.Reason
		}
		return err
	})
	return c
}

// leaveSubscribed makes a persistent session, whose client is then offline.
func leaveSubscribed(t *testing.T, n *clitest.Node) {
	t.Helper()
	c := dial(t, n, hello("subscriber"))
	c.Subscribe("#", 1)
	c.Send(new(mqtt.Disconnect))
}

func TestADelaySurvivesAKillAndAJumpOfTheClock(t *testing.T) {
	t.Parallel()
	c := nodetest.OnPort(t, open("delayed_messages true")...)
	c.DataDir = c.Dir
	n, shift := clitest.NewNode(t, c), filepath.Join(c.Dir, "clock")
	n.Prepare = func(cmd *exec.Cmd) { cmd.Env = append(os.Environ(), clock.Variable+"="+shift) }
	n.Start()
	leaveSubscribed(t, n)
	pub, began := dial(t, n, hello("pub")), time.Now()
	send(t, pub, "$delayed/3/a", "soon", "")
	send(t, pub, "$delayed/3600/a", "relative", "")
	send(t, pub, fmt.Sprintf("$delayed/%d/a", began.Unix()+7200), "date", "")
	testenv.WriteFile(t, shift, "24h")
	waiting(t, n.Admin(), "a=soon", "a=relative")
	n.Kill()
	n.Start()
	sub := dial(t, n, hello("subscriber"))
	gets(t, sub, "a=date", "a=soon")
	if time.Since(began) < 3*time.Second {
		t.Error("the message has come early")
	}
	waiting(t, n.Admin(), "a=relative")
}

// metricOf returns the value of a metric without labels, or nothing if the node does not answer.
func metricOf(adminSocket, name string) string {
	var socket net.Dialer
	web := http.Client{Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return socket.DialContext(ctx, "unix", adminSocket)
		},
	}}
	answer, err := web.Get("http://localhost/metrics")
	if err != nil {
		return ""
	}
	defer answer.Body.Close()
	text, _ := io.ReadAll(answer.Body)
	_, rest, _ := strings.Cut(string(text), "\n"+name+" ")
	value, _, _ := strings.Cut(rest, "\n")
	return value
}

// The subscriber stores nothing, so the removal is all that the store writes. Until that is synced,
// a power cut repeats the message.
func TestTheRemovalOfADueMessageIsSyncedAtOnce(t *testing.T) {
	s := start(t, open("persistence_lazy_sync 3600"))
	syncs := func() string { return metricOf(s.config.AdminSocket, "unio_store_syncs_total") }
	sub := s.connect(0, mqtt.Connect{Version: mqtt.V5, ClientID: "subscriber"})
	sub.Subscribe("a", 0)
	pub := s.connect(0, mqtt.Connect{Version: mqtt.V5, ClientID: "pub"})
	var before string
	testenv.Until(t, "the syncs are counted while a message waits", func() bool {
		send(t, pub, "$delayed/1/a", "due", "")
		before = syncs()
		return before != "" && listOf(t, s.Admin, nil).Total > 0
	})
	sub.Message()
	testenv.Until(t, "the store has synced the removal", func() bool {
		after := syncs()
		return after != "" && after != before
	})
}

// ownerOfLog returns the index of the node that has the one delayed message that waits.
func ownerOfLog(t *testing.T, nodes []*clitest.Node) (owner int) {
	t.Helper()
	hasMessages := func(n *clitest.Node) bool {
		return metricOf(n.AdminSocket, "unio_delayed_messages") == "1"
	}
	testenv.Until(t, "a node has the messages", func() bool {
		owner = slices.IndexFunc(nodes, hasMessages)
		return owner >= 0
	})
	return owner
}

func TestAClusterPublishesEachMessageOnceWhenItsOwnerIsKilled(t *testing.T) {
	t.Parallel()
	nodes := clitest.StartCluster(t, 3, open("delayed_messages true")...)
	leaveSubscribed(t, nodes[0])
	first := dial(t, nodes[0], mqtt.Connect{ClientID: "first"})
	testenv.Until(t, "the log is open", func() bool {
		return !first.PublishPacket(message("$delayed/1000/kept", "old", "k")).Failed()
	})
	owner := ownerOfLog(t, nodes)
	other := nodes[(owner+1)%len(nodes)]
	pub := dial(t, other, mqtt.Connect{ClientID: "pub"})
	send(t, pub, "$delayed/1000/kept", "new", "k")
	waiting(t, other.Admin(), "kept=new")
	var want []string
	due := time.Now().Unix() + 3
	for i := range 200 {
		send(t, pub, fmt.Sprintf("$delayed/%d/a", due+int64(i/100)), fmt.Sprint(i), "")
		want = append(want, fmt.Sprint("a=", i))
	}
	testenv.Until(t, "the first are published", func() bool {
		return listOf(t, other.Admin(), nil).Total < len(want)
	})
	nodes[owner].Kill()
	waiting(t, other.Admin(), "kept=new")
	gets(t, dial(t, other, hello("subscriber")), want...)
}

func TestANodeWithoutTheLogKeepsToTheLimit(t *testing.T) {
	t.Parallel()
	nodes := clitest.StartCluster(t, 3, open("delayed_messages true", "max_delayed_messages 1")...)
	first := dial(t, nodes[0], mqtt.Connect{ClientID: "first"})
	testenv.Until(t, "the log is open", func() bool {
		return !first.PublishPacket(message("$delayed/1000/a", "old", "k")).Failed()
	})
	other := nodes[(ownerOfLog(t, nodes)+1)%len(nodes)]
	pub := dial(t, other, mqtt.Connect{ClientID: "pub"})
	pub.Subscribe("$share/g/$CONTROL/#", 1)
	testenv.Until(t, "it is refused", func() bool {
		return pub.Publish("$delayed/0/b", "x", 1) == mqtt.QuotaExceeded
	})
	waiting(t, other.Admin(), "a=old")
	send(t, pub, "$delayed/1000/a", "new", "k")
	waiting(t, other.Admin(), "a=new")
	gets(t, pub)
	// A key that replaces nothing is either refused or kept.
	want := []string{"a=new"}
	for n := 0; ; n++ {
		topic := fmt.Sprint("c", n)
		if pub.PublishPacket(message("$delayed/2000/"+topic, "x", topic)).Failed() {
			break
		}
		want = append(want, topic+"=x")
		if n > 10 {
			t.Fatal("new keys have no limit")
		}
	}
	waiting(t, other.Admin(), want...)
	send(t, pub, "$delayed/0/a", "", "k")
	waiting(t, other.Admin(), want[1:]...)
}
