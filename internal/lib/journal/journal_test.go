package journal

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/lib/format"
)

type note struct {
	Key    string    `json:"key,omitempty"`
	Tenant string    `json:"tenant,omitempty"`
	Client string    `json:"client,omitempty"`
	Text   string    `json:"text"`
	Time   time.Time `json:"time"`
}

var noon = time.Date(2026, 12, 30, 12, 0, 0, 0, time.UTC)

func newOptions(t *testing.T) Options[note] {
	return Options[note]{
		Path: filepath.Join(t.TempDir(), "notes"), Name: "notes", Version: 1, MaxBytes: 8 << 10,
		MaxAge: 24 * time.Hour,
		Label: func(n *note) Label {
			return Label{
				Time: n.Time, Key: n.Key, Owners: [3]string{n.Tenant, n.Client},
				Subject: n.Client, Ongoing: n.Text == "open",
			}
		},
	}
}

func add(t *testing.T, j *Journal[note], now time.Time, notes ...note) {
	t.Helper()
	for i := range notes {
		notes[i].Time = now
	}
	if err := j.Append(notes, now); err != nil {
		t.Fatal(err)
	}
}

func texts(t *testing.T, o Options[note], now time.Time, wantErr error) (all []string) {
	t.Helper()
	_, notes, err := Open(o, now)
	if !errors.Is(err, wantErr) {
		t.Fatalf("got the error %v, want %v", err, wantErr)
	}
	for _, n := range notes {
		all = append(all, n.Text)
	}
	return all
}

func content(t *testing.T, path string) []byte {
	t.Helper()
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func write(t *testing.T, path string, data []byte) {
	t.Helper()
	if err := os.WriteFile(path, data, 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestALaterRecordReplacesOneWithItsKey(t *testing.T) {
	t.Parallel()
	o := newOptions(t)
	j, _, _ := Open(o, noon)
	add(t, j, noon)
	if _, err := os.Stat(o.Path); err == nil {
		t.Error("an empty batch has made the file")
	}
	add(t, j, noon, note{Key: "k", Text: "raised"}, note{Text: "two\nlines"})
	add(t, j, noon, note{Key: "k", Text: "resolved"})
	if got := texts(t, o, noon, nil); !slices.Equal(got, []string{"two\nlines", "resolved"}) {
		t.Errorf("got %q", got)
	}
}

func TestExpiredRecordsLeaveTheFile(t *testing.T) {
	t.Parallel()
	o := newOptions(t)
	j, _, _ := Open(o, noon)
	add(t, j, noon, note{Text: "stale"})
	if got := texts(t, o, noon.Add(25*time.Hour), nil); len(got) > 0 {
		t.Errorf("got %q", got)
	}
	add(t, j, noon.Add(31*time.Hour), note{Text: "fresh"})
	if data := content(t, o.Path); bytes.Contains(data, []byte("stale")) {
		t.Errorf("the file has %s", data)
	}
}

func TestAnOngoingRecordExpiresOnlyAfterItsEnd(t *testing.T) {
	t.Parallel()
	o := newOptions(t)
	j, _, _ := Open(o, noon)
	add(t, j, noon, note{Client: "door", Text: "open"})
	later := noon.Add(100 * time.Hour)
	add(t, j, later, note{Client: "lamp", Text: "lit"})
	if got := texts(t, o, later, nil); !slices.Equal(got, []string{"open", "lit"}) {
		t.Errorf("got %q", got)
	}
	add(t, j, later, note{Client: "door", Text: "closed"})
	if got := texts(t, o, later, nil); !slices.Equal(got, []string{"lit", "closed"}) {
		t.Errorf("got %q", got)
	}
}

func TestAFloodDisplacesOnlyItsOwnRecords(t *testing.T) {
	t.Parallel()
	o := newOptions(t)
	j, _, _ := Open(o, noon)
	add(t, j, noon, note{Tenant: "quiet", Client: "door", Text: "door"},
		note{Tenant: "mixed", Client: "lamp", Text: "lamp"})
	for round := range 10 {
		var batch []note
		for i := range 40 {
			name := fmt.Sprint(round, "-", i)
			batch = append(batch, note{Tenant: "greedy", Client: name, Text: "many"},
				note{Tenant: "mixed", Client: "flapping", Text: name})
		}
		add(t, j, noon, batch...)
		if size := len(content(t, o.Path)); int64(size) > o.MaxBytes {
			t.Fatalf("the file has %d bytes", size)
		}
	}
	got := texts(t, o, noon, nil)
	if got[0] != "door" || got[1] != "lamp" || got[len(got)-1] != "9-39" {
		t.Errorf("got %q", got)
	}
}

func TestAFileThatIsCutAnywhereKeepsItsWholeRecords(t *testing.T) {
	t.Parallel()
	o := newOptions(t)
	j, _, _ := Open(o, noon)
	add(t, j, noon, note{Text: "a"}, note{Text: "b"})
	whole := content(t, o.Path)
	for size := range whole {
		write(t, o.Path, whole[:size])
		j, kept, err := Open(o, noon)
		if atLineEnd := size > 0 && whole[size-1] == '\n'; atLineEnd != (err == nil) {
			t.Fatalf("with %d bytes: %v", size, err)
		}
		want := max(bytes.Count(whole[:size+1], []byte("\n"))-1, 0)
		if len(kept) != want {
			t.Fatalf("with %d bytes: got %v, want %d records", size, kept, want)
		}
		if size%16 == 0 { // each repair syncs the disk
			add(t, j, noon, note{Text: "c"})
			if got := texts(t, o, noon, nil); len(got) != want+1 {
				t.Fatalf("with %d bytes: got %q", size, got)
			}
		}
	}
}

func TestDamageCostsOnlyItsLine(t *testing.T) {
	t.Parallel()
	o := newOptions(t)
	j, _, _ := Open(o, noon)
	add(t, j, noon, note{Text: "first"}, note{Text: "second"}, note{Text: "third"})
	write(t, o.Path, bytes.Replace(content(t, o.Path), []byte("second"), []byte("sekond"), 1))
	if got := texts(t, o, noon, ErrDamaged); !slices.Equal(got, []string{"first", "third"}) {
		t.Errorf("got %q", got)
	}
}

func TestAFileFromAnEditorIsRead(t *testing.T) {
	t.Parallel()
	o := newOptions(t)
	j, _, _ := Open(o, noon)
	add(t, j, noon, note{Text: "a"})
	edited := bytes.ReplaceAll(content(t, o.Path), []byte("\n"), []byte(" \r\n\r\n"))
	write(t, o.Path, append([]byte("\ufeff"), edited...))
	if got := texts(t, o, noon, nil); len(got) != 1 {
		t.Errorf("got %q", got)
	}
}

func TestARemovedFileIsMadeAgain(t *testing.T) {
	t.Parallel()
	o := newOptions(t)
	j, _, _ := Open(o, noon)
	add(t, j, noon, note{Text: "a"})
	if err := os.Remove(o.Path); err != nil {
		t.Fatal(err)
	}
	add(t, j, noon, note{Text: "b"})
	if got := texts(t, o, noon, nil); !slices.Equal(got, []string{"b"}) {
		t.Errorf("got %q", got)
	}
}

func TestANewerFileIsLeftAsItIs(t *testing.T) {
	t.Parallel()
	o := newOptions(t)
	newer := []byte("unio notes 2\nanything\n")
	write(t, o.Path, newer)
	j, _, err := Open(o, noon)
	add(t, j, noon, note{Text: "a"})
	if data := content(t, o.Path); !errors.Is(err, format.ErrNewer) || !bytes.Equal(data, newer) {
		t.Errorf("got %v, and the file has %q", err, data)
	}
}

func TestAClockFarAheadMakesNothingExpire(t *testing.T) {
	t.Parallel()
	o := newOptions(t)
	far := noon.AddDate(2, 0, 0)
	for text, now := range []time.Time{noon, far} {
		j, _, err := Open(o, now)
		if err != nil {
			t.Fatal(err)
		}
		add(t, j, now, note{Text: fmt.Sprint(text)})
	}
	if got := texts(t, o, far, nil); len(got) != 2 {
		t.Errorf("the journal has %q", got)
	}
	if got := texts(t, o, far.Add(2*o.MaxAge), nil); len(got) != 0 {
		t.Errorf("after a further MaxAge, the journal has %q", got)
	}
}
