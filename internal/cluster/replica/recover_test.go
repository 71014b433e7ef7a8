package replica

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/uniomq/unio/internal/storage/integrity"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/disk"
	"github.com/uniomq/unio/store/wire"
)

var onlyMember = Member{ID: 1, Level: wire.Newest()}

// alone is a machine that reaches no other one.
type alone struct {
	t      *testing.T
	dir    string
	gained chan byte // the shards that it owns
	r      *Replica
	s      *disk.Store
}

func (m *alone) logs() string { return filepath.Join(m.dir, "logs") }

func (m *alone) start() {
	m.t.Helper()
	m.gained = make(chan byte, store.Shards)
	failed := func(err error) { m.t.Error(err) }
	var err error
	m.r, err = Open(Options{
		ID: 1, Founders: []Member{onlyMember}, Dir: m.logs(), Tick: 5 * time.Millisecond,
		Send: func(uint64, []byte) {}, Changed: func([]Member) {}, Failed: failed,
		// The ticks are short, but the disk is a real one, whose syncs must not end the leases.
		LeaseTicks: 6000,
	})
	if err != nil {
		m.t.Fatal(err)
	}
	m.s, err = disk.Open(
		filepath.Join(m.dir, "store"), disk.Options{Replicator: m.r, Failed: failed},
	)
	if err != nil {
		m.t.Fatal(err)
	}
	gained := m.gained
	err = m.s.Start(func([]any) {}, store.Recovery{
		Gained: func(shard byte, _ uint64) { gained <- shard },
	})
	if err == nil {
		err = m.r.Start(m.s)
	}
	if err != nil {
		m.t.Fatal(err)
	}
}

func (m *alone) stop() {
	m.t.Helper()
	if err := errors.Join(m.r.Close(), m.s.Close()); err != nil {
		m.t.Fatal(err)
	}
}

// attach returns whether a client has a session, and begins one if it has none.
func (m *alone) attach(id string) (present bool) {
	m.t.Helper()
	done := make(chan bool, 1)
	m.s.Attach(m.t.Context(), store.Attach{ClientID: id, Keep: true, Expiry: 100, Now: time.Now()},
		func(at store.Attached, err error) {
			if err != nil {
				m.t.Error(err)
			}
			done <- at.Present
		})
	return <-done
}

// ownAll waits until the machine owns all shards.
func (m *alone) ownAll() {
	m.t.Helper()
	late, cancel := context.WithTimeout(m.t.Context(), 20*time.Second)
	defer cancel()
	for n := range store.Shards {
		select {
		case <-m.gained:
		case <-late.Done():
			m.t.Fatalf("the machine owns %d shards", n)
		}
	}
}

// loseOthers says in the logs that two more machines are members of all groups, and that the
// machine has no copy of one group.
func (m *alone) loseOthers(missing byte) {
	m.t.Helper()
	db, err := pebble.Open(m.logs(), &pebble.Options{Logger: integrity.Silent{}})
	if err != nil {
		m.t.Fatal(err)
	}
	b := db.NewBatch()
	for n := range byte(Groups + 1) {
		l, err := openLog(db, n, new(origin))
		if err != nil {
			m.t.Fatal(err)
		}
		l.conf.ConfState = raftpb.EnsureConfState(&raftpb.ConfState{Voters: []uint64{1, 2, 3}})
		if err := setProto(b, []byte{n, kindConf}, l.conf); err != nil {
			m.t.Fatal(err)
		}
	}
	all, err := members{1: {ID: 1}, 2: {ID: 2}, 3: {ID: 3}}.encode()
	err = errors.Join(err, b.Set([]byte{metaGroup, kindMembers}, all, nil),
		b.DeleteRange([]byte{missing}, []byte{missing + 1}, nil), db.Apply(b, pebble.Sync),
		db.Close())
	if err != nil {
		m.t.Fatal(err)
	}
}

func TestAMachineGoesOnAloneAfterARecovery(t *testing.T) {
	t.Parallel()
	m := &alone{t: t, dir: t.TempDir()}
	m.start()
	m.ownAll()
	// one client in each group
	ids := make(map[byte]string)
	for n := 0; len(ids) < Groups; n++ {
		id := string(rune('a'+n%26)) + string(rune('a'+n/26%26)) + string(rune('a'+n/676))
		if group := store.ShardOf(id) % Groups; ids[group] == "" {
			ids[group] = id
			m.attach(id)
		}
	}
	if _, err := Survey(m.logs(), 1); !errors.Is(err, ErrRunning) {
		t.Errorf("a machine that runs is surveyed: %v", err)
	}
	m.stop()

	const missing = 7
	m.loseOthers(missing)
	at, err := Survey(m.logs(), 1)
	if err != nil {
		t.Fatal(err)
	}
	if at.Copies != Groups-1 || len(at.Missing) != store.Shards/Groups || at.Position == 0 ||
		len(at.Members) != 3 {
		t.Errorf("the machine has %+v", at)
	}
	if err := disk.Discard(filepath.Join(m.dir, "store"), at.Missing); err != nil {
		t.Fatal(err)
	}
	applied, err := disk.AppliedIn(filepath.Join(m.dir, "store"))
	if err := errors.Join(err, Recover(m.logs(), onlyMember, nil, &applied)); err != nil {
		t.Fatal(err)
	}

	for range 2 { // the second start finds nothing special
		m.start()
		m.ownAll()
		for group, id := range ids {
			if present := m.attach(id); present == (group == missing) {
				t.Errorf("group %d: the session is there: %v", group, present)
			}
		}
		if all := m.r.Members(); len(all) != 1 {
			t.Errorf("the cluster has the machines %v", all)
		}
		m.stop()
		delete(ids, missing) // it has a new session now
	}
}

func TestLogsThatAreCutShortAreRefused(t *testing.T) {
	t.Parallel()
	m := &alone{t: t, dir: t.TempDir()}
	m.start()
	m.ownAll()
	m.attach("a")
	m.stop()
	logs, _ := filepath.Glob(filepath.Join(m.logs(), "*.log"))
	if err := errors.Join(Check(m.logs()), os.Truncate(slices.Max(logs), 0)); err != nil {
		t.Fatal(err)
	}
	_, opened := Open(Options{ID: 1, Dir: m.logs()})
	_, surveyed := Survey(m.logs(), 1)
	for _, err := range []error{opened, surveyed, Check(m.logs())} {
		if err == nil || !strings.Contains(err.Error(), "the Raft logs are damaged") {
			t.Errorf("got %v", err)
		}
	}
}

// unstarted returns a machine of three whose log of group 3 begins after entry 50, and whose store
// has applied an entry there.
func unstarted(t *testing.T, applied uint64, failed func(error)) *alone {
	t.Helper()
	m := &alone{t: t, dir: t.TempDir()}
	var err error
	m.r, err = Open(Options{
		ID: 1, Dir: m.logs(), Send: func(uint64, []byte) {}, Changed: func([]Member) {},
		Failed: failed,
	})
	if err != nil {
		t.Fatal(err)
	}
	open := func() {
		m.s, err = disk.Open(filepath.Join(m.dir, "store"), disk.Options{Replicator: m.r})
		if err == nil {
			err = m.s.Start(func([]any) {}, store.Recovery{})
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	open()
	m.s.Apply(3, applied, nil)
	_, err = openLog(m.r.logs.db, 3, &origin{index: 50, term: 2, members: []uint64{1, 2, 3}})
	if err := errors.Join(err, m.s.Close()); err != nil {
		t.Fatal(err)
	}
	open()
	t.Cleanup(m.stop)
	return m
}

func TestAStoreThatIsOlderThanTheLogsIsRefused(t *testing.T) {
	t.Parallel()
	for applied, refused := range map[uint64]bool{0: true, 49: true, 50: false} {
		m := unstarted(t, applied, nil)
		_, compared := Compare(m.logs(), filepath.Join(m.dir, "store"), 1)
		for _, err := range []error{compared, m.r.Start(m.s)} {
			if (err != nil) != refused ||
				refused && !strings.Contains(err.Error(), "older than the logs") {
				t.Errorf("entry %d: %v", applied, err)
			}
		}
	}
}

func TestLogsThatAreOlderThanTheLeaderKnowsAreAnError(t *testing.T) {
	t.Parallel()
	failed := make(chan error, 1)
	m := unstarted(t, 50, func(err error) { failed <- err })
	if err := m.r.Start(m.s); err != nil {
		t.Fatal(err)
	}
	m.r.inbox.call(func() {
		m.r.stepMessage(m.r.groups[3], &raftpb.Message{
			Type: raftpb.MsgHeartbeat.Enum(), From: new(uint64(2)), To: new(uint64(1)),
			Term: new(uint64(2)), Commit: new(uint64(60)),
		})
	})
	if err := testenv.Receive(t, failed); !strings.Contains(err.Error(), "older copy") {
		t.Error(err)
	}
}
