package world

import (
	"time"

	"github.com/uniomq/unio/internal/cli/standalone"
	"github.com/uniomq/unio/internal/cluster"
	"github.com/uniomq/unio/internal/simulator/plan"
)

// dissolve makes a single broker of the last node of a cluster. It waits for the other nodes to be
// retired, and does nothing if some of them stay.
func (w *world) dissolve(n *node, length plan.Duration) error {
	err := poll(100*time.Millisecond, operatorPatience, func() error {
		if w.draining.Load() || len(w.members(n.site)) > 1 {
			return errSkipped
		}
		return nil
	})
	if err != nil {
		return err
	}
	return n.whileDown(n.stop, length, n.leaveCluster)
}

// leaveCluster does what "unio cluster dissolve" does, without --force.
func (n *node) leaveCluster() error {
	cfg, err := n.configure()
	if err != nil {
		return err
	}
	_, err = cluster.Dissolve(cfg, false, func(texts map[string][]byte) error {
		return standalone.StoreDocuments(cfg.StorePath(), texts)
	})
	// The command has changed the files behind the back of the Mount.
	n.world.must(n.disk.Detach(false))
	if err != nil {
		return err
	}
	n.isDissolved.Store(true)
	return nil
}
