package format_test

import (
	"bytes"
	"regexp"
	"testing"

	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

func TestEachErasureHasAnotherValueOfOneFormat(t *testing.T) {
	first, second := format.NewErasure(), format.NewErasure()
	id := regexp.MustCompile(`[A-Z2-7]{26}`)
	want := id.ReplaceAll(bytes.TrimSpace(testenv.ReadFile(t, "testdata/erasure-1.json")), nil)
	if bytes.Equal(first, second) || !bytes.Equal(id.ReplaceAll(first, nil), want) {
		t.Errorf("got %s and %s", first, second)
	}
}
