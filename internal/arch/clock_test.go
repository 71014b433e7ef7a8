package arch

import (
	"regexp"
	"slices"
	"testing"
)

// asNumber finds where the present time becomes a number, which loses its monotonic reading.
var asNumber = regexp.MustCompile(`(time\.Now\(\)|\bnow|\bt|\bstarted)\.UnixNano\(\)`)

// TestTimeoutsUseTheMonotonicClock looks at the packages that keep instants of connections as
// numbers. No test can set the clock of the machine.
func TestTimeoutsUseTheMonotonicClock(t *testing.T) {
	t.Parallel()
	dirs := []string{
		"broker", "broker/internal/netio", "internal/transport/websocket",
		"internal/transport/tlsconn",
	}
	for dir, p := range loadTree(t).packages {
		for _, f := range p.files {
			found := asNumber.Find(f.src)
			if found != nil && !f.test && slices.Contains(dirs, dir) {
				t.Errorf("%s: %s changes when the clock is set: use clock.Steady", f.path, found)
			}
		}
	}
}
