package roster

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/observe/reason"
	"github.com/uniomq/unio/internal/observe/timeline"
	"github.com/uniomq/unio/mqtt"
)

// smallConfig has room for about a hundred clients.
func smallConfig(t *testing.T) *config.Config {
	t.Helper()
	cfg := newConfig(t)
	cfg.MemoryLimit = 100 * memoryPerClient
	return cfg
}

// overfill has more clients leave than the limit allows, and saves each before it is displaced.
func (r *run) overfill() {
	for i := range r.Limit() + 10 {
		r.visit(client(fmt.Sprint("junk", i)), mqtt.KeepAliveTimeout)
		r.Clients()
		r.save(false)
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

func TestTheListIsFullUntilTheDisplacedClientsWouldHaveLeftIt(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		cfg := smallConfig(t)
		r := start(t, cfg)
		r.overfill()
		r.Forget(func(c *Client) bool { return c.ID == "junk50" })
		if !r.IsFull("") {
			t.Error("forgetting one client has made the count exact")
		}
		r.save(false)
		r = start(t, cfg)
		if !r.IsFull("") {
			t.Error("a restart has made the count exact")
		}
		<-time.After(cfg.EventHistory.MaxAge + time.Hour)
		if r.IsFull("") {
			t.Error("clients that have expired still count as missing")
		}
	})
}

func TestClientsThatHaveMovedToOtherNodesDoNotFillTheList(t *testing.T) {
	t.Parallel()
	r := start(t, smallConfig(t))
	r.visit(client("door"), nil)
	for i := range r.Limit() + 10 {
		mover := client(fmt.Sprint("mover", i))
		r.visit(mover, nil)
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

func TestNoClientIsBackAfterAllWereForgotten(t *testing.T) {
	t.Parallel()
	cfg := smallConfig(t)
	r := start(t, cfg)
	r.overfill()
	r.Forget(func(*Client) bool { return true })
	r.save(false)
	r = start(t, cfg)
	r.expect()
	if r.IsFull("") {
		t.Error("the empty list is full")
	}
}

func TestTheEventLogBringsNoClientsOfTenantsBack(t *testing.T) {
	t.Parallel()
	left := timeline.Event{Event: reason.Disconnected, Time: time.Now(), Cause: "keep_alive"}
	own, ofTenant := left, left
	own.Client, ofTenant.Client, ofTenant.Tenant = "door", "pump", "deleted"
	start(t, newConfig(t), own, ofTenant).expect("door keep_alive")
}

func TestAConnectionEndsEvenIfTheTimelineHasLostItsEnd(t *testing.T) {
	t.Parallel()
	r := start(t, newConfig(t))
	door, device := client("door"), client("ESP-3fa8b2")
	r.Connected(door)
	r.updateAndSave()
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

func TestAFleetThatConnectsAtOnceIsSavedWithoutAPause(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const perSecond, seconds = 1000, 3
		cfg := newConfig(t)
		r := start(t, cfg)
		for second := range seconds {
			for i := range perSecond {
				r.Connected(client(fmt.Sprint("device", second, "-", i)))
			}
			r.updateAndSave()
			<-time.After(updateEvery)
		}
		if got := len(start(t, cfg).offline()); got != perSecond*seconds {
			t.Errorf("%d of %d clients are listed after a crash", got, perSecond*seconds)
		}
	})
}

func TestALastingStormIsSavedWithPauses(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var f file
		f.pauseAfter(recordBurst, defaultInterval)
		f.pauseAfter(1000, defaultInterval)
		if pause := time.Until(f.nextWrite); pause != 1000*pausePerRecord {
			t.Errorf("the pause is %v", pause)
		}
	})
}

func TestALongerIntervalSparesTheDisk(t *testing.T) {
	t.Parallel()
	for interval, want := range map[time.Duration]int{time.Minute: 720, 10 * time.Minute: 6} {
		synctest.Test(t, func(t *testing.T) {
			cfg := newConfig(t)
			cfg.EventHistory.Interval = interval
			r := start(t, cfg)
			writes, size := 0, int64(0)
			for second := range 3600 {
				switch second % 10 {
				case 0:
					r.Connected(client("sensor"))
				case 1:
					r.Disconnected(client("sensor"), nil)
				}
				r.updateAndSave()
				info, err := os.Stat(filepath.Join(cfg.StorePath(), fileName))
				if err == nil && info.Size() != size {
					writes, size = writes+1, info.Size()
				}
				<-time.After(time.Second)
			}
			t.Logf("%v: %d writes and %d bytes in an hour", interval, writes, size)
			if writes != want {
				t.Errorf("%v: %d writes, want %d", interval, writes, want)
			}
		})
	}
}
