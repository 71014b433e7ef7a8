package broker_test

import (
	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/cluster/routing"
)

// The broker finds these methods by a type assertion. Without this line, a renamed method of the
// Node would silently turn off all of them.
var _ broker.FullCluster = (*routing.Node)(nil)
