package history

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/internal/testkit/golden"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

// saved returns a file that had a text, after a history has opened it, got a row, and saved itself.
func saved(t *testing.T, text []byte, row []float32) (after []byte, opening error) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "history")
	if text != nil {
		testenv.WriteFile(t, path, text)
	}
	h := New([]string{"a", "b"}, []Level{{Step: time.Minute, Rows: 4, Stored: true}})
	opening = h.Open(path, time.Now())
	if at := time.Unix(1767323040, 0); row != nil {
		h.Add(0, at, at, row)
	}
	err := h.Save()
	after, errRead := os.ReadFile(path)
	if err = errors.Join(err, errRead); err != nil {
		t.Fatal(err)
	}
	return after, opening
}

func TestTheFileKeepsItsFormat(t *testing.T) {
	now, _ := saved(t, nil, []float32{1.5, -2})
	was := golden.Read(t, fmt.Sprintf("history-%d.bin", version), now)
	if !bytes.Equal(now, was) {
		t.Errorf("it is written as %q, want %q", now, was)
	}
	// the damaged end makes Save write all that was read
	if again, err := saved(t, append(was, 0), nil); err != nil || !bytes.Equal(again, was) {
		t.Errorf("it is read as %q: %v", again, err)
	}
}

func TestTheFileOfALaterVersionIsKept(t *testing.T) {
	later := []byte("unio history 2 a b\n")
	if after, err := saved(t, later, []float32{1, 2}); !errors.Is(err, format.ErrNewer) ||
		!bytes.Equal(after, later) {
		t.Errorf("got %q, %v", after, err)
	}
}
