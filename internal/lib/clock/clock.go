// Package clock keeps durations apart from dates, on a machine whose clock may be set at any time.
//
// An instant is a result of time.Now, or one that Add has made from it. Go compares instants by the
// monotonic clock, so they are right for every duration within a run. A date is what the wall clock
// shows. Only dates can be stored, or shown to people.
//
// A [History] has the jumps of the wall clock, and corrects the dates from before them. Tests make
// the clock jump with [Shift], which changes the dates of this package and nothing else. In a
// cluster, [Agree] replaces a wrong clock of the machine by the time of most nodes.
package clock

import (
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// Tolerance is the smallest difference that counts as a jump.
const Tolerance = 2 * time.Second

var (
	origin = time.Now()
	offset atomic.Int64 // see Shift
)

// Now returns the date.
func Now() time.Time { return Shown(time.Now()) }

// Shown returns the date that the clock showed at an instant that time.Now has just returned.
func Shown(now time.Time) time.Time { return Own(now).Add(correction(now)) }

// Own is Shown by the clock of this machine, whatever Agree has said.
func Own(now time.Time) time.Time { return now.Round(0).Add(time.Duration(offset.Load())) }

// Date returns the date of any instant, by the clock as it is set now. Zero stays zero.
func Date(instant time.Time) time.Time {
	if instant.IsZero() {
		return instant
	}
	now := time.Now()
	jumped := now.Round(0).Sub(instant) - now.Sub(instant)
	if jumped.Abs() < Tolerance/2 {
		jumped = 0
	}
	return Own(instant).Add(jumped + correction(now))
}

// Instant returns the instant of a date, by the clock as it is set now. Zero stays zero.
func Instant(date time.Time) time.Time {
	if date.IsZero() {
		return date
	}
	now := time.Now()
	return now.Add(date.Sub(Shown(now)))
}

// Steady returns the date of an instant by a clock that nobody has set since the process began. Use
// it to keep an instant as a number, such as Steady(now).UnixNano().
func Steady(instant time.Time) time.Time { return origin.Add(instant.Sub(origin)).Round(0) }

// FromSteady returns the instant for which Steady has returned these nanoseconds since 1970.
func FromSteady(nanoseconds int64) time.Time {
	return origin.Add(time.Duration(nanoseconds - origin.UnixNano()))
}

// Skew returns how far the clock was set since the process began. time.Now has just returned now.
func Skew(now time.Time) time.Duration { return OwnSkew(now) + correction(now) }

// OwnSkew is Skew of the clock of this machine, whatever Agree has said.
func OwnSkew(now time.Time) time.Duration {
	return time.Duration(now.UnixNano()-origin.UnixNano()+offset.Load()) - now.Sub(origin)
}

// Shift makes the dates of this package differ by d from those of the machine. It is for tests.
func Shift(d time.Duration) { offset.Store(int64(d)) }

// Variable is the variable of the environment that names a file for [Follow].
const Variable = "UNIO_TEST_CLOCK"

// Follow calls Shift with the duration in a file, such as "-720h", now and whenever it changes. It
// ignores a file that has no duration, and does nothing if path is empty.
func Follow(path string) (stop func()) {
	if path == "" {
		return func() {}
	}
	read := func() {
		text, _ := os.ReadFile(path) // then there is no duration
		if d, err := time.ParseDuration(strings.TrimSpace(string(text))); err == nil {
			Shift(d)
		}
	}
	read()
	var running sync.WaitGroup
	done := make(chan struct{})
	running.Go(func() {
		for tick := time.Tick(20 * time.Millisecond); ; read() {
			select {
			case <-tick:
			case <-done:
				return
			}
		}
	})
	return func() { close(done); running.Wait() }
}
