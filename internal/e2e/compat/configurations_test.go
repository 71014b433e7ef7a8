//go:build e2e

package compat

import (
	"path/filepath"
	"testing"
)

// The table of options does not show which values and combinations a version refuses.
func TestConfigurationsOfTheFirstReleaseStart(t *testing.T) {
	skipIfNewestOnly(t)
	t.Parallel()
	keys := filepath.Join(t.TempDir(), "keys")
	write(t, keys, "device:00112233445566778899aabbccddeeff\n")
	for name, lines := range map[string][]string{
		"every proxy is trusted": {"protocol websockets", "websockets_forwarded_for true"},
		"no PROXY protocol":      {"enable_proxy_protocol 0"},
		"PSK with TLS 1.3":       {"psk_hint hint", "psk_file " + keys, "tls_version tlsv1.3"},
		"subject from PROXY": {
			"enable_proxy_protocol 2", "require_certificate true", "use_subject_as_username true",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := newNode(t)
			n.volatile = true
			n.add("", listener("listener", freeAddr(t)))
			n.add("", lines...)
			for _, v := range []*version{release(t, first), current()} {
				n.start(t, v)
				leave(connect(t, n.addr, visitor()))
				n.stop(t)
			}
		})
	}
}
