package shard

import (
	"github.com/uniomq/unio/internal/lib/clusterlevel"
	"github.com/uniomq/unio/internal/things/iot"
)

// SetClusterLevel sets the function that returns the cluster's level, or 0 without a cluster. Call
// it before Start.
func (s *Service) SetClusterLevel(level func() int) { s.clusterLevel = level }

// AtLevel5 reports whether all nodes know the records and operations that release 0.3.0 lacks.
// Without a cluster, it is always true.
func (s *Service) AtLevel5() bool {
	level := s.clusterLevel()
	return level == 0 || level >= clusterlevel.ThingsOf040
}

// AtLevel6 is AtLevel5 for what release 0.4.0 lacks.
func (s *Service) AtLevel6() bool {
	level := s.clusterLevel()
	return level == 0 || level >= clusterlevel.ThingsOf050
}

// RequireLevel5 refuses a feature while a node of the cluster would ignore or lose its data.
func (s *Service) RequireLevel5(feature string) error {
	if s.AtLevel5() {
		return nil
	}
	return iot.InvalidRequest.Errorf("%s cannot be used while a node of the cluster has an earlier "+
		"release: upgrade all nodes first", feature)
}
