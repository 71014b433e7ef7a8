package disk_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/disk"
)

func copyOf(t *testing.T, dir string) string {
	t.Helper()
	to := filepath.Join(t.TempDir(), "store")
	if err := os.CopyFS(to, os.DirFS(dir)); err != nil {
		t.Fatal(err)
	}
	return to
}

// used returns a store with tables of several blocks and a log, after Close and as kill -9 leaves
// it. Each of its three runs adds messages, and deletes and replaces some of the run before.
func used(t *testing.T, sync disk.Sync) (stopped, killed string) {
	t.Helper()
	stopped = filepath.Join(t.TempDir(), "store")
	r := rand.New(rand.NewPCG(1, 2))
	for run := range 3 {
		s := openWith(t, stopped, disk.Options{Sync: sync})
		startStore(t, s, store.Recovery{Now: expires})
		ref := attached(t, s, "away").Ref
		for i := range 8 {
			committed(t, s, func(tx *store.Tx) {
				for j := range 40 {
					m := &store.Message{
						Topic: fmt.Sprint("t/", run*300+i*40+j), QoS: 1,
						Payload: fmt.Appendf(nil, "%x%x", r.Uint64(), r.Uint64()),
					}
					tx.Retain(m)
					tx.Enqueue(ref, store.Delivery{Message: m, QoS: 1}, store.Limit{})
				}
				tx.Retain(&store.Message{Topic: fmt.Sprint("t/", run*10+i)})
			})
		}
		if err := s.Sync(); err != nil {
			t.Fatal(err)
		}
		if run == 2 {
			killed = copyOf(t, stopped)
		}
		closed(t, s)
	}
	return stopped, killed
}

// harms are the ways to damage a file. nil deletes it.
var harms = map[string]func(*rand.Rand, []byte) []byte{
	"deleted":     func(*rand.Rand, []byte) []byte { return nil },
	"emptied":     func(*rand.Rand, []byte) []byte { return []byte{} },
	"cut":         func(r *rand.Rand, p []byte) []byte { return p[:r.IntN(len(p))] },
	"cut a bit":   func(r *rand.Rand, p []byte) []byte { return p[:nearEnd(r, p)] },
	"flipped":     func(r *rand.Rand, p []byte) []byte { return flip(r, p, r.IntN(len(p))) },
	"flipped end": func(r *rand.Rand, p []byte) []byte { return flip(r, p, nearEnd(r, p)) },
}

func nearEnd(r *rand.Rand, p []byte) int { return len(p) - 1 - r.IntN(min(len(p), 40)) }

func flip(r *rand.Rand, p []byte, at int) []byte {
	p[at] ^= 1 << r.IntN(8)
	return p
}

// harmed returns a copy of a store in which one file is damaged.
func harmed(t *testing.T, dir, name string, harm func([]byte) []byte) string {
	t.Helper()
	dir = copyOf(t, dir)
	path := filepath.Join(dir, name)
	p := testenv.ReadFile(t, path)
	var err error
	if p = harm(p); p == nil {
		err = os.Remove(path)
	} else {
		err = os.WriteFile(path, p, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

// items returns the queued and the retained messages of a store.
func items(t *testing.T, dir string) []string {
	t.Helper()
	return strings.Fields(summary(t, dir))
}

func salvaged(t *testing.T, dir string) (disk.Salvaged, []string) {
	t.Helper()
	before, to := hashes(t, dir), filepath.Join(t.TempDir(), "new")
	s, err := disk.Salvage(dir, to, disk.NewFolder{MountPoints: listeners})
	if err != nil || !maps.Equal(hashes(t, dir), before) {
		t.Fatalf("Salvage has failed, or has changed the store: %v", err)
	}
	return s, items(t, to)
}

func TestADamagedStoreHasEverythingOrIsRefused(t *testing.T) {
	t.Parallel()
	stopped, killed := used(t, disk.SyncAlways)
	stores := map[string]string{"killed": killed}
	if testenv.Sample(false, true) {
		stores["stopped"] = stopped
		stores["with delayed syncs"], _ = used(t, disk.SyncNever)
		stores["imported"] = made(t, sample())
	}
	for kind, dir := range stores {
		want := items(t, dir)
		r := rand.New(rand.NewPCG(3, 4))
		for _, name := range slices.Sorted(maps.Keys(hashes(t, dir))) {
			for _, how := range slices.Sorted(maps.Keys(harms)) {
				if strings.HasPrefix(name, "marker") && how != "deleted" {
					continue // it is empty
				}
				t.Run(kind+"/"+name+"/"+how, func(t *testing.T) {
					dir := harmed(t, dir, name, func(p []byte) []byte { return harms[how](r, p) })
					checkWholeOrRefused(t, dir, want)
				})
			}
		}
	}
}

func checkWholeOrRefused(t *testing.T, dir string, want []string) {
	before := hashes(t, dir)
	_, checked := disk.Check(dir, disk.MountPoints{}, nil)
	s, err := disk.Open(dir, disk.Options{})
	if (err == nil) != (checked == nil) {
		t.Errorf("Open says %v, and Check %v", err, checked)
	}
	if err == nil {
		closed(t, s)
		if got := items(t, dir); !slices.Equal(got, want) {
			t.Errorf("it opens with %d of %d items", len(got), len(want))
		}
		return
	}
	if !errors.Is(err, disk.ErrDamaged) || !strings.Contains(err.Error(), "unio db salvage") ||
		!maps.Equal(hashes(t, dir), before) {
		t.Errorf("not refused as damaged, or changed: %v", err)
	}
	if _, err := disk.OpenReader(dir); !errors.Is(err, disk.ErrDamaged) {
		t.Errorf("a Reader: %v", err)
	}
}

func TestSalvageCopiesWhatIsReadable(t *testing.T) {
	t.Parallel()
	dir, _ := used(t, disk.SyncAlways)
	want := items(t, dir)
	newest := func(part string) (name string) {
		for n := range hashes(t, dir) {
			if strings.Contains(n, part) && !strings.HasPrefix(n, "marker") {
				name = max(name, n)
			}
		}
		return name
	}
	if s, got := salvaged(t, dir); !slices.Equal(got, want) || len(s.Damage)+len(s.Lost) > 0 ||
		s.Sessions != 1 || s.Deliveries != 960 || s.Retained != len(want)-962 {
		t.Errorf("a whole store: %d of %d items, %+v", len(got), len(want), s)
	}
	middle := func(p []byte) []byte { return flip(rand.New(rand.NewPCG(5, 6)), p, len(p)/2) }
	for _, c := range []struct {
		file     string
		harm     func([]byte) []byte
		mostLost int
	}{
		{"MANIFEST", func(p []byte) []byte { return p[:len(p)-9] }, 0},
		{"MANIFEST", func([]byte) []byte { return nil }, 0},
		{".log", middle, 80}, // one commit
		{".log", func(p []byte) []byte { return p[:len(p)/2] }, 400}, // five commits
		{".sst", middle, 100},                              // one block
		{".sst", func([]byte) []byte { return nil }, 1280}, // two runs
	} {
		name := newest(c.file)
		s, got := salvaged(t, harmed(t, dir, name, c.harm))
		lost := slices.DeleteFunc(slices.Clone(want),
			func(item string) bool { return slices.Contains(got, item) })
		if len(lost) > c.mostLost || c.mostLost == 0 && len(got) != len(want) ||
			!strings.Contains(fmt.Sprint(s.Damage), strings.TrimSuffix(name, ".sst")) {
			t.Errorf("%s: %d items, %d of %d are lost, %+v",
				name, len(got), len(lost), len(want), s)
		}
	}
}

func TestSalvageSaysWhatHasLostItsSessionOrItsMessage(t *testing.T) {
	t.Parallel()
	c := sample()
	c.Sessions[1].Queue = append(c.Sessions[1].Queue, c.Sessions[1].Queue[0]) // so it has a body
	one, two := store.ShardOf("one"), store.ShardOf("two")
	dir := without(t, made(t, c), string([]byte{one, 'S'}), string([]byte{two, 'B'}))
	s, _ := salvaged(t, dir)
	want := []string{
		`2 queued messages of the client "two"`, "2 subscriptions whose session is lost",
		"5 queued messages whose session is lost",
	}
	if !slices.Equal(s.Lost, want) ||
		s.Counts != (disk.Counts{Sessions: 2, Retained: 1, Values: 2}) {
		t.Errorf("got %+v, want %q", s, want)
	}
}

func TestSalvageReadsTheStoresOfAllReleases(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]string{
		"format1-mounts": withMounts, "format3": ofFormat3, "format3-mixed": ofBothFormats,
	} {
		if _, got := salvaged(t, oldStore(t, name)); !slices.Equal(got, strings.Fields(want)) {
			t.Errorf("%s: got %q, want\n%s", name, got, want)
		}
	}
}

// The first release has written no PROGRESS, and has its format only in its first table.
func TestAStoreOfTheFirstReleaseIsSalvaged(t *testing.T) {
	t.Parallel()
	dir := harmed(t, oldStore(t, "format1"), "000002.log", func([]byte) []byte { return nil })
	_, want := salvaged(t, dir)
	for _, cut := range []int{1, 9, 40} {
		dir := harmed(t, dir, "MANIFEST-000001", func(p []byte) []byte { return p[:len(p)-cut] })
		refused(t, dir, disk.ErrDamaged, "unio db salvage")
		if _, got := salvaged(t, dir); !slices.Equal(got, want) {
			t.Errorf("without %d bytes: %d of %d items", cut, len(got), len(want))
		}
	}
	dir = without(t, dir, "F", "N", "B")
	refused(t, dir, disk.ErrDamaged, "the key with its format is missing")
	if s, _ := salvaged(t, dir); s.Sessions != 40 || len(s.Lost) != 1 {
		t.Errorf("without its format, its counter and its shared messages: %+v", s)
	}
}

// The first log of a store does not say how far it was synced.
func TestSalvageReportsAHoleInALog(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s := opened(t, dir, store.Recovery{})
	for i := range 20 {
		committed(t, s, func(tx *store.Tx) {
			tx.Retain(&store.Message{Topic: fmt.Sprint(i), Payload: make([]byte, 100)})
		})
	}
	closed(t, s)
	dir = harmed(t, dir, "PROGRESS", func([]byte) []byte { return nil })
	dir = harmed(t, dir, "000002.log", func(p []byte) []byte {
		return flip(rand.New(rand.NewPCG(1, 1)), p, len(p)/4)
	})
	if s, _ := salvaged(t, dir); s.Retained != 19 || s.Whole || len(s.Damage) != 1 {
		t.Errorf("got %+v", s)
	}
}

func remove([]byte) []byte { return nil }

// withOneLog returns a store without PROGRESS whose newest log has 20 commits, after Close and as
// kill -9 leaves it.
func withOneLog(t *testing.T, dir string) (stopped, killed, log string) {
	t.Helper()
	s := opened(t, dir, store.Recovery{Now: expires})
	for i := range 20 {
		committed(t, s, func(tx *store.Tx) {
			tx.Retain(&store.Message{Topic: fmt.Sprint(i), Payload: bytes.Repeat([]byte("x"), 600)})
		})
	}
	logs, _ := filepath.Glob(dir + "/*.log")
	killed = harmed(t, dir, "PROGRESS", remove)
	closed(t, s)
	return harmed(t, dir, "PROGRESS", remove), killed, filepath.Base(slices.Max(logs))
}

func TestAFlippedBitInTheFirstLogIsFoundWithoutProgress(t *testing.T) {
	t.Parallel()
	stopped, killed, log := withOneLog(t, t.TempDir())
	r := rand.New(rand.NewPCG(1, 1))
	for _, dir := range []string{stopped, killed} {
		for range 5 {
			refused(t, harmed(t, dir, log, func(p []byte) []byte {
				return flip(r, p, r.IntN(len(p)*9/10))
			}), disk.ErrDamaged, log)
		}
	}
	inLastCommit := func(p []byte) []byte { return flip(r, p, len(p)-20) }
	refused(t, harmed(t, stopped, log, inLastCommit), disk.ErrDamaged, log)
}

func TestAPowerCutIsNoDamageWithoutProgress(t *testing.T) {
	t.Parallel()
	_, killed, log := withOneLog(t, t.TempDir())
	for _, harm := range []func([]byte) []byte{
		func(p []byte) []byte { return p[:len(p)-100] },
		func(p []byte) []byte { clear(p[len(p)-100:]); return p },
		func(p []byte) []byte { clear(p[8192:8704]); return p }, // later sectors were faster
	} {
		closed(t, opened(t, harmed(t, killed, log, harm), store.Recovery{}))
	}
}

func TestATornManifestAfterARestartIsNoDamage(t *testing.T) {
	t.Parallel()
	stopped, _, _ := withOneLog(t, t.TempDir())
	_, killed, _ := withOneLog(t, stopped)
	manifests, _ := filepath.Glob(killed + "/MANIFEST-*")
	torn := func(p []byte) []byte { return append(p, p[:9]...) }
	closed(t, opened(t, harmed(t, killed, filepath.Base(slices.Max(manifests)), torn),
		store.Recovery{}))
}

func TestTheUpgradeWarnsOfWhatItCannotCheck(t *testing.T) {
	t.Parallel()
	for _, format := range []string{"format1", "format3"} {
		var log bytes.Buffer
		dir := oldStore(t, format)
		for range 2 {
			s := openWith(t, dir, disk.Options{Log: slog.New(slog.NewTextHandler(&log, nil))})
			closed(t, s)
		}
		if strings.Count(log.String(), "the newest log was not checked") != 1 {
			t.Errorf("%s: %s", format, &log)
		}
	}
}

// A release that does not know PROGRESS leaves an old one behind.
func TestAStoreThatIsAheadOfItsProgressOpens(t *testing.T) {
	t.Parallel()
	dir, _ := used(t, disk.SyncAlways)
	want := items(t, dir)
	closed(t, opened(t, changed(t, changed(t, dir)), store.Recovery{Now: expires}))
	if got := items(t, dir); !slices.Equal(got, want) {
		t.Errorf("%d of %d items", len(got), len(want))
	}
}

func TestAFolderWithTwoStoresIsRefused(t *testing.T) {
	t.Parallel()
	earlier, _ := used(t, disk.SyncAlways)
	later, _ := used(t, disk.SyncAlways)
	for range 2 {
		closed(t, opened(t, later, store.Recovery{Now: expires}))
	}
	for _, order := range [][]string{{earlier, later}, {later, earlier}} {
		both := t.TempDir()
		for _, from := range order {
			for name := range hashes(t, from) {
				content, err := os.ReadFile(filepath.Join(from, name))
				err = errors.Join(err, os.WriteFile(filepath.Join(both, name), content, 0o600))
				if err != nil {
					t.Fatal(err)
				}
			}
		}
		_, err := disk.Open(both, disk.Options{})
		if err == nil || !strings.Contains(err.Error(), "two databases") {
			t.Errorf("got %v", err)
		}
	}
}

func TestAnOutdatedProgressGetsAWarning(t *testing.T) {
	t.Parallel()
	dir, _ := used(t, disk.SyncAlways)
	changed(t, dir)
	for _, want := range []int{1, 0} {
		var log bytes.Buffer
		s := openWith(t, dir, disk.Options{Log: slog.New(slog.NewTextHandler(&log, nil))})
		if closed(t, s); strings.Count(log.String(), "the newest log was not checked") != want {
			t.Errorf("want %d warnings: %s", want, log.String())
		}
	}
}

// without deletes the keys that begin with some prefixes.
func without(t *testing.T, dir string, prefixes ...string) string {
	t.Helper()
	db, err := pebble.Open(dir, &pebble.Options{})
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range prefixes {
		err = errors.Join(err, db.DeleteRange([]byte(p), []byte(p+"\xff"), pebble.Sync))
	}
	if err := errors.Join(err, db.Flush(), db.Close()); err != nil {
		t.Fatal(err)
	}
	return dir
}

// withLogs returns an open store whose data is in several logs.
func withLogs(t *testing.T, o disk.Options) (s *disk.Store, dir string, logs []string) {
	t.Helper()
	dir = filepath.Join(t.TempDir(), "store")
	s = openWith(t, dir, o)
	t.Cleanup(func() { _ = s.Close() }) // a second Close does no harm
	begin(t, s)
	for i := range 100 {
		committed(t, s, func(tx *store.Tx) {
			tx.Retain(&store.Message{Topic: fmt.Sprint(i), Payload: make([]byte, 9000)})
		})
	}
	if logs, _ = filepath.Glob(dir + "/*.log"); len(logs) < 3 {
		t.Fatalf("the logs are %q", logs)
	}
	return s, dir, logs
}

func TestALostLogBeforeTheNewestIsFoundWithoutProgress(t *testing.T) {
	t.Parallel()
	s, dir, logs := withLogs(t, disk.Options{})
	closed(t, s)
	dir = harmed(t, dir, "PROGRESS", remove)
	for _, log := range logs[:2] {
		for _, harm := range []string{"deleted", "emptied", "cut"} {
			dir := harmed(t, dir, filepath.Base(log),
				func(p []byte) []byte { return harms[harm](rand.New(rand.NewPCG(1, 1)), p) })
			refused(t, dir, disk.ErrDamaged, "unio db salvage")
			s, _ := salvaged(t, dir)
			if s.Whole || !strings.Contains(fmt.Sprint(s.Damage), "missing") {
				t.Errorf("%s %s: %+v", log, harm, s)
			}
		}
	}
}

func TestALostLogIsFoundWithoutRegularSyncs(t *testing.T) {
	t.Parallel()
	_, dir, logs := withLogs(t, disk.Options{Sync: disk.SyncNever})
	newest := filepath.Base(slices.Max(logs))
	refused(t, harmed(t, dir, newest, func([]byte) []byte { return nil }), disk.ErrDamaged, newest)
}

func TestAnOpenStoreWithADamagedFileGivesNoBackup(t *testing.T) {
	t.Parallel()
	for _, pattern := range []string{"/*.sst", "/*.log", "/MANIFEST*"} {
		dir := made(t, sample())
		s := opened(t, dir, store.Recovery{Now: expires})
		attached(t, s, "new")
		files, _ := filepath.Glob(dir + pattern)
		f, err := os.OpenFile(slices.Max(files), os.O_WRONLY, 0)
		if err == nil {
			_, err = f.WriteAt([]byte("XX"), 20)
		}
		if err := errors.Join(err, f.Close()); err != nil {
			t.Fatal(err)
		}
		if err := s.Backup(io.Discard); err == nil {
			t.Errorf("%s: a backup was made", pattern)
		}
	}
}

func TestAKillDuringTheFirstStartLeavesANewStore(t *testing.T) {
	t.Parallel()
	var dir, killed string
	fs := errorfs.Wrap(vfs.Default, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if killed == "" && strings.Contains(op.Path, "marker.manifest") {
			killed = copyOf(t, dir)
		}
		return nil
	}))
	dir = t.TempDir()
	s := openWith(t, dir, disk.Options{FS: fs})
	closed(t, s)
	if _, ok := hashes(t, killed)["PROGRESS"]; !ok {
		t.Fatal("it was killed too early")
	}
	closed(t, opened(t, killed, store.Recovery{}))
}
