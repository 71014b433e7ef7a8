package weekend

import (
	"fmt"
	"net/http"
	"os"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/admin/client"
	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/faultynet"
	"github.com/uniomq/unio/internal/testkit/nodetest"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

func TestMain(m *testing.M) { os.Exit(clitest.Main(m)) }

// bytesPerSecond is what the link carries in each direction: 2 Mbit/s.
const bytesPerSecond = 250_000

func TestABridgeFromTheGuideCarriesAWeekendToUnio(t *testing.T) {
	t.Parallel()
	playWeekend(t, start(t, clitest.Binary), 200*time.Millisecond)
}

func playWeekend(t *testing.T, hub *clitest.Node, roundTrip time.Duration) {
	count, drops := testenv.Sample(1500, 200_000), testenv.Sample(1, 3)
	link, err := faultynet.Listen(hub.Address())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(link.Close)
	link.Set(faultynet.Weather{Delay: roundTrip / 2, Rate: bytesPerSecond})
	edge := start(t, clitest.Binary, "flow_allow_hosts 127.0.0.1")
	createBridge(t, edge, link.Port())
	subscriber := subscribe(t, hub, count)

	link.Cut(true)
	friday := time.Now()
	publishReadings(t, edge, count)
	monday := time.Now()
	edge.Kill()
	link.Cut(false)
	edge.Start()

	// The faults are spread over the backlog: first the drops, and then a crash of the edge.
	stretch := count / (drops + 2)
	for fault := range drops {
		awaitQueue(t, edge, count-(fault+1)*stretch)
		link.Cut(false)
	}
	awaitQueue(t, edge, stretch)
	edge.Kill()
	edge.Start()
	awaitQueue(t, edge, 0)
	drained := time.Since(monday)

	got := subscriber.await(t)
	t.Logf("%d messages have left the edge after %v, and reached the subscriber after %v; "+
		"%d came again", count, drained.Round(time.Second), time.Since(monday).Round(time.Second),
		got.repeats)
	// After a fault, QoS 1 repeats what was in flight. A crash also forgets the last answers.
	if most := (drops + 2) * 1024; got.repeats > most {
		t.Errorf("%d messages came again, want at most %d", got.repeats, most)
	}
	if got.earliest < friday.UnixMilli() || got.latest > monday.UnixMilli() {
		t.Errorf("the readings are dated from %d to %d, but were published from %d to %d",
			got.earliest, got.latest, friday.UnixMilli(), monday.UnixMilli())
	}
	// A small backlog begins to leave within a second.
	if got.undated > testenv.Sample(count/2, 0) {
		t.Errorf("%d readings do not say when the edge has received them", got.undated)
	}
}

// start starts a broker that stores its data, as the command does by default.
func start(t *testing.T, program string, lines ...string) *clitest.Node {
	t.Helper()
	c := nodetest.OnPort(t, append(lines, "allow_anonymous true")...)
	c.DataDir = t.TempDir()
	if program != clitest.Binary {
		c.AdminSocket = ""
	}
	n := clitest.NewNode(t, c)
	n.Program = program
	n.Start()
	return n
}

// createBridge saves what the console's form sends for the steps of docs/guides/bridge.md.
func createBridge(t *testing.T, edge *clitest.Node, port int) {
	t.Helper()
	form := map[string]any{
		"options": map[string]string{
			"address": fmt.Sprint("127.0.0.1:", port), "bridge_store_qos0": "true",
		},
		"topics": []string{"sensors/# out"},
	}
	admin := edge.Admin()
	if err := admin.Do(t.Context(), http.MethodPut, "/bridges/hub", nil, form, nil); err != nil {
		t.Fatal(err)
	}
	testenv.Until(t, "the bridge to connect",
		func() bool { return statusOf(t, admin).State == "connected" })
}

type status struct {
	State string `json:"state"`
	Queue int    `json:"queue"`
}

func statusOf(t *testing.T, admin *client.Client) status {
	t.Helper()
	var list struct {
		Items []status `json:"items"`
	}
	err := admin.Do(t.Context(), http.MethodGet, "/bridges", nil, nil, &list)
	if err != nil || len(list.Items) != 1 {
		t.Fatalf("the bridges are %+v: %v", list.Items, err)
	}
	return list.Items[0]
}

// awaitQueue waits until the bridge has at most so many messages. A standstill fails the test.
func awaitQueue(t *testing.T, edge *clitest.Node, most int) {
	t.Helper()
	admin := edge.Admin()
	for queue := statusOf(t, admin).Queue; queue > most; {
		next := max(queue-1000, most)
		testenv.Until(t, fmt.Sprint("the queue to shrink from ", queue), func() bool {
			queue = statusOf(t, admin).Queue
			return queue <= next
		})
	}
}
