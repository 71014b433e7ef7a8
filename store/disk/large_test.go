package disk_test

import (
	"bytes"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/disk"
)

// With this limit a batch, and what is proposed at once, has 512 KiB.
const smallMemory = 16 << 20

var image = &store.Message{Topic: "firmware", Payload: bytes.Repeat([]byte("image"), 20_000)}

func devices(t *testing.T, s *disk.Store, n int) (all []store.Ref) {
	t.Helper()
	for i := range n {
		all = append(all, attached(t, s, fmt.Sprint("device", i)).Ref)
	}
	return all
}

func enqueueImage(tx *store.Tx, to []store.Ref) {
	for _, ref := range to {
		tx.Enqueue(ref, store.Delivery{Message: image, QoS: 1}, store.Limit{})
	}
}

// copies returns how many of the sessions have the image as their only message.
func copies(t *testing.T, s *disk.Store, of []store.Ref) (n int) {
	t.Helper()
	for _, ref := range of {
		found, err := s.Peek(ref, 0, make([]store.Delivery, 0, 2))
		if err != nil {
			t.Fatal(err)
		}
		if len(found) == 1 && bytes.Equal(found[0].Message.Payload, image.Payload) {
			n++
		}
	}
	return n
}

func TestAMessageThatIsWrittenAheadArrivesForAllOrForNone(t *testing.T) {
	t.Parallel()
	fs, random := vfs.NewCrashableMem(), testenv.Random(t)
	reopen := func(fs vfs.FS) *disk.Store {
		s := openWith(t, "store", disk.Options{FS: fs, MemoryLimit: smallMemory})
		startStore(t, s, store.Recovery{})
		return s
	}
	s := reopen(fs)
	defer closed(t, s)
	all, done := devices(t, s, 60), make(chan error, 1)
	tx := &store.Tx{Wait: true, Done: func(err error) { done <- err }}
	enqueueImage(tx, all)
	s.Commit(tx)
	var crashes []*vfs.MemFS
	for len(done) == 0 && len(crashes) < 8 {
		written := vfs.CrashCloneCfg{UnsyncedDataPercent: 100, RNG: random}
		crashes = append(crashes, fs.CrashClone(written))
	}
	if err := testenv.Receive(t, done); err != nil {
		t.Fatal(err)
	}
	crashes = append(crashes, fs.CrashClone(vfs.CrashCloneCfg{}))
	for i, crashed := range crashes {
		after := reopen(crashed)
		if copies(t, after, all) == 0 && i < len(crashes)-1 { // the publisher sends it again
			committed(t, after, func(tx *store.Tx) { enqueueImage(tx, all) })
		}
		if n := copies(t, after, all); n != len(all) {
			t.Errorf("crash %d: %d of %d sessions have the message", i, n, len(all))
		}
		closed(t, after)
	}
}

// slowLog is a Replicator that holds entries back while it is on.
type slowLog struct {
	loopback
	on   atomic.Bool
	held chan func() (bytes int)
}

func (l *slowLog) Propose(shard byte, entry []byte) {
	pass := func() int {
		l.loopback.Propose(shard, entry)
		return len(entry)
	}
	if l.on.Load() {
		l.held <- pass
	} else {
		pass()
	}
}

func TestLargeEntriesAreProposedAFewAtATime(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		log := &slowLog{held: make(chan func() int, 1000)}
		log.s = openWith(t, "store",
			disk.Options{FS: vfs.NewMem(), Replicator: log, MemoryLimit: smallMemory})
		startStore(t, &onlyOwner{log.s, &log.loopback}, store.Recovery{})
		defer closed(t, log.s)
		all, done := devices(t, log.s, 60), make(chan error, 1)
		log.on.Store(true)
		tx := &store.Tx{Wait: true, Done: func(err error) { done <- err }}
		enqueueImage(tx, all)
		log.s.Commit(tx)
		for synctest.Wait(); len(log.held) > 0; synctest.Wait() {
			proposed := 0
			for range len(log.held) {
				proposed += (<-log.held)()
			}
			if proposed > 1<<20 {
				t.Errorf("%d bytes were proposed at once", proposed)
			}
		}
		if err := <-done; err != nil || copies(t, log.s, all) != len(all) {
			t.Errorf("%d of %d sessions have the message: %v", copies(t, log.s, all), len(all), err)
		}
	})
}
