package integrity

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"testing"

	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/internal/testkit/golden"
)

func TestProgressKeepsItsFormat(t *testing.T) {
	want := []extent{{"MANIFEST-000001", 120, 0x0badcafe}, {"000002.log", 1 << 33, 7}}
	now := appendProgress(nil, want)
	text := golden.Read(t, "progress-1.txt", now)
	if got, err := parseProgress(text); err != nil || !slices.Equal(got, want) ||
		!bytes.Equal(now, text) {
		t.Errorf("it is read as %v, %v, and written as\n%s", got, err, now)
	}
	for at := range bytes.TrimSpace(text) {
		if _, err := parseProgress(text[:at]); !errors.Is(err, errUnreadable) {
			t.Errorf("cut at byte %d: %v", at, err)
		}
	}
	later := []byte("unio progress 2\nsomething else\n")
	later = fmt.Appendf(later, sumLine, crc32.Checksum(later, castagnoli))
	if _, err := parseProgress(later); !errors.Is(err, format.ErrNewer) {
		t.Errorf("a later version: %v", err)
	}
}

func TestProgressNeverGrows(t *testing.T) {
	many := slices.Repeat([]extent{{"MANIFEST-4294967295", 1 << 50, 0}}, 99)
	if got := len(appendProgress(nil, many)); got != progressSize {
		t.Errorf("it has %d bytes, want %d", got, progressSize)
	}
}
