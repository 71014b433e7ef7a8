//go:build unix

package disk_test

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2"

	"github.com/uniomq/unio/internal/storage/integrity"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/disk"
)

// serving returns a started store that can be asked for backups.
func serving(t *testing.T, dir string) *disk.Store {
	t.Helper()
	s := opened(t, dir, store.Recovery{})
	if err := s.ListenForBackups(); err != nil {
		t.Fatal(err)
	}
	return s
}

func asked(t *testing.T, dir string) []byte {
	t.Helper()
	var b bytes.Buffer
	if _, err := disk.AskBackup(&b, dir); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

func restored(t *testing.T, file []byte) string {
	t.Helper()
	to := filepath.Join(t.TempDir(), "restored")
	if _, err := disk.Restore(to, bytes.NewReader(file), disk.NewFolder{}); err != nil {
		t.Fatal(err)
	}
	return to
}

func TestRunningStoreGivesABackup(t *testing.T) {
	t.Parallel()
	dir := made(t, sample())
	want := contents(t, dir)
	s := serving(t, dir)
	to := restored(t, asked(t, dir))
	if got := contents(t, to); strings.Join(got, "\n") != strings.Join(want, "\n") {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
	closed(t, s)
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		if !e.Type().IsRegular() {
			t.Errorf("%s is left behind", e.Name())
		}
	}
	if _, err := disk.AskBackup(&bytes.Buffer{}, dir); !errors.Is(err, disk.ErrNoBackups) {
		t.Errorf("after Close: %v, want ErrNoBackups", err)
	}
}

// A backup has everything that was acknowledged before the request. Of the transactions during the
// backup it has the first ones, each of them completely.
func TestBackupDuringWritesHasOneState(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "store")
	s := serving(t, dir)
	one, two := attached(t, s, "one"), attached(t, s, "two")
	write := func(n int) {
		m := &store.Message{Topic: "t", Payload: fmt.Append(nil, n), QoS: 1}
		committed(t, s, func(tx *store.Tx) {
			tx.Enqueue(one.Ref, store.Delivery{Message: m, QoS: 1}, store.Limit{})
			tx.Enqueue(two.Ref, store.Delivery{Message: m, QoS: 1}, store.Limit{})
			tx.Retain(&store.Message{Topic: "n", Payload: m.Payload, Retain: true})
		})
	}
	const before = 50
	for n := range before {
		write(n)
	}
	stop := make(chan struct{})
	var writer sync.WaitGroup
	writer.Go(func() {
		for n := before; ; n++ {
			select {
			case <-stop:
				return
			default:
				write(n)
			}
		}
	})
	for range 3 {
		got := contents(t, restored(t, asked(t, dir)))
		count := map[string]int{}
		for _, line := range got {
			word, rest, _ := strings.Cut(line, " ")
			if word == "one" || word == "two" {
				if want := fmt.Sprintf("%d: id %d q1 false 0 sub 0 %d",
					count[word]+1, count[word]+1, count[word]); rest != want {
					t.Fatalf("session %s has %q, want %q", word, rest, want)
				}
			}
			count[word]++
		}
		if count["one"] < before || count["one"] != count["two"] {
			t.Errorf("%d and %d messages, want the same number, at least %d",
				count["one"], count["two"], before)
		}
		if want := fmt.Sprintf("retained n %d", count["one"]-1); got[len(got)-1] != want {
			t.Errorf("%q, want %q", got[len(got)-1], want)
		}
	}
	close(stop)
	writer.Wait()
	closed(t, s)
}

// The path of a socket must be short, on every system.
func TestStoreInALongPathGivesABackup(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), strings.Repeat("long", 30), "store")
	s := serving(t, dir)
	attached(t, s, "one")
	if got := contents(t, restored(t, asked(t, dir))); len(got) != 1 {
		t.Errorf("got %q", got)
	}
	closed(t, s)
}

// A process that asks for a backup and is then silent, or disconnects, delays neither the next
// request nor Close.
func TestSilentBackupRequestDelaysNothing(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "s")
	s := serving(t, dir)
	attached(t, s, "one")
	silent, err := net.Dial("unix", filepath.Join(dir, "backup.sock"))
	if err != nil {
		t.Fatal(err)
	}
	gone, err := net.Dial("unix", filepath.Join(dir, "backup.sock"))
	if err != nil {
		t.Fatal(err)
	}
	if err := gone.Close(); err != nil {
		t.Fatal(err)
	}
	restored(t, asked(t, dir))
	closed(t, s)
	if _, err := silent.Read(make([]byte, 1)); err == nil {
		t.Error("the connection is open after Close")
	}
}

// A process that was killed during a backup leaves files. They must not disturb the next backup.
func TestBackupWorksAfterAKilledStart(t *testing.T) {
	t.Parallel()
	dir := made(t, sample())
	// A start ends after it has flushed the old log, and before it has created the new one.
	db, err := pebble.Open(dir, &pebble.Options{Logger: integrity.Silent{}})
	if err != nil {
		t.Fatal(err)
	}
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
	logs, err := filepath.Glob(filepath.Join(dir, "*.log"))
	if err != nil {
		t.Fatal(err)
	}
	for _, log := range logs {
		if err := os.Remove(log); err != nil {
			t.Fatal(err)
		}
	}
	s := serving(t, dir)
	if got := contents(t, restored(t, asked(t, dir))); len(got) != 12 {
		t.Errorf("got %q", got)
	}
	closed(t, s)
}

func TestBackupWorksAfterAKilledBackup(t *testing.T) {
	t.Parallel()
	dir := made(t, sample())
	if err := os.MkdirAll(filepath.Join(dir, "checkpoint", "rest"), 0o700); err != nil {
		t.Fatal(err)
	}
	servertest.Write(t, filepath.Join(dir, "backup.sock"), "")
	s := serving(t, dir)
	if got := contents(t, restored(t, asked(t, dir))); len(got) != 12 {
		t.Errorf("got %q", got)
	}
	closed(t, s)
}
