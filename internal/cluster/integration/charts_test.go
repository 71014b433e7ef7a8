//go:build e2e

package integration_test

import (
	"reflect"
	"testing"

	"github.com/uniomq/unio/internal/metrics"
	"github.com/uniomq/unio/internal/stream/pins"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

// One node is away while an operator pins a chart.
func TestAllNodesHaveThePinsAndTheStartsOfCharts(t *testing.T) {
	t.Parallel()
	a, b, c := three(t)
	c.stop()
	var pin pins.Pin
	chart := pins.NewPin{Filter: "home/+", Fields: []string{"temperature"}}
	testenv.Eventually(t, func() error { return a.try("POST", "/pins", chart, &pin) })
	c.start()
	restarted := c.name()
	for _, m := range []*machine{a, b, c} {
		testenv.Until(t, "each node has the pin", func() bool {
			var list struct{ Items []pins.Pin }
			err := m.try("GET", "/pins", nil, &list)
			return err == nil && reflect.DeepEqual(list.Items, []pins.Pin{pin})
		})
		testenv.Until(t, "each node knows of the restart", func() bool {
			var history struct{ Starts []metrics.Start }
			err := m.try("GET", "/history", nil, &history)
			n := len(history.Starts)
			return err == nil && n > 3 && history.Starts[n-1].Node == restarted
		})
	}
}
