package amount_test

import (
	"testing"

	"github.com/uniomq/unio/internal/lib/amount"
)

func TestAWrittenSizeGivesItsBytes(t *testing.T) {
	t.Parallel()
	for text, want := range map[amount.Size]int64{
		"1024": 1024, "1M": 1e6, "1.5G": 15e8, "2 GB": 2e9, "3gib": 3 << 30, "1T": 1e12,
		"": 0, "G": 0, "-1G": 0, "1,5G": 0, "1X": 0, "99999999999T": 0,
	} {
		if got, err := text.Bytes(); got != want || (err != nil) != (want == 0) {
			t.Errorf("%q: %d, %v; want %d", text, got, err, want)
		}
	}
}
