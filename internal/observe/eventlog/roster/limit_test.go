package roster

import (
	"fmt"
	"io"
	"slices"
	"testing"
	"time"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/mqtt"
)

// smallConfig has room for about a hundred clients.
func smallConfig(t *testing.T) *config.Config {
	t.Helper()
	cfg := newConfig(t)
	cfg.MemoryLimit = 100 * memoryPerClient
	return cfg
}

// overfill has more clients leave than the limit allows.
func (r *run) overfill() {
	for i := range r.Limit() + 10 {
		r.visit(client(fmt.Sprint("junk", i)), mqtt.KeepAliveTimeout)
		r.Clients()
	}
}

func TestADeviceStaysADeviceInAFullList(t *testing.T) {
	t.Parallel()
	r := start(t, smallConfig(t))
	device := client("ESP-3fa8b2")
	r.visit(device, nil)
	r.Connected(device)
	r.overfill()
	r.Disconnected(device, nil)
	if c := r.Find([]Key{{ID: device.ID}})[0]; c.OneTime || !c.Returning {
		t.Errorf("after many gone clients it is %+v", c)
	}

	r.Connected(device)
	for i := range r.Limit() {
		other := client(fmt.Sprint("other", i))
		r.visit(other, nil)
		r.Connected(other)
	}
	r.Clients()
	r.Disconnected(device, nil)
	if c := r.Find([]Key{{ID: device.ID}})[0]; c.OneTime {
		t.Errorf("after many connected clients it is %+v", c)
	}
}

func TestClientsThatHaveMovedToOtherNodesDoNotFillTheList(t *testing.T) {
	t.Parallel()
	r := start(t, smallConfig(t))
	r.visit(client("door"), nil)
	for i := range r.Limit() + 10 {
		mover := client(fmt.Sprint("mover", i))
		r.visit(mover, io.EOF)
		record := r.Find([]Key{{ID: mover.ID}})[0]
		r.MarkElsewhere(map[Key]time.Time{record.Key: record.Time})
	}
	if n := len(r.Clients()); n != r.Limit()+1 || r.IsFull("") {
		t.Errorf("there are %d clients, and IsFull is %v", n, r.IsFull(""))
	}
	if len(r.Find([]Key{{ID: "door"}})) == 0 {
		t.Error("they have displaced a gone client")
	}
}

func TestAConnectionEndsEvenIfTheTimelineHasLostItsEnd(t *testing.T) {
	t.Parallel()
	r := start(t, newConfig(t))
	door, device := client("door"), client("ESP-3fa8b2")
	r.Connected(door)
	r.Update()
	r.Disconnected(door, nil)
	r.Connected(device)
	for i := range 100_000 {
		r.Connected(client(fmt.Sprint("storm", i)))
	}
	r.Clients()
	r.Disconnected(device, nil)
	for _, want := range []string{"door unknown", "ESP-3fa8b2 disconnect"} {
		if !slices.Contains(r.offline(), want) {
			t.Errorf("the list lacks %q", want)
		}
	}
}

func TestADisconnectThatComesAfterItsSessionHasEndedIsTheReason(t *testing.T) {
	t.Parallel()
	r := start(t, newConfig(t))
	command := client("mqttjs_3fa8b2c1")
	r.Connected(command)
	delete(r.connected, command.ID)
	r.Clients()
	r.Disconnected(command, nil)
	r.expect()
}
