package roster

import (
	"errors"
	"fmt"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/mqtt"
)

func device(n int) *broker.Client {
	c := client(fmt.Sprint("device-", n))
	c.KeepAlive = 60
	return c
}

// missing returns how many clients are in outages.
func (r *run) missing() (n int) {
	for _, outage := range r.Outages(len(r.connected), nil) {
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
		if atOnce != 0 || later != 50 || r.missing() != 0 {
			t.Errorf("%d, then %d, then %d are missing", atOnce, later, r.missing())
		}
	})
}

func TestSensorsThatSleepWithoutAGoodbyeAreNoOutage(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := start(t, newConfig(t))
		for range 2 {
			for n := range 10 {
				r.Connected(device(n))
			}
			<-time.After(92 * time.Second)
			for n := range 10 {
				r.Disconnected(device(n), mqtt.KeepAliveTimeout)
			}
			<-time.After(10 * time.Minute)
		}
		if got := r.missing(); got != 0 {
			t.Errorf("%d are missing", got)
		}
	})
}
