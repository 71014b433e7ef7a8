package disk_test

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/disk"
)

// oldStore returns a copy of a store that an earlier version has written: see testdata/README.md.
func oldStore(t *testing.T, format string) string {
	t.Helper()
	return copyOf(t, "testdata/"+format)
}

func TestAnOldStoreIsUpgraded(t *testing.T) {
	t.Parallel()
	for _, format := range []string{"format1", "format2"} {
		t.Run(format, func(t *testing.T) { testUpgrade(t, oldStore(t, format)) })
	}
}

func testUpgrade(t *testing.T, dir string) {
	if _, err := disk.OpenReader(dir); !errors.Is(err, disk.ErrOldFormat) {
		t.Fatalf("before the upgrade: %v", err)
	}
	got, err := disk.Upgrade(dir, disk.NewFolder{})
	want := disk.Counts{Sessions: 40, Subscriptions: 80, Deliveries: 160, Retained: 2, Values: 3}
	if err != nil || got != want {
		t.Fatalf("got %+v, %v; want %+v", got, err, want)
	}
	r, err := disk.OpenReader(dir)
	if err != nil {
		t.Fatal(err)
	}
	var topics []string
	err = errors.Join(r.Sessions(func(s *disk.Stored) error {
		checkUpgraded(t, r, s)
		return nil
	}), r.Retained(func(m *store.Message) error {
		topics = append(topics, m.Topic)
		return nil
	}), r.Close())
	if err != nil || len(topics) != 2 || topics[0] != "a" {
		t.Errorf("the retained messages are %v: %v", topics, err)
	}
	if _, err := disk.Upgrade(dir, disk.NewFolder{}); !errors.Is(err, disk.ErrNotOld) {
		t.Errorf("a second upgrade: %v", err)
	}
	checkGoesOn(t, dir)
}

func checkUpgraded(t *testing.T, r *disk.Reader, s *disk.Stored) {
	t.Helper()
	if len(s.Subscriptions) != 2 || len(s.Received) != 1 || s.InFlight != 2 || s.Queued != 2 ||
		s.ExpiresAt.IsZero() {
		t.Errorf("%+v", s)
	}
	want := []string{"for " + s.ClientID[len("client"):], "for all"}
	i := 0
	err := r.Queue(s.Ref, func(d *store.Delivery) error {
		if string(d.Message.Payload) != want[i%2] ||
			i == 0 && (d.State != store.Released || d.PacketID != 9) {
			t.Errorf("%s: delivery %d is %+v", s.ClientID, i, d)
		}
		i++
		return nil
	})
	if err != nil || i != 4 {
		t.Errorf("%s: %d deliveries: %v", s.ClientID, i, err)
	}
}

// checkGoesOn checks that a broker can use an upgraded store, and that new sessions are other ones.
func checkGoesOn(t *testing.T, dir string) {
	t.Helper()
	s := openWith(t, dir, disk.Options{})
	refs := make(map[store.Ref]bool)
	var mu sync.Mutex
	err := s.Start(func([]any) {}, store.Recovery{Session: func(s store.Session) error {
		mu.Lock()
		defer mu.Unlock()
		refs[s.Ref] = true
		return nil
	}})
	if err != nil || len(refs) != 40 {
		t.Fatalf("%d sessions: %v", len(refs), err)
	}
	done := make(chan store.Attached, 1)
	s.Attach(t.Context(), store.Attach{ClientID: "new", Keep: true, Expiry: 9},
		func(a store.Attached, err error) {
			if err != nil {
				t.Error(err)
			}
			done <- a
		})
	if a := <-done; a.Ref == 0 || refs[a.Ref] {
		t.Errorf("the new session has the Ref %x", a.Ref)
	}
	if err := s.Close(); err != nil {
		t.Error(err)
	}
}

func TestAnUpgradeThatFailsChangesNothing(t *testing.T) {
	t.Parallel()
	dir := oldStore(t, "format1")
	before, failure := hashes(t, dir), errors.New("no")
	o := disk.NewFolder{Finish: func(string) error { return failure }}
	if _, err := disk.Upgrade(dir, o); !errors.Is(err, failure) {
		t.Fatalf("got %v", err)
	}
	all, err := os.ReadDir(dir)
	if !maps.Equal(hashes(t, dir), before) || len(all) != len(before)+1 {
		t.Errorf("the folder has %v: %v", all, err) // it may only have got LOCK
	}
	if _, err := disk.Upgrade(dir, disk.NewFolder{}); err != nil {
		t.Errorf("again: %v", err)
	}
	if _, err := disk.Upgrade(t.TempDir(), disk.NewFolder{}); !errors.Is(err, disk.ErrNoStore) {
		t.Errorf("of an empty folder: %v", err)
	}
}

// listeners are those of the broker that has written the stores in testdata.
var listeners = disk.MountPoints{Listeners: map[string]string{
	"127.0.0.1:21883": "", "127.0.0.1:21884": "tenant/", "127.0.0.1:21885": "tenant/deep/",
}}

// summary returns a line for each session of a store, with its filters and its queue, and one for
// the retained messages.
func summary(t *testing.T, dir string) string {
	t.Helper()
	r, err := disk.OpenReader(dir)
	if err != nil {
		t.Fatal(err)
	}
	var lines []string
	err = r.Sessions(func(s *disk.Stored) error {
		line := s.ClientID + "@" + s.MountPoint
		for _, sub := range s.Subscriptions {
			line += " " + sub.Filter
		}
		defer func() { lines = append(lines, line) }()
		return r.Queue(s.Ref, func(d *store.Delivery) error {
			line += fmt.Sprintf(" %s=%s", d.Message.Topic, d.Message.Payload)
			return nil
		})
	})
	retained := "retained"
	err = errors.Join(err, r.Retained(func(m *store.Message) error {
		retained += fmt.Sprintf(" %s=%s", m.Topic, m.Payload)
		return nil
	}), r.Close())
	if err != nil {
		t.Fatal(err)
	}
	slices.Sort(lines)
	return strings.Join(append(lines, retained), "\n")
}

const (
	withMounts = `backend@ tenant/# tenant/orders=before
deep@tenant/deep/ tenant/deep/x
device@tenant/ tenant/orders tenant/orders=before
dying@ tenant/none
member@tenant/ $share/g/tenant/orders tenant/orders=before
plain@ other tenant/orders tenant/orders=before
watcher@tenant/ tenant/# tenant/orders=before
retained status=up`
	ofFormat3 = `both@ a/# a/1=old a/2=old
early@ a/# a/1=old a/2=old
retained a/1=old a/2=old`
	ofBothFormats = `both@ a/# b/# a/1=old a/2=old b/1=new
early@ a/# a/1=old a/2=old
late@tenant/ tenant/# tenant/1=new
retained a/1=old a/2=new b/1=new tenant/1=new`
)

func TestOpenTakesTheStoresOfAllReleases(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ dir, want, logged string }{
		"format 1": {oldStore(t, "format1-mounts"), withMounts, `\"watcher\" goes to the mount`},
		"format 3": {oldStore(t, "format3"), ofFormat3, ""},
		"mixed":    {oldStore(t, "format3-mixed"), ofBothFormats, "a mix of the formats 1 and 3"},
		"only begun by the first release": {
			changed(t, oldStore(t, "format3"), "F", "\x01"), ofFormat3, "",
		},
	} {
		before := hashes(t, c.dir)
		notes, err := disk.Check(c.dir, listeners, nil)
		if err != nil || (len(notes) > 0) != (c.logged != "") ||
			!maps.Equal(hashes(t, c.dir), before) {
			t.Errorf("%s: Check says %q, %v, or has changed the store", name, notes, err)
		}
		if c.logged == "" && summary(t, c.dir) != c.want {
			t.Errorf("%s: a Reader finds\n%s", name, summary(t, c.dir))
		}
		var log bytes.Buffer
		s, err := disk.Open(c.dir, disk.Options{
			MountPoints: listeners, Log: slog.New(slog.NewTextHandler(&log, nil)),
		})
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		closed(t, s)
		if got := summary(t, c.dir); got != c.want || !strings.Contains(log.String(), c.logged) {
			t.Errorf("%s: got\n%s\nwant\n%s\nand the log has\n%s", name, got, c.want, &log)
		}
		keys := keysOf(t, c.dir)
		if !slices.Contains(keys, "46 03") || !slices.Contains(keys, "45ff ") {
			t.Errorf("%s: the release of format 1 would take the store for a new one", name)
		}
	}
}

func TestASessionInDoubtIsNamedAndCanBeCorrected(t *testing.T) {
	t.Parallel()
	dir, o := oldStore(t, "format1-mounts"), disk.NewFolder{MountPoints: listeners}
	notes, err := disk.Check(dir, listeners, nil)
	if !strings.Contains(fmt.Sprint(notes), `"backend" stays without a mount point, because`) {
		t.Errorf("got %q, %v", notes, err)
	}
	o.MountPoints.Mounted = map[string]string{"plain": "tenant/"}
	if _, err := disk.Upgrade(dir, o); err == nil || !strings.Contains(err.Error(), "not all its") {
		t.Errorf("a session with a filter outside the mount point: %v", err)
	}
	o.MountPoints.Mounted = map[string]string{"backend": "tenant/", "deep": "tenant/"}
	if _, err := disk.Upgrade(dir, o); err != nil {
		t.Fatal(err)
	}
	want := strings.NewReplacer("backend@", "backend@tenant/", "@tenant/deep/", "@tenant/")
	if got := summary(t, dir); got != want.Replace(withMounts) {
		t.Errorf("got\n%s", got)
	}
}

func TestBackupsOfAllReleasesAreRestored(t *testing.T) {
	t.Parallel()
	o := disk.NewFolder{MountPoints: listeners}
	o.MountPoints.Unmounted = []string{"watcher"}
	first := strings.Replace(withMounts, "watcher@tenant/", "watcher@", 1)
	file := func(name string) []byte {
		return testenv.ReadFile(t, "testdata/"+name)
	}
	for i, c := range []struct {
		backup []byte
		want   string
	}{
		{file("backup1-format1.tar"), first},
		{file("backup1-format3.tar"), ofFormat3},
		{backedUp(t, oldStore(t, "format1-mounts")), first},
	} {
		dir := filepath.Join(t.TempDir(), "store")
		if _, err := disk.Restore(dir, bytes.NewReader(c.backup), o); err != nil {
			t.Fatalf("backup %d: %v", i, err)
		}
		if got := summary(t, dir); got != c.want {
			t.Errorf("backup %d: got\n%s\nwant\n%s", i, got, c.want)
		}
		if !slices.Contains(keysOf(t, dir), "46 03") {
			t.Errorf("backup %d: the release of format 1 would take the store for a new one", i)
		}
	}
	link := filepath.Join(t.TempDir(), "link")
	if err := os.Symlink(t.TempDir(), link); err != nil {
		t.Fatal(err)
	}
	o.MountPoints.Unmounted = []string{"typo"}
	for dir, want := range map[string]string{link: "is a link", t.TempDir(): `"typo"`} {
		_, err := disk.Restore(dir, bytes.NewReader(file("backup1-format1.tar")), o)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
	later := bytes.Replace(file("backup1-format3.tar"), []byte(`"store":3`), []byte(`"store":9`), 1)
	_, err := disk.Restore(t.TempDir(), bytes.NewReader(later), o)
	if !errors.Is(err, disk.ErrBackup) || !strings.Contains(err.Error(), "format 9") ||
		!strings.HasSuffix(err.Error(), "or restore an earlier backup") {
		t.Errorf("a backup of a later format: %v", err)
	}
}

// inMemory returns a file system whose folder "store" has a store of testdata.
func inMemory(t *testing.T, name string) *vfs.MemFS {
	t.Helper()
	fs := vfs.NewCrashableMem()
	_, err := vfs.Clone(vfs.Default, fs, "testdata/"+name, "store", vfs.CloneSync)
	root, errRoot := fs.OpenDir("/")
	if err = errors.Join(err, errRoot); err == nil {
		err = errors.Join(root.Sync(), root.Close())
	}
	if err != nil {
		t.Fatal(err)
	}
	return fs
}

func TestAnUpgradeSurvivesAPowerCutAtEachStep(t *testing.T) {
	t.Parallel()
	fs, r := inMemory(t, "format1"), rand.New(rand.NewPCG(1, 2))
	var mu sync.Mutex
	var cuts []*vfs.MemFS
	over := false
	closed(t, open(t, errorfs.Wrap(fs, errorfs.InjectorFunc(func(op errorfs.Op) error {
		mu.Lock()
		defer mu.Unlock()
		// What Pebble writes from here on is not the upgrade. It relies on a file system that keeps
		// the name of a synced file, which this one does not.
		over = over || op.Kind == errorfs.OpCreate && strings.HasPrefix(op.Path, "store/MANIFEST")
		if op.Kind.ReadOrWrite() == errorfs.OpIsWrite && !over {
			percent := []int{0, 50, 100}[len(cuts)%3]
			how := vfs.CrashCloneCfg{UnsyncedDataPercent: percent, RNG: r}
			cuts = append(cuts, fs.CrashClone(how))
		}
		return nil
	}))))
	between := 0
	for i, cut := range cuts {
		names, _ := cut.List("store")
		// An earlier release opens the folder with Pebble alone. It must not begin an empty store.
		if d, err := pebble.Peek("store", cut); err != nil {
			between++
		} else if !d.Exists {
			t.Fatalf("cut %d of %v has no store, and is not refused", i, names)
		}
		if i%testenv.Sample(7, 1) != 0 {
			continue
		}
		s, waiting := open(t, cut), 0
		var refs []store.Ref
		err := s.Start(func([]any) {}, store.Recovery{Session: func(s store.Session) error {
			mu.Lock()
			defer mu.Unlock()
			refs = append(refs, s.Ref)
			return nil
		}})
		for _, ref := range refs {
			queue, errPeek := s.Peek(ref, 0, make([]store.Delivery, 0, 8))
			waiting, err = waiting+len(queue), errors.Join(err, errPeek)
		}
		closed(t, s)
		left, _ := cut.List("store")
		if err != nil || len(refs) != 40 || waiting != 160 ||
			strings.Contains(fmt.Sprint(left), "upgrade") {
			t.Fatalf("cut %d of %v: %d sessions, %d messages, %v, and the files %v",
				i, names, len(refs), waiting, err, left)
		}
	}
	if between == 0 {
		t.Error("no cut has come between the old store and the new one")
	}
}

// shrinking is a volume that is nearly full as soon as an upgrade has begun.
type shrinking struct {
	vfs.FS
	free uint64 // before that
}

func (fs shrinking) GetDiskUsage(path string) (vfs.DiskUsage, error) {
	if strings.HasSuffix(path, "upgrade.tmp") {
		fs.free = 1 << 20
	}
	return vfs.DiskUsage{TotalBytes: 1 << 30, AvailBytes: fs.free}, nil
}

func TestAnUpgradeWithoutRoomChangesNothing(t *testing.T) {
	t.Parallel()
	for _, atFirst := range []uint64{1 << 20, 1 << 29} {
		dir := oldStore(t, "format1")
		before := hashes(t, dir)
		_, err := disk.Open(dir, disk.Options{FS: shrinking{vfs.Default, atFirst}})
		if all, _ := os.ReadDir(dir); !errors.Is(err, disk.ErrNoRoom) ||
			!maps.Equal(hashes(t, dir), before) || len(all) != len(before)+1 {
			t.Errorf("with %d bytes at first: %v, and the folder has %v", atFirst, err, all)
		}
	}
}
