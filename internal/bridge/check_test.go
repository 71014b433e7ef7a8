package bridge_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/bridge"
)

func TestCipherSuitesOfBridgesAreChecked(t *testing.T) {
	t.Parallel()
	const psk = "bridge_identity x\nbridge_psk 00\n"
	const suite = "ECDHE-PSK-AES128-GCM-SHA256"
	const certificates = "bridge_tls_use_os_certs true\n"
	for lines, want := range map[string]string{
		certificates + "bridge_ciphers HIGH":         "[] <nil>",
		certificates + "bridge_ciphers secure":       `5: bridge_ciphers: "secure" is no cipher`,
		certificates + "bridge_ciphers_tls1.3 fast":  `5: bridge_ciphers_tls1.3: "fast" is no`,
		certificates + "bridge_ciphers HIGH:AES-CCM": "5: bridge_ciphers: AES-CCM is not available",
		psk + "bridge_ciphers AES128-SHA":            "6: bridge_ciphers: expected suites for",
		psk + "bridge_ciphers " + suite:              "[] <nil>",
		psk + "bridge_ciphers X:" + suite:            "6: bridge_ciphers: not available for",
	} {
		text := "connection x\naddress h\ntopic a\n" + lines + "\n"
		cfg, err := config.Parse("x.conf", strings.NewReader(text))
		if err != nil {
			t.Fatal(err)
		}
		p, err := bridge.New(bridge.Options{}).Prepare(cfg)
		if got := fmt.Sprint(p.Warnings, " ", err); !strings.Contains(got, want) {
			t.Errorf("%s\ngot  %s\nwant %s", lines, got, want)
		}
	}
}

func TestLinesThatCannotBeToldApartGetAWarning(t *testing.T) {
	t.Parallel()
	for second, want := range map[string]int{"$queue/b in 1 b/": 1, "$queue/b/x/# in 1 b/": 0} {
		text := "connection x\naddress h\ntopic $queue/a in 1 a/\ntopic " + second + "\n"
		cfg, err := config.Parse("x.conf", strings.NewReader(text))
		if err != nil {
			t.Fatal(err)
		}
		p, err := bridge.New(bridge.Options{}).Prepare(cfg)
		if err != nil || len(p.Warnings) != want {
			t.Errorf("%s: got %v, %v", second, p.Warnings, err)
		}
	}
}
