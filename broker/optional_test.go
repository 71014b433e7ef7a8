package broker_test

import (
	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/cluster/routing"
)

// The broker finds these methods by type assertions. Without this line, a renamed method of the
// Node would silently turn off a feature, such as the order of messages.
var _ broker.FullCluster = (*routing.Node)(nil)
