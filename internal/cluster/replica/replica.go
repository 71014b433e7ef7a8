// Package replica gives the stores of several machines the same commands in the same order. It is
// the disk.Replicator of a cluster, by etcd's Raft.
//
// The shards of a store are divided into groups. Each group has a log and a leader of its own, and
// the leader owns the shards of the group. One goroutine runs all groups of a machine, so that one
// write to the disk serves many of them. The logs are in a Pebble database beside that of the store
// (log.go).
//
// A machine that lacks what the others have removed from a log gets whole shards from another one
// (load.go). Machines come and go by changes of the groups, one after the other (change.go). They
// compare their copies from time to time (check.go), and tell each other how the groups are
// (health.go). A leader serves its shards only while it holds a lease (lease.go).
//
// One more group has what every machine must know: the members of the cluster, and documents
// (documents.go), which any machine may change (propose.go).
package replica

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/uniomq/unio/internal/lib/limits/resources"
	"github.com/uniomq/unio/internal/lib/pipe"
	"github.com/uniomq/unio/internal/lib/sizes"
	"github.com/uniomq/unio/internal/storage/integrity"
	"github.com/uniomq/unio/internal/storage/spool"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/disk"
)

// Groups is the number of groups with shards. A shard is in the group with its number modulo
// Groups. One more group has what all machines know of the cluster. The number is part of the
// format.
const Groups = 64

// meta is the group with the members of the cluster, and with documents.
const meta = Groups

// Options of a Replica.
type Options struct {
	// ID is the number of this machine's disk. If the disk is lost, the machine gets another one.
	ID uint64
	// Founders are the machines that begin a cluster, the same ones on each of them. On a machine
	// that joins later, the list is empty, and the others add it. It counts only when Dir is new.
	// If there are several, their stores must be empty.
	Founders []Member
	Dir      string       // of the logs
	FS       vfs.FS       // nil: the file system of the operating system
	Log      *slog.Logger // nil: none
	// Send sends a frame to another machine. It must not wait. Frames may be lost.
	Send func(to uint64, frame []byte)
	// SendUrgent is Send for small frames, which may overtake the others. nil: Send gets all.
	SendUrgent func(to uint64, frame []byte)
	// Fetch asks another machine for a shard, as its Replica.Export writes it. latest is for
	// Export.
	Fetch func(ctx context.Context, from uint64, shard byte, latest bool) (io.ReadCloser, error)
	// Linked reports whether another machine is connected. It must not wait. nil: all are.
	Linked func(id uint64) bool
	// Unreachable reports whether a linked node has not been found at its address, so that clients
	// may not reach it. Groups are not moved to it for the balance. It must not wait, and it
	// may be nil.
	Unreachable func(id uint64) bool
	// KnowsDate reports whether the node has compared its clock with those of most others. It must
	// not wait, and it may be nil.
	KnowsDate func() bool
	// Diverged is called when another node stops because it has committed entries that this one's
	// groups have lost. It must not wait, and it may be nil.
	Diverged func(id uint64)
	// Leaving is called before this machine gives shards to another one. It may wait, or be nil.
	Leaving func(shards []byte)
	// Changed is called when the members of the cluster have changed. It must not wait.
	Changed func([]Member)
	// Document is called when a document has changed, in the order of the changes, and for all of
	// them at the start. by is the machine that has changed it; 0: unknown. It must not wait. It
	// may be nil.
	Document func(name string, d Document, by uint64)
	Failed   func(error)      // called once when the logs cannot be written
	MaxLog   int              // bytes of a group's log that are kept at least; 0: by Memory
	Memory   resources.Memory // of the process
	Tick     time.Duration    // 0: 100 ms
	// ElectionTicks is the number of ticks after which a silent leader is replaced; 0: 10.
	ElectionTicks int
	// LeaseTicks is the number of ticks after which a lease ends; 0: 2.5 times ElectionTicks.
	LeaseTicks int
	// CheckEvery is the number of ticks after which the copies of a shard are compared; 0: 600.
	CheckEvery int
	// CareEvery is the number of ticks after which a group takes its next step towards the members
	// that it should have, and its log is trimmed; 0: 10.
	CareEvery int
	// Frozen makes the machine begin as Positions has left it.
	Frozen bool
}

// Replica is this machine's part of all groups.
type Replica struct {
	o       Options
	db      *pebble.DB
	disk    *spool.FS // below db
	failed  atomic.Bool
	frozen  atomic.Bool // see Positions
	store   *disk.Store
	groups  [Groups + 1]*group
	idle    [Groups + 1]bool // they have had no input since they had nothing to do
	members members
	hosts   []uint64 // the members that should have data
	places  places   // on them
	zones   zones
	leases  leases

	// memberList and share are what other goroutines read instead of asking the loop.
	memberList atomic.Pointer[[]Member]
	share      atomic.Pointer[share]
	copied     bool // The node has had all its replicas since its start.

	heard  map[uint64]int // the tick of each machine's last message, unless it is unreachable
	views  [Groups + 1]view
	report []byte // the last one of this machine
	health atomic.Pointer[Health]

	progress  *integrity.Tracker // below disk
	documents *documents
	wishes    pipe.Pipe[*wish]
	number    uint64 // of the last entry that proposeAll has proposed
	outcome   atomic.Pointer[outcome]
	settled   chan struct{} // gets a value when outcome has changed
	led       atomic.Bool   // the group meta has a leader

	mu    sync.Mutex // guards the inbox
	inbox inbox
	wake  chan struct{}
	out   map[lane][]byte // frames that are collected
	// encoded is the memory in which send encodes a message.
	encoded []byte
	ticks   int
	hurry   int // until this tick Balance has an effect
	// unsynced says that the disk must have what was written before a message leaves: see process
	unsynced bool
	// the number of the last reading; the first one is random
	readings    uint64
	fetches     chan struct{} // has a value for each group that is being fetched
	transfers   chan struct{} // the same for those that are being handed over
	differences atomic.Int64
	distrusted  atomic.Int32              // See Distrusted.
	dropped     [store.Shards]atomic.Bool // see Dropped

	stop   context.Context
	cancel context.CancelFunc
	tasks  sync.WaitGroup
}

// inbox is what other goroutines have for the loop.
type inbox struct {
	frames    [][]byte
	proposals []proposal
	calls     []func()
}

var (
	_ disk.Replicator = (*Replica)(nil)
	_ disk.Dropper    = (*Replica)(nil)
)

// Open opens the logs. The Replica is for the options of the store.
func Open(o Options) (*Replica, error) {
	if o.FS == nil {
		o.FS = vfs.Default
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	if o.MaxLog == 0 {
		o.MaxLog = sizes.Choose("Raft log", o.Memory.RaftLog(Groups), 1<<10)
	}
	if o.Tick == 0 {
		o.Tick = 100 * time.Millisecond
	}
	if o.ElectionTicks == 0 {
		o.ElectionTicks = 10
	}
	if o.LeaseTicks == 0 {
		o.LeaseTicks = o.ElectionTicks * 5 / 2
	}
	if o.CheckEvery == 0 {
		o.CheckEvery = 600
	}
	if o.CareEvery == 0 {
		o.CareEvery = 10
	}
	if o.Leaving == nil {
		o.Leaving = func([]byte) {}
	}
	if o.Linked == nil {
		o.Linked = func(uint64) bool { return true }
	}
	if o.Unreachable == nil {
		o.Unreachable = func(uint64) bool { return false }
	}
	if o.KnowsDate == nil {
		o.KnowsDate = func() bool { return true }
	}
	if o.Diverged == nil {
		o.Diverged = func(uint64) {}
	}
	if o.Document == nil {
		o.Document = func(string, Document, uint64) {}
	}
	r := &Replica{
		o: o, wake: make(chan struct{}, 1), out: make(map[lane][]byte),
		readings: rand.Uint64(), settled: make(chan struct{}, 1),
		fetches: make(chan struct{}, maxFetches), heard: make(map[uint64]int),
		transfers: make(chan struct{}, maxTransfers),
	}
	r.frozen.Store(o.Frozen)
	r.leases.duration = o.LeaseTicks
	r.memberList.Store(new([]Member))
	r.share.Store(&share{copying: true})
	if err := r.openDisk(); err != nil {
		return nil, fmt.Errorf("cluster: %s: %w", o.Dir, err)
	}
	r.wishes.Init()
	r.stop, r.cancel = context.WithCancel(context.Background())
	return r, nil
}

// Start begins to take part in the groups, with a store that is started. Close must follow, also
// after an error.
func (r *Replica) Start(s *disk.Store) error {
	r.store, r.leases.store = s, s
	if err := r.distrustIfAlone(); err != nil {
		r.cancel()
		return fmt.Errorf("cluster: %s: %w", r.o.Dir, err)
	}
	for n := range r.groups {
		g, err := r.openGroup(byte(n))
		if err != nil {
			r.cancel() // nobody will answer calls
			return fmt.Errorf("cluster: %s: group %d: %w", r.o.Dir, n, err)
		}
		r.groups[n] = g
	}
	r.sumUp()
	r.publishShare()
	r.tasks.Go(r.run)
	r.tasks.Go(func() { r.leases.run(r.o.Tick, r.stop.Done()) })
	r.tasks.Go(r.proposeAll)
	return nil
}

// Close ends the Replica. The others notice that after some time. The store must be closed later.
func (r *Replica) Close() error {
	r.cancel()
	r.wishes.Close()
	r.disk.Stop()
	r.tasks.Wait()
	if r.failed.Load() {
		return nil // it is reported, and Pebble may not be able to end
	}
	defer r.progress.Close()
	return r.db.Close()
}

// post gives something to the loop.
func (r *Replica) post(fn func(*inbox)) {
	r.mu.Lock()
	fn(&r.inbox)
	r.mu.Unlock()
	select {
	case r.wake <- struct{}{}:
	default:
	}
}

// call runs fn in the loop, and waits for it. It returns false if the Replica was closed first, and
// fn then never runs. So the caller may always read what fn writes.
func (r *Replica) call(fn func()) (ran bool) {
	var once sync.Once
	done := make(chan struct{})
	r.post(func(in *inbox) {
		in.calls = append(in.calls, func() {
			once.Do(func() {
				fn()
				ran = true
			})
			close(done)
		})
	})
	select {
	case <-done:
	case <-r.stop.Done():
		once.Do(func() {}) // waits for fn, or keeps it from running
	}
	return ran
}

// Closed reports whether Close was called.
func (r *Replica) Closed() bool { return r.stop.Err() != nil }

// Receive takes a frame from another machine.
func (r *Replica) Receive(frame []byte) {
	if r.leases.logsOverdue.Load() {
		return // The inbox would grow for as long as the disk hangs. Raft repeats what is lost.
	}
	r.post(func(in *inbox) { in.frames = append(in.frames, frame) })
}

// Unreachable says that the connection to another machine has ended. If that machine led groups,
// others follow at once, and not only when its silence is noticed.
func (r *Replica) Unreachable(id uint64) {
	r.post(func(in *inbox) {
		in.calls = append(in.calls, func() {
			delete(r.heard, id)
			for _, g := range r.groups {
				g.node.ReportUnreachable(id)
				delete(g.appended, id)
				if g.node.BasicStatus().Lead == id {
					_ = g.node.ForgetLeader()
					g.orphaned = r.turn(g, id)
				}
			}
		})
	})
}

// turn returns after how many ticks this machine should ask for the votes of a group whose leader
// has left. The machines do so one after the other, so that they do not compete.
func (r *Replica) turn(g *group, left uint64) int {
	ticks := 1
	for _, id := range r.wanted(g) {
		switch id {
		case r.o.ID:
			return ticks
		case left:
		default:
			ticks += 3
		}
	}
	return 0
}

// HandOver gives the groups that this machine leads to others, if there are any that can lead them.
// It does not wait for that.
func (r *Replica) HandOver(which func(group byte) bool) {
	r.post(func(in *inbox) {
		in.calls = append(in.calls, func() {
			for _, g := range r.groups {
				if !g.leads() || !which(g.number) {
					continue
				}
				for _, id := range g.log.conf.GetConfState().GetVoters() {
					if id != r.o.ID && !g.behind(id) {
						r.transfer(g, id)
						break
					}
				}
			}
		})
	})
}

// Retire is HandOver for all groups of a machine that is about to stop. The others give none back.
func (r *Replica) Retire() {
	r.post(func(in *inbox) {
		in.calls = append(in.calls, func() {
			for _, g := range r.groups {
				g.retired = true
			}
		})
	})
	r.HandOver(func(byte) bool { return true })
}

// maxTransfers is how many groups are handed over at once. Their clients all log in again.
const maxTransfers = 4

// transfer makes another node the leader of a group. First the store proposes what it holds back,
// or clients would get messages again that they have acknowledged.
func (r *Replica) transfer(g *group, to uint64) {
	if g.leaving {
		return
	}
	g.leaving = true
	r.tasks.Go(func() {
		r.transfers <- struct{}{}
		defer func() { <-r.transfers }()
		if r.Closed() {
			return
		}
		r.o.Leaving(g.shards())
		_ = r.store.Settle() // a store reports its own failure
		r.call(func() {
			if g.leaving = false; g.leads() {
				g.node.TransferLeader(to)
			}
		})
	})
}

// run is the loop of all groups.
func (r *Replica) run() {
	t := time.NewTicker(r.o.Tick)
	defer t.Stop()
	for {
		select {
		case <-t.C:
			r.tick()
		case <-r.wake:
		case <-r.stop.Done():
			return
		}
		r.takeInbox()
		for more := true; more; {
			if !r.sitOut(t.C) {
				return
			}
			var err error
			if more, err = r.process(); err != nil {
				r.fail(err)
			}
		}
		if !r.sitOut(t.C) {
			return
		}
		r.flush()
	}
}

func (r *Replica) tick() {
	r.ticks++
	clear(r.idle[:])
	r.leases.noteLoop()
	for _, g := range r.groups {
		if g.leaseTerm != 0 && !r.leases.holds(g.number) {
			r.stepDown(g)
		}
		if g.loading { // Raft does not tick, because it must not lead without its data.
			r.watchLoading(g)
			continue
		}
		r.grantEarned(g)
		g.node.Tick()
		if g.orphaned > 0 {
			if g.orphaned--; g.orphaned == 0 && g.node.BasicStatus().Lead == raft.None {
				_ = g.node.Campaign()
			}
		}
	}
	r.noteLeader()
	r.assess()
	if r.ticks%r.o.CheckEvery == 0 {
		r.proposeCheck()
	}
	if r.ticks%r.o.CareEvery == 0 {
		for _, g := range r.groups {
			r.care(g)
		}
	} else {
		r.trimOversized()
	}
}

func (r *Replica) takeInbox() {
	r.mu.Lock()
	in := r.inbox
	r.inbox = inbox{}
	r.mu.Unlock()
	for _, frame := range in.frames {
		r.step(frame)
	}
	r.stepProposals(in.proposals)
	for _, fn := range in.calls {
		fn()
		clear(r.idle[:])
	}
}

// ready is what a group has to do.
type ready struct {
	g  *group
	rd raft.Ready
}

// process does what the groups have to do, with one write to the disk. It reports whether there was
// something. No heartbeat leaves during a sync, so the loop has no other one for a group.
func (r *Replica) process() (more bool, err error) {
	var all []ready
	b, sync := r.db.NewBatch(), r.unsynced
	for _, g := range r.groups {
		if r.idle[g.number] = r.idle[g.number] || !g.node.HasReady(); r.idle[g.number] {
			continue
		}
		rd := g.node.Ready()
		all = append(all, ready{g, rd})
		if g.leads() {
			r.send(g, g.needed(&rd)) // a leader may send before its own disk has the entries
		}
		sync = sync || rd.MustSync || !raft.IsEmptySnap(rd.Snapshot) ||
			slices.ContainsFunc(rd.CommittedEntries, isChange) // see keepConf
		if err := g.log.write(b, &rd); err != nil {
			return false, err
		}
	}
	if len(all) == 0 && !sync {
		return false, b.Close()
	}
	if sync && !r.unsynced {
		r.flush() // so that the others write at the same time
	}
	if sync && b.Empty() {
		err = b.LogData(nil, nil) // Pebble skips an empty batch
	}
	err = errors.Join(err, r.db.Apply(b, &pebble.WriteOptions{Sync: sync}), b.Close())
	if r.unsynced = false; err != nil {
		return false, err
	}
	for _, w := range all {
		g := w.g
		if err := g.log.remember(&w.rd); err != nil {
			return false, err
		}
		if !raft.IsEmptySnap(w.rd.Snapshot) {
			if err := r.loadGroup(g, w.rd.Snapshot); err != nil {
				return false, err
			}
		}
		if !g.leads() {
			r.releaseLease(g)
			r.send(g, w.rd.Messages)
		}
		for _, e := range w.rd.CommittedEntries {
			if err := r.apply(g, e); err != nil {
				return false, err
			}
		}
		g.answer(w.rd.ReadStates)
		g.node.Advance(w.rd)
	}
	return true, nil
}

// apply applies a committed entry.
func (r *Replica) apply(g *group, e *raftpb.Entry) error {
	g.applied = e.GetIndex()
	if isChange(e) {
		return r.applyChange(g, e)
	}
	if g.number == meta {
		clear(r.idle[:])
		return r.applyMeta(e)
	}
	if !g.loading {
		r.give(e)
		r.checkAt(g, e)
	}
	if g.leads() && e.GetTerm() == g.node.BasicStatus().GetTerm() {
		r.acquireLease(g)
	}
	return nil
}

// give gives an entry to the store.
func (r *Replica) give(e *raftpb.Entry) {
	if data := e.GetData(); len(data) > 0 && e.GetType() == raftpb.EntryNormal {
		r.store.Apply(data[0], e.GetIndex(), data[1:])
	}
}

// group is this machine's part of one group.
type group struct {
	number       byte
	node         *raft.RawNode
	log          *groupLog
	applied      uint64 // the last committed entry that the group has given us
	loading      bool   // the shards come from another machine, and are not complete
	isDistrusted bool   // It is loading because of aloneMark.
	orphaned     int    // the leader has left: after so many ticks this machine asks for the votes
	probed       bool   // a follower has sent more than an acknowledgement of entries: see needed
	leaving      bool   // see transfer
	retired      bool   // see Retire
	trimming     bool
	checking     bool
	dropped      bool // see dropUnneeded
	dropping     bool // the shards are being removed
	unneeded     int  // ticks
	left         bool // this machine does not belong to the group any more: see dismiss
	patience     int  // see balance
	readings     []*reading
	// whether other machines were loading when they sent their last message
	loads    map[uint64]bool
	check    check               // the latest one
	appended map[uint64]appended // by follower
	// leaseTerm is the term in which this node was granted the lease, or zero.
	leaseTerm uint64
	earned    earnedLease
	// leaderHeard is the tick of the last message from a leader of the group.
	leaderHeard int
	// firstCommitSeen is the commit index in the first append that this node has received.
	firstCommitSeen uint64
}

// raftLogger ignores what raft logs. It panics where raft cannot go on.
type raftLogger struct{}

func (raftLogger) Debug(...any)              {}
func (raftLogger) Debugf(string, ...any)     {}
func (raftLogger) Info(...any)               {}
func (raftLogger) Infof(string, ...any)      {}
func (raftLogger) Warning(...any)            {}
func (raftLogger) Warningf(string, ...any)   {}
func (raftLogger) Error(...any)              {}
func (raftLogger) Errorf(string, ...any)     {}
func (raftLogger) Fatal(v ...any)            { panic(fmt.Sprint(v...)) }
func (raftLogger) Fatalf(f string, v ...any) { panic(fmt.Sprintf(f, v...)) }
func (raftLogger) Panic(v ...any)            { panic(fmt.Sprint(v...)) }
func (raftLogger) Panicf(f string, v ...any) { panic(fmt.Sprintf(f, v...)) }

func (g *group) leads() bool { return g.node.BasicStatus().RaftState == raft.StateLeader }

// shards returns the shards of a group.
func (g *group) shards() []byte { return shardsOf(g.number) }

func shardsOf(group byte) (all []byte) {
	if group == meta {
		return nil
	}
	for shard := int(group); shard < store.Shards; shard += Groups {
		all = append(all, byte(shard))
	}
	return all
}
