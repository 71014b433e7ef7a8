package replica_test

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/uniomq/unio/internal/cluster/replica"
	"github.com/uniomq/unio/internal/lib/clusterlevel"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/disk"
)

// machines are those of a cluster, by their number less 1.
type machines struct {
	all [5]*replica.Replica
	mu  sync.Mutex
	cut uint64 // no frames reach this machine
	got int    // bytes of the frames that have arrived

	stores [5]*disk.Store
	stops  [5]func()
	member replica.Member // what all machines say of themselves, but for the ID
	zones  map[uint64]string
	disk   vfs.FS // of the only machine; nil: each has a new one
	// adjust changes the options of a machine; may be nil
	adjust func(*replica.Options)
	// opened is called before a Replica starts; may be nil
	opened func(*replica.Replica)
	// hold is called when another machine has exported a shard, before it arrives; may be nil
	hold func(ctx context.Context, shard byte)
}

// send delivers a frame, or loses it.
func (ms *machines) send(to uint64, frame []byte) {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	if to != ms.cut && ms.all[to-1] != nil {
		ms.got += len(frame)
		ms.all[to-1].Receive(frame)
	}
}

func (ms *machines) cutOff(id uint64) {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	ms.cut = id
}

// lose makes machines hear nothing any more.
func (ms *machines) lose(ids ...uint64) {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	for _, id := range ids {
		ms.all[id-1], ms.stores[id-1] = nil, nil
	}
}

func (ms *machines) fetch(
	ctx context.Context, from uint64, shard byte, latest bool,
) (io.ReadCloser, error) {
	ms.mu.Lock()
	other, hold := ms.all[from-1], ms.hold
	ms.mu.Unlock()
	var b bytes.Buffer
	err := other.Export(&b, shard, latest)
	if hold != nil {
		hold(ctx, shard)
	}
	return io.NopCloser(&b), err
}

// start starts one more machine. The first one begins the cluster, and lets the others in.
func (ms *machines) start(t *testing.T, id uint64) {
	t.Helper()
	if me := ms.boot(t, id); id > 1 {
		ms.set(t, me)
	}
}

// boot is start without a change of the members.
func (ms *machines) boot(t *testing.T, id uint64) replica.Member {
	t.Helper()
	o := replica.Options{
		ID: id, Dir: "logs", FS: vfs.NewMem(), Send: ms.send, Fetch: ms.fetch,
		Changed: func([]replica.Member) {}, Failed: func(err error) { t.Error(err) },
		MaxLog: 1 << 10, CheckEvery: 10,
	}
	if ms.disk != nil {
		o.FS = ms.disk
	}
	if ms.adjust != nil {
		ms.adjust(&o)
	}
	me := ms.member
	me.Level = cmp.Or(me.Level, clusterlevel.Oldest)
	me.Zone = ms.zones[id]
	if me.ID = id; id == 1 {
		o.Founders = []replica.Member{me}
	}
	r, err := replica.Open(o)
	if err != nil {
		t.Fatal(err)
	}
	s, err := disk.Open("store", disk.Options{FS: o.FS, Failed: o.Failed, Replicator: r})
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Start(func([]any) {}, store.Recovery{
		Session:    func(store.Session) error { return nil },
		RetainedOf: func(byte, []*store.Message) {},
		Parcel:     func(byte, uint64, []byte) error { return nil },
		Gained:     func(byte, uint64) {}, Lost: func(byte) {},
	}); err != nil {
		t.Fatal(err)
	}
	if ms.opened != nil {
		ms.opened(r)
	}
	if err := r.Start(s); err != nil {
		t.Fatal(err)
	}
	ms.mu.Lock()
	ms.all[id-1], ms.stores[id-1] = r, s
	ms.mu.Unlock()
	ms.stops[id-1] = sync.OnceFunc(func() {
		if err := r.Close(); err != nil {
			t.Error(err)
		}
		for shard := range store.Shards {
			s.Lose(byte(shard))
		}
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(ms.stops[id-1])
	return me
}

// stop closes a machine, and reports the end of their connections to the others.
func (ms *machines) stop(id uint64) {
	ms.lose(id)
	ms.stops[id-1]()
	for _, r := range ms.all {
		if r != nil {
			r.Unreachable(id)
		}
	}
}

// set changes a member, and waits until the first machine or the second one knows that.
func (ms *machines) set(t *testing.T, m replica.Member) {
	t.Helper()
	m.Level = cmp.Or(m.Level, clusterlevel.Oldest)
	for range 600 {
		for _, r := range ms.all[:2] {
			if r == nil {
				continue
			}
			if slices.Contains(r.Members(), m) {
				return
			}
			if err := r.Set(m); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(100 * time.Millisecond)
	}
	t.Fatalf("machine %d cannot be changed", m.ID)
}

// await waits until machines have as many copies.
func (ms *machines) await(t *testing.T, copies int, ids ...uint64) {
	t.Helper()
	for _, id := range ids {
		for n := 0; ms.all[id-1].Copies() != copies; n++ {
			if n == 600 {
				t.Fatalf("machine %d has %d copies, want %d", id, ms.all[id-1].Copies(), copies)
			}
			time.Sleep(100 * time.Millisecond)
		}
	}
}

// A machine leaves the cluster, and hears nothing until the others have its data. Then it must know
// that it has left.
func TestAMachineLearnsThatItHasLeft(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ms := new(machines)
		for id := range uint64(3) {
			ms.start(t, id+1)
		}
		ms.await(t, replica.Groups, 1, 2, 3)
		ms.start(t, 4)
		ms.cutOff(1)
		ms.set(t, replica.Member{ID: 1, Leaving: true})
		ms.await(t, replica.Groups, 2, 3, 4)
		ms.cutOff(0)
		ms.await(t, 0, 1)
		for _, m := range ms.all[0].Members() {
			if m.ID == 1 && !m.Leaving {
				t.Error("it does not know that it leaves")
			}
		}
	})
}

// A machine that has left may stop. From then on another one may be lost.
func TestAMachineThatHasLeftIsNotNeeded(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ms := new(machines)
		for id := range uint64(4) {
			ms.start(t, id+1)
		}
		ms.await(t, replica.Groups*3/4, 1, 2, 3, 4)
		ms.set(t, replica.Member{ID: 4, Leaving: true})
		ms.await(t, 0, 4)
		ms.awaitHealth(t, replica.Health{Quorum: true, Replicas: 3, Spare: 1}, 1, 2, 3)
		ms.lose(3, 4)
		ms.set(t, replica.Member{ID: 2, Name: "new"})
	})
}

// Machines without data learn who belongs to the cluster, but have no vote about that.
func TestTheMembersDoNotNeedMachinesWithoutData(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ms := new(machines)
		for id := range uint64(4) {
			ms.start(t, id+1)
		}
		for _, id := range []uint64{3, 4} {
			ms.set(t, replica.Member{ID: id, Front: true})
		}
		ms.await(t, replica.Groups, 1, 2)
		ms.await(t, 0, 3, 4)
		renamed := replica.Member{ID: 2, Name: "new", Level: clusterlevel.Oldest}
		ms.set(t, renamed)
		time.Sleep(time.Minute)
		if !slices.Contains(ms.all[2].Members(), renamed) {
			t.Error("a machine without data does not learn that a member has changed")
		}
		ms.cutOff(3)
		ms.mu.Lock()
		ms.all[3] = nil
		ms.mu.Unlock()
		renamed.Name = "newer"
		for range 60 {
			_ = ms.all[0].Set(renamed)
			time.Sleep(time.Second)
		}
		if !slices.Contains(ms.all[0].Members(), renamed) {
			t.Error("the others cannot change a member")
		}
	})
}
