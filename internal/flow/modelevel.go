package flow

import "github.com/uniomq/unio/internal/lib/files"

// modeLevel is the level of a cluster in which all nodes know flows with state.
const modeLevel = 5

// checkModeLevel returns an error while a node of the cluster does not know flows with state.
func (s *Flows) checkModeLevel() error {
	if s.clustered && s.o.Cluster.Level() < modeLevel {
		return files.ErrOlder
	}
	return nil
}
