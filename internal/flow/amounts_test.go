package flow_test

import (
	"testing"
	"time"

	"github.com/uniomq/unio/internal/flow"
	"github.com/uniomq/unio/internal/flow/flowfile"
)

func TestAnActionTakesTheSizesAndAgesOfStreams(t *testing.T) {
	t.Parallel()
	const text = "[flow.f]\nsql = 'SELECT * FROM \"a\"'\n[[flow.f.action]]\ntopic = 'b'\n" +
		"max_age = '7d'\nmax_queued_bytes = '500M'"
	f, err := flowfile.Parse("", []byte(text), flow.Kinds)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if a := f.Flows["f"].Actions[0]; a.MaxAge != 7*24*time.Hour || a.MaxBytes != 500_000_000 {
		t.Errorf("got %v and %d bytes", a.MaxAge, a.MaxBytes)
	}
}
