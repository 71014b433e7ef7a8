package limit

import (
	"fmt"
	"strings"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/lib/cores"
	"github.com/uniomq/unio/internal/lib/files"
)

// tenantDefaults returns the limit lines that apply to a tenant unless the broker's operators have
// written others. They keep one tenant from using up what all tenants share.
func tenantDefaults(cfg *config.Config) string {
	lines := []string{
		"limit shared_subscriptions=100 name_size=8k",
		fmt.Sprintf("limit per=tenant cpus=%d", max(cores.Count()/2, 1)),
	}
	if cfg.MemoryLimit > 0 {
		share := memoryShare(cfg.MemoryLimit) / 1e6
		lines = append(lines, fmt.Sprintf("limit per=tenant memory=%dM buffered=%dM", share, share))
	}
	if cfg.Persistence {
		if share := files.VolumeSize(cfg.StorePath()) / 4 / 1e6; share > 0 {
			lines = append(lines, fmt.Sprintf("limit per=tenant stored=%dM", share))
		}
	}
	return strings.Join(lines, "\n")
}

// memoryShare returns an eighth of memory_limit. A small broker gives up to a quarter, so that a
// packet of the largest size and the subscriptions of a dashboard fit.
func memoryShare(memoryLimit int64) int64 {
	const enough = 8e6
	return max(memoryLimit/8, min(enough, memoryLimit/4), 1e6)
}
