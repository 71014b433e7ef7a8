package brokerpart

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/uniomq/unio/config"
)

func TestAMemoryLimitThatCannotWorkIsRefused(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		persistence bool
		cluster     string
		least       int64
	}{{false, "", 8_000_000}, {true, "", 16_000_000}, {true, "c", 32_000_000}} {
		cfg := config.Default()
		cfg.Persistence, cfg.Cluster.Name = c.persistence, c.cluster
		for limit, works := range map[int64]bool{0: true, c.least - 1: false, c.least: true} {
			cfg.MemoryLimit = limit
			if _, err := New(Options{}).Prepare(cfg); err == nil != works {
				t.Errorf("%+v with a limit of %d: %v", c, limit, err)
			}
		}
	}
}

func TestAReloadCannotShrinkTheCacheOfTheStore(t *testing.T) {
	t.Parallel()
	cfg := config.Default()
	cfg.Persistence, cfg.PersistenceLocation, cfg.MemoryLimit = true, t.TempDir(), 1<<30
	e := begin(t, cfg, slog.New(slog.DiscardHandler))
	lower := *cfg
	lower.MemoryLimit = 48_000_000
	if _, err := e.Prepare(&lower); err == nil ||
		!strings.Contains(err.Error(), "a restart") {
		t.Errorf("got %v", err)
	}
	lower.MemoryLimit = 200_000_000
	use(t, e, &lower)
}
