package integration_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/uniomq/unio/internal/stream/logspec"
	"github.com/uniomq/unio/internal/stream/seed"
	"github.com/uniomq/unio/internal/testkit/nodetest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/internal/testkit/uniotest"
)

func TestASeededStreamIsCreatedOnceAndOperatorsCanChangeIt(t *testing.T) {
	t.Parallel()
	c := nodetest.OnSocket(t)
	c.DataDir = c.Dir
	path := filepath.Join(c.DataDir, seed.FileName)
	for _, wantKeep := range []int{10_000, 7} {
		testenv.WriteFile(t, path, string(testenv.ReadFile(t, "../testdata/new-streams-1.toml")))
		node := uniotest.Start(t, c.Parse(t), nil)
		var stream struct{ Definition logspec.StreamDefinition }
		err := node.Admin.Do(t.Context(), "GET", "/streams/history", nil, nil, &stream)
		if err != nil || stream.Definition.Keep != wantKeep {
			t.Fatalf("got %+v and %v, want keep %d", stream, err, wantKeep)
		}
		if _, err := os.Stat(path); err == nil {
			t.Error("the file is still there, so a deleted stream would come back")
		}
		stream.Definition.Keep = 7
		err = node.Admin.Do(t.Context(), "PUT", "/streams/history", nil, stream.Definition, nil)
		if err != nil {
			t.Fatal(err)
		}
		if err := node.Shutdown(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
}

func TestABrokenFileStaysAndTheBrokerStarts(t *testing.T) {
	t.Parallel()
	c := nodetest.OnSocket(t)
	c.DataDir = c.Dir
	path := testenv.WriteFile(t, filepath.Join(c.DataDir, seed.FileName), "[stream.history")
	uniotest.Start(t, c.Parse(t), nil)
	if _, err := os.Stat(path); err != nil {
		t.Error(err)
	}
}
