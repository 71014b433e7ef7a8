package disk_test

import (
	"context"
	"crypto/rand"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/disk"
)

// smallFS is a volume of 24 MB in memory.
type smallFS struct{ *vfs.MemFS }

const smallSize = 24 << 20

func (fs smallFS) GetDiskUsage(dir string) (vfs.DiskUsage, error) {
	u := vfs.DiskUsage{TotalBytes: smallSize, AvailBytes: smallSize}
	names, err := fs.List(dir)
	for _, name := range names {
		if info, err := fs.Stat(fs.PathJoin(dir, name)); err == nil { // else it is deleted now
			u.AvailBytes -= min(uint64(info.Size()), u.AvailBytes)
		}
	}
	return u, err
}

// logLines is a log that sends each message to a channel.
type logLines struct {
	slog.Handler
	lines chan string
}

func (l logLines) Enabled(context.Context, slog.Level) bool { return true }

func (l logLines) Handle(_ context.Context, r slog.Record) error {
	l.lines <- r.Message
	return nil
}

// TestFullStoreHasRoomAgainWhenItsMessagesAreDelivered fills a small volume with messages of
// different sizes. The store must see in time that it is full. After the messages are settled it
// must accept new ones, although the deletions are much too few to fill a memory table.
func TestFullStoreHasRoomAgainWhenItsMessagesAreDelivered(t *testing.T) {
	t.Parallel()
	for name, size := range map[string]int{
		"small messages": 10_000, "messages larger than a memory table": 2_000_000,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fs, lines := smallFS{vfs.NewMem()}, make(chan string, 100)
			s := openWith(t, "store", disk.Options{
				FS: fs, Log: slog.New(logLines{slog.DiscardHandler, lines}),
				Failed: func(err error) { t.Error(err) },
			})
			defer closed(t, s)
			ref := begin(t, s)
			stored := fill(t, s, ref, size)
			if line := <-lines; !strings.Contains(line, "refused until 15.7 MB are free") {
				t.Errorf("the log says %q", line)
			}
			// the library may write a table again while the old one is still there
			if u, err := fs.GetDiskUsage("store"); err != nil || u.AvailBytes < smallSize/16 {
				t.Errorf("%v; %d bytes are free", err, u.AvailBytes)
			}
			committed(t, s, func(tx *store.Tx) {
				for ordinal := range uint64(stored) {
					tx.Settle(ref, ordinal+1)
				}
			})
			if line := <-lines; !strings.Contains(line, "the disk has space again") || s.Full() {
				t.Errorf("full: %v; the log says %q", s.Full(), line)
			}
		})
	}
}

// begin starts a store and returns a new session.
func begin(t *testing.T, s store.Store) store.Ref {
	t.Helper()
	startStore(t, s, store.Recovery{})
	refs := make(chan store.Ref, 1)
	a := store.Attach{ClientID: "c", Keep: true, Expiry: store.ExpiryNever, Now: time.Now()}
	s.Attach(t.Context(), a, func(at store.Attached, err error) {
		if err != nil {
			t.Error(err)
		}
		refs <- at.Ref
	})
	return <-refs
}

// fill stores messages until the store is full, and returns their number.
func fill(t *testing.T, s store.Store, ref store.Ref, size int) (n int) {
	t.Helper()
	for ; !s.Full(); n++ {
		payload := make([]byte, size)
		_, _ = rand.Read(payload) // data that cannot be compressed; it never fails
		committed(t, s, func(tx *store.Tx) {
			m := &store.Message{Topic: "a", Payload: payload, QoS: 1}
			tx.Enqueue(ref, store.Delivery{Message: m, QoS: 1}, store.Limit{})
		})
	}
	return n
}
