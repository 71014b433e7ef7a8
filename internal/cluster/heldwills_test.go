package cluster

import (
	"errors"
	"log/slog"
	"os"
	"testing"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

func TestDamagedHeldWillsAreRemovedButNewerOnesRefused(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]error{"{": nil, `{"version":2}`: format.ErrNewer} {
		f := heldWillsFile{
			cfg: &config.Config{PersistenceLocation: t.TempDir()},
			log: slog.New(slog.DiscardHandler),
		}
		if err := os.MkdirAll(f.cfg.ClusterFolder(), 0o700); err != nil {
			t.Fatal(err)
		}
		testenv.WriteFile(t, heldWillsPath(f.cfg), []byte(text))
		_, err := f.read()
		_, missing := os.Stat(heldWillsPath(f.cfg))
		if !errors.Is(err, want) || (missing != nil) != (want == nil) {
			t.Errorf("%s: read returns %v, and Stat %v", text, err, missing)
		}
	}
}
