package broker

import (
	"bytes"
	"errors"
	"fmt"
	"testing"

	"github.com/uniomq/unio/internal/testkit/golden"
)

func TestCursorsOfFeedsKeepTheirFormat(t *testing.T) {
	t.Parallel()
	data := appendCursor(appendCursor(beginCursors(7), "$stream/a", []byte("one")), "$s/0/b", nil)
	now := fmt.Appendf(nil, "%s %x\n", feedCursorTable, data)
	if was := golden.Read(t, "feed-cursors-1.txt", now); !bytes.Equal(was, now) {
		t.Errorf("got %s, want %s", now, was)
	}
	cursors, err := decodeCursors(data, 7)
	if err != nil || len(cursors) != 2 || string(cursors[digestOfFilter("$stream/a")]) != "one" {
		t.Errorf("got %q, %v", cursors, err)
	}
	if cursors, err := decodeCursors(data, 8); err != nil || len(cursors) != 0 {
		t.Errorf("another session has %q, %v", cursors, err)
	}
	if _, err := decodeCursors(data[:len(data)-1], 7); !errors.Is(err, errDamagedCursors) {
		t.Errorf("a value without its end: %v", err)
	}
	data[0]++
	if _, err := decodeCursors(data, 7); !errors.Is(err, errNewerCursors) {
		t.Errorf("a newer version: %v", err)
	}
}
