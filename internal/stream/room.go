package stream

import (
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/part"
)

// A stream with store_full = "drop" has promised nothing, so it gives way before the disk is so
// full that the broker refuses clients. First it trims itself. The store frees that room only
// later, so it also takes less and less as the disk fills up.

const (
	// rationShares is the part of the remaining room that a partition may take in a second. It
	// leaves room for other partitions, and for the copies that the store makes.
	rationShares = 8
	// A partition gives up one part in shrinkShares in each trimPeriod, down to leastBytes.
	shrinkShares, leastBytes = 10, 1_000_000
)

// giveWay watches the room on the disk, until stop is called.
func (p *partition) giveWay(b *broker.Broker) (stop func()) {
	look := func() {
		free, reserve, ok := part.Space(b)
		if ok {
			p.log.Ration(max(free-reserve-reserve/4, 0) / rationShares)
		}
		p.diskNeedsRoom.Store(part.NeedsRoom(b))
	}
	look()
	var watcher part.Periodic
	watcher.Start(time.Second, look)
	return watcher.Stop
}

// adaptToDisk lowers the size that the partition may have while the disk needs room.
func (t *trimmer) adaptToDisk(isDue bool) {
	p := t.p
	switch {
	case !p.diskNeedsRoom.Load():
		t.maxBytes = p.limits.bytes
	case isDue || t.maxBytes == p.limits.bytes:
		size := p.storedBytes(p.log.Size())
		t.maxBytes = min(max(size-size/shrinkShares, leastBytes), p.limits.bytes)
	}
}
