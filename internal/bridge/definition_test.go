package bridge

import (
	"testing"

	"github.com/uniomq/unio/internal/lib/clusterlevel"
)

// Release 0.6.0 has accepted each of these without a warning.
func TestAStoredBridgeRunsDespiteANewWarning(t *testing.T) {
	t.Parallel()
	for _, d := range []Definition{
		{Options: map[string]string{"address": "h"}, Topics: []string{"a out", "a out 1"}},
		{
			Options: map[string]string{"address": "h", "bridge_session_expiry_interval": "0"},
			Topics:  []string{"a"},
		},
	} {
		if b, err := d.compile("x", nil, false); err != nil || b.Topics[0].QoS != 1 {
			t.Errorf("%v gives %+v, %v", d, b, err)
		}
		if _, err := d.compile("x", nil, true); err == nil {
			t.Errorf("the draft %v is accepted", d)
		}
	}
}

func TestWhatAnEarlierNodeWouldMisreadWaitsForItsLevel(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		option, value string
		waits         bool
	}{
		{"remote_username", "site", true},
		{"bridge_tls_use_os_certs", "true", false},
		{"bridge_tls_use_os_certs", "false", false},
		{"bridge_ciphers", "DEFAULT:kRSA", true},
	} {
		options := map[string]string{"address": "h:8883", c.option: c.value}
		if c.option == "bridge_ciphers" {
			options["bridge_tls_use_os_certs"] = "true"
		}
		b, err := Definition{Options: options, Topics: []string{"a"}}.compile("x", nil, true)
		if err != nil {
			t.Fatal(err)
		}
		early, late := b.checkLevel(clusterlevel.Oldest), b.checkLevel(clusterlevel.BridgeTLS)
		if (early != nil) != c.waits || late != nil {
			t.Errorf("%v gives %v, and then %v", options, early, late)
		}
	}
}
