//go:build e2e

package monitoring

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/testkit/testenv"
)

// answer decodes an answer of the API.
func (n *node) answer(path string, into any) {
	n.t.Helper()
	text := n.get(path)
	if err := json.Unmarshal([]byte(text), into); err != nil {
		n.t.Fatalf("%s: %v\n%s", path, err, text)
	}
}

func TestTheAPIHasTheNumbersAndTheirHistory(t *testing.T) {
	t.Parallel()
	n := startBroker(t)
	var stats struct {
		Items []struct {
			Name   string
			Values []struct {
				Labels map[string]string
				Value  float64
			}
		}
	}
	n.answer("/api/v1/stats", &stats)
	page, compared := n.get("/metrics"), 0
	for _, m := range stats.Items {
		if m.Name != "unio_messages_received_total" {
			continue
		}
		for _, v := range m.Values {
			line := fmt.Sprintf("%s{qos=%q} %v\n", m.Name, v.Labels["qos"], v.Value)
			if !strings.Contains(page, line) {
				t.Errorf("/metrics has no line %s", line)
			}
			compared++
		}
	}
	if compared != 3 {
		t.Errorf("%d numbers in /api/v1/stats", compared)
	}

	testenv.Eventually(t, func() error {
		var chart struct {
			Step   float64
			Series map[string][]*float64
		}
		n.answer("/api/v1/history?series=offline_sessions&series=cpu&points=900", &chart)
		all := chart.Series["offline_sessions"]
		// the history of a cluster ends two seconds earlier
		if chart.Step != 1 || len(all) < 898 || len(all) > 900 || all[0] != nil {
			t.Fatalf("%d numbers of %v s, beginning with %v", len(all), chart.Step, all[0])
		}
		// the client that is away, the bridge, and the two mailboxes of the flow
		if last := all[len(all)-1]; last != nil && *last == 4 {
			return nil
		}
		return errors.New("the history does not show the client that is away")
	})
}
