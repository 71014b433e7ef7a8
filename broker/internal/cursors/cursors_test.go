package cursors

import (
	"bytes"
	"errors"
	"fmt"
	"testing"

	"github.com/uniomq/unio/internal/testkit/golden"
)

func TestCursorsOfFeedsKeepTheirFormat(t *testing.T) {
	t.Parallel()
	data := Append(Append(Begin(7), "$stream/a", []byte("one")), "$s/0/b", nil)
	now := fmt.Appendf(nil, "%s %x\n", Table, data)
	if was := golden.Read(t, "feed-cursors-1.txt", now); !bytes.Equal(was, now) {
		t.Errorf("got %s, want %s", now, was)
	}
	cursors, err := Decode(data, 7)
	if err != nil || len(cursors) != 2 || string(cursors.Of("$stream/a")) != "one" {
		t.Errorf("got %q, %v", cursors, err)
	}
	if cursors, err := Decode(data, 8); err != nil || len(cursors) != 0 {
		t.Errorf("another session has %q, %v", cursors, err)
	}
	if _, err := Decode(data[:len(data)-1], 7); !errors.Is(err, errDamaged) {
		t.Errorf("a value without its end: %v", err)
	}
	data[0]++
	if _, err := Decode(data, 7); !errors.Is(err, errNewer) {
		t.Errorf("a newer version: %v", err)
	}
}
