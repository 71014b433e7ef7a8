package brokerpart

import (
	"fmt"

	"github.com/uniomq/unio/config"
)

// checkMemory refuses a memory_limit that the broker would reach without any clients.
func (bp *Part) checkMemory(cfg *config.Config) error {
	least, what, databases := int64(8_000_000), "the broker needs", int64(1)
	switch {
	case cfg.Cluster.Name != "":
		least, what, databases = 32_000_000, "a cluster node needs", 2
	case cfg.Persistence:
		least, what = 16_000_000, "with persistence the broker needs"
	}
	if bp.store != nil {
		if need := 2 * databases * bp.memory.Database(); need > least {
			least, what = need, "until a restart gives the store a smaller cache, the broker needs"
		}
	}
	if cfg.MemoryLimit == 0 || cfg.MemoryLimit >= least {
		return nil
	}
	at := cfg.Origin("memory_limit", -1)
	return config.Errors{{
		File: at.File, Line: at.Line, Option: "memory_limit",
		Msg: fmt.Sprintf("%d bytes are not enough: %s at least %d. 0 means no limit",
			cfg.MemoryLimit, what, least),
	}}
}
