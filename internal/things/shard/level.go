package shard

import (
	"github.com/uniomq/unio/internal/things/iot"
)

// SetClusterLevel sets the function that returns the cluster's level, or 0 without a cluster. Call
// it before Start.
func (s *Service) SetClusterLevel(level func() int) { s.clusterLevel = level }

// Supports reports whether all nodes have a level, which is a constant of clusterlevel. Without a
// cluster, it is always true.
func (s *Service) Supports(level int) bool {
	current := s.clusterLevel()
	return current == 0 || current >= level
}

// Require refuses a feature unless all nodes have a level, because a node of an earlier one would
// ignore or lose its data.
func (s *Service) Require(level int, feature string) error {
	if s.Supports(level) {
		return nil
	}
	return iot.InvalidRequest.Errorf("%s cannot be used while a node of the cluster has an earlier "+
		"release: upgrade all nodes first", feature)
}
