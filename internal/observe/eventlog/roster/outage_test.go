package roster

import (
	"errors"
	"fmt"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/observe/reason"
	"github.com/uniomq/unio/mqtt"
)

func device(n int) *broker.Client {
	c := client(fmt.Sprint("device-", n))
	c.KeepAlive = 60
	return c
}

func (r *run) outagesNow() []Outage {
	return r.Outages([]Attendances{r.Attendances(r.TenantsWithMissing(), len(r.connected), nil)})
}

// leave disconnects the devices from first to before end.
func (r *run) leave(first, end int, cause error) {
	for n := first; n < end; n++ {
		r.Disconnected(device(n), cause)
	}
}

// missing returns how many clients are in outages.
func (r *run) missing() (n int) {
	for _, outage := range r.outagesNow() {
		n += len(outage.Clients)
	}
	return n
}

// fleet returns a run whose devices have been connected for an hour.
func fleet(t *testing.T, size int) *run {
	t.Helper()
	r := start(t, newConfig(t))
	for n := range size {
		r.Connected(device(n))
	}
	<-time.After(time.Hour)
	return r
}

func TestOnlyManyUnintendedDeparturesAtOneTimeAreAnOutage(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		size, leaving int
		pause         time.Duration
		cause         error
		want          int
	}{
		"all time out":       {300, 300, 200 * time.Millisecond, mqtt.KeepAliveTimeout, 300},
		"a small home":       {4, 3, 0, io.EOF, 3},
		"a tenth":            {300, 30, 0, errors.New("reset"), 30},
		"lamps at a switch":  {30, 5, 0, mqtt.KeepAliveTimeout, 0},
		"one after another":  {20, 20, 10 * time.Minute, mqtt.KeepAliveTimeout, 0},
		"they say goodbye":   {300, 300, 0, nil, 0},
		"the broker stops":   {300, 300, 0, mqtt.ServerShuttingDown, 0},
		"an operator's kick": {300, 300, 0, mqtt.AdministrativeAction, 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				r := fleet(t, c.size)
				for n := range c.leaving {
					r.Disconnected(device(n), c.cause)
					<-time.After(c.pause)
				}
				<-time.After(awayAtLeast)
				if got := r.missing(); got != c.want {
					t.Errorf("%d are missing, want %d", got, c.want)
				}
			})
		})
	}
}

func TestAnOutageBeginsAfterAWhileAndEndsWithTheReturn(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := fleet(t, 50)
		for n := range 50 {
			r.Disconnected(device(n), io.EOF)
		}
		atOnce := r.missing()
		<-time.After(awayAtLeast)
		later := r.missing()
		for n := range 46 {
			r.Connected(device(n))
		}
		few := r.missing()
		r.Connected(device(46))
		r.Connected(device(47))
		if atOnce != 0 || later != 50 || few != 4 || r.missing() != 0 {
			t.Errorf("%d, %d, %d and %d are missing", atOnce, later, few, r.missing())
		}
	})
}

func TestClientsThatDoNotReturnAfterARestartAreMissing(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		before := fleet(t, 20)
		before.leave(0, 20, mqtt.ServerShuttingDown)
		saved := before.Absent()
		<-time.After(time.Hour)
		r := start(t, newConfig(t))
		r.Restore(saved, 0)
		r.Resume(0, &reason.Shutdown, time.Time{})
		r.Connected(device(0))
		r.Connected(client("device-1x")) // It has another id at each start.
		<-time.After(time.Minute + restartGrace - time.Second)
		early := r.missing()
		<-time.After(time.Second)
		if early != 0 || r.missing() != 18 {
			t.Errorf("%d are missing at first, and then %d", early, r.missing())
		}
	})
}

func TestALaterOutageIsAnotherOne(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := fleet(t, 300)
		r.leave(0, 40, io.EOF)
		<-time.After(87 * time.Second)
		r.missing()
		r.leave(40, 240, io.EOF)
		<-time.After(awayAtLeast)
		got := ""
		for _, o := range r.outagesNow() {
			got += fmt.Sprintf("%d has %d; ", o.Number, len(o.Clients))
		}
		if got != "0 has 40; 1 has 200; " {
			t.Errorf("the outage %s", got)
		}
	})
}

func TestSensorsThatSleepWithoutAGoodbyeAreMissedOnlyWhenOverdue(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := start(t, newConfig(t))
		for range habit + 1 {
			for n := range 10 {
				r.Connected(device(n))
			}
			<-time.After(110 * time.Second) // They are awake for 20 seconds.
			r.leave(0, 10, mqtt.KeepAliveTimeout)
			<-time.After(10 * time.Minute)
		}
		asleep := r.missing()
		<-time.After(15 * time.Minute)
		if asleep != 0 || r.missing() != 10 {
			t.Errorf("%d are missing, and later %d", asleep, r.missing())
		}
	})
}

func TestARouterThatFlapsAndThenDiesIsAnOutage(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := fleet(t, 10)
		for range 2 {
			r.leave(0, 10, io.EOF)
			<-time.After(4 * time.Second)
			for n := range 10 {
				r.Connected(device(n))
			}
			<-time.After(4 * time.Second)
		}
		r.leave(0, 10, io.EOF)
		<-time.After(awayAtLeast)
		if got := r.missing(); got != 10 {
			t.Errorf("%d are missing", got)
		}
	})
}

func TestDevicesThatMakeUpTheirIDsAreMissedUntilTheyHaveNewOnes(t *testing.T) {
	t.Parallel()
	for _, form := range []string{"ESP8266Client-%x", "nodered_%016x"} {
		synctest.Test(t, func(t *testing.T) {
			r := start(t, newConfig(t))
			at := func(host byte, id int) *broker.Client {
				address := &net.TCPAddr{IP: net.IPv4(192, 0, 2, host), Port: 5}
				return &broker.Client{ID: fmt.Sprintf(form, id+int(host)), RemoteAddr: address}
			}
			for host := range byte(6) {
				r.visit(at(host, 0xA00), mqtt.KeepAliveTimeout)
			}
			<-time.After(awayAtLeast)
			lost := r.missing()
			for host := range byte(6) {
				r.Connected(at(host, 0xB000))
			}
			if lost != 6 || r.missing() != 0 {
				t.Errorf("%s: %d are missing, and then %d", form, lost, r.missing())
			}
		})
	}
}

func TestOneNewIDBehindNATStandsForOnlyOneLostDevice(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := fleet(t, 20)
		r.Connected(device(20)) // The others have been silent for a while, but have not timed out.
		r.leave(0, 20, mqtt.KeepAliveTimeout)
		r.Connected(device(21))
		<-time.After(awayAtLeast)
		if got := r.missing(); got != 18 || len(r.offline()) != 22 {
			t.Errorf("%d are missing, and %d are listed", got, len(r.offline()))
		}
	})
}

func TestAMonitorBehindNATStandsForNoLostDevice(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := fleet(t, 20)
		r.visit(device(20), nil) // The others have been silent for a while, but have not timed out.
		r.Connected(device(21))
		r.leave(0, 20, mqtt.KeepAliveTimeout)
		r.leave(21, 22, nil)
		for n := range 30 {
			r.visit(device(22+n), nil)
		}
		<-time.After(awayAtLeast)
		if got := r.missing(); got != 20 {
			t.Errorf("after the visits, %d are missing", got)
		}

		r.Connected(device(60))
		<-time.After(awakeAtMost)
		r.leave(60, 61, nil)
		if got := r.missing(); got != 19 {
			t.Errorf("after a device has returned and left in order, %d are missing", got)
		}
	})
}

func TestAClientFromAnotherNodeStandsForNoLostDevice(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := fleet(t, 20)
		r.leave(0, 20, io.EOF)
		<-time.After(awayAtLeast)
		r.Connected(device(20))
		if got := r.missing(); got != 19 {
			t.Fatalf("after a new id, %d are missing", got)
		}
		r.MarkReturning(Key{ID: device(20).ID})
		if got := r.missing(); got != 20 {
			t.Errorf("when another node has known the id, %d are missing", got)
		}
	})
}

func TestADeviceWithManyIDsIsMissedOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := start(t, newConfig(t))
		for n := range 7 {
			r.visit(device(n), io.EOF)
			<-time.After(2 * time.Second)
		}
		<-time.After(time.Hour)
		if r.missing() != 0 || !r.IsSucceeded(Key{ID: "device-5"}) ||
			r.IsSucceeded(Key{ID: "device-6"}) {
			t.Errorf("%d are missing", r.missing())
		}
	})
}

func TestOneLongOutageMakesNoSleeperOfASteadyDevice(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := fleet(t, 10)
		r.leave(0, 10, io.EOF)
		<-time.After(3 * time.Hour)
		for n := range 10 {
			r.Connected(device(n))
		}
		r.leave(0, 10, io.EOF)
		<-time.After(awayAtLeast)
		if got := r.missing(); got != 10 {
			t.Errorf("%d are missing", got)
		}
	})
}

func TestDevicesThatRebootWithNewIDsBeforeTheirTimeoutAreNotMissing(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := start(t, newConfig(t))
		board := func(n int, boot rune) *broker.Client {
			c := client(fmt.Sprintf("ESP8266Client-%c%03x", boot, n))
			c.KeepAlive, c.RemoteAddr = 15, &net.TCPAddr{IP: net.IPv4(192, 0, 2, byte(n))}
			return c
		}
		for _, boot := range "ab" {
			for n := range 200 {
				r.Connected(board(n, boot))
			}
			<-time.After(2 * time.Second)
		}
		<-time.After(18500 * time.Millisecond)
		for n := range 200 {
			r.Disconnected(board(n, 'a'), mqtt.KeepAliveTimeout)
		}
		<-time.After(awayAtLeast)
		if got := r.missing(); got != 0 {
			t.Errorf("%d are missing", got)
		}
	})
}
