package integration_test

// These tests are not parallel, because clock.Shift concerns the whole process.

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/metrics"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

const day = 24 * time.Hour

// startWithMessage starts a cluster of one node, and retains a message that expires after a day.
func startWithMessage(t *testing.T) *machine {
	t.Helper()
	t.Cleanup(func() { clock.Shift(0) })
	m := newMachine(t, "", "")
	m.start()
	p := mqtt.Publish{Topic: []byte("t"), Payload: []byte("p"), QoS: 1, Retain: true}
	p.Properties.SetMessageExpiry(uint32(day / time.Second))
	conn, _ := m.connect("publisher")
	if code := conn.PublishPacket(p); code.Failed() {
		t.Fatal(code)
	}
	return m
}

// awaitSkips waits until each shard has a record of the clock.
func (m *machine) awaitSkips() {
	m.t.Helper()
	testenv.Until(m.t, "each shard has a record of the clock", func() bool {
		records := 0
		err := m.Broker().Store().Scan(store.Range{Table: clock.Table}, func(string, []byte) bool {
			records++
			return true
		})
		return err == nil && records == store.Shards
	})
}

// restartWithClock starts the node again with a clock that is shifted, and reports whether it has
// the message of startWithMessage then.
func (m *machine) restartWithClock(shift time.Duration) (hasMessage bool) {
	m.t.Helper()
	m.stop()
	// The next start takes the time of this file for the end of the run. Shift does not move it.
	heartbeat := filepath.Join(m.config().StorePath(), metrics.HistoryFile)
	if err := os.Chtimes(heartbeat, time.Time{}, clock.Now()); err != nil {
		m.t.Fatal(err)
	}
	clock.Shift(shift)
	m.start()
	testenv.Until(m.t, "the node owns all shards", func() bool {
		owned, _ := m.Broker().Shards()
		return owned == store.AllShards
	})
	return m.Broker().Retained().Get("t") != nil
}

// jumpForward sets the clock of a running node, and waits until the cluster has stored that.
func (m *machine) jumpForward(by time.Duration) {
	m.t.Helper()
	before := clock.Now()
	clock.Shift(by)
	testenv.Until(m.t, "the cluster follows the clock", func() bool {
		return clock.Now().Sub(before) > by/2
	})
	if age := m.Broker().AgeOf(before.UnixMilli()); age > time.Hour {
		m.t.Errorf("the jump has aged a date by %v", age)
	}
	m.awaitSkips()
}

func TestAJumpOfTheClockAgesNothingAfterARestart(t *testing.T) {
	m := startWithMessage(t)
	m.jumpForward(30 * day)
	if !m.restartWithClock(30 * day) {
		t.Error("the message has expired at a restart")
	}
	if m.restartWithClock(32 * day) {
		t.Error("the message does not expire after its interval")
	}
}

func TestASecondStartFarAheadAgesNothing(t *testing.T) {
	m := startWithMessage(t)
	if !m.restartWithClock(400 * day) {
		t.Error("the message has expired at the first start")
	}
	m.awaitSkips()
	if !m.restartWithClock(400 * day) {
		t.Error("the message has expired at the second start")
	}
	if m.restartWithClock(2 * day) {
		t.Error("the message does not expire by the right clock")
	}
}
