package operator

import (
	"strings"
	"testing"
)

func TestABrokerThatDidNotGetTheDefaultSocketIsToBeRestarted(t *testing.T) {
	t.Parallel()
	for _, hasConfig := range []bool{false, true} {
		advice := adviceWithoutSocket(hasConfig)
		asksForConfig := strings.Contains(advice, "-c FILE")
		if !strings.Contains(advice, "restart") || asksForConfig == hasConfig {
			t.Errorf("with a configuration: %v, the advice is %q", hasConfig, advice)
		}
	}
}
