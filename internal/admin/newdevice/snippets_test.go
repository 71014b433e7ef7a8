package newdevice

import (
	"crypto/ecdsa"
	"crypto/rsa"
	"crypto/x509"
	"math/big"
	"slices"
	"strings"
	"testing"
)

func TestTheSnippetForMosquittoPubIsOneCommandThatCmdUnderstands(t *testing.T) {
	t.Parallel()
	const ca = "-----BEGIN CERTIFICATE-----\nMIIB+/0=\n-----END CERTIFICATE-----\n"
	d := &AddedDevice{Name: "porch", Password: "SECRET"}
	for _, at := range []DeviceEndpoint{{}, {TLS: true}, {TLS: true, CA: ca}} {
		text := render("mosquitto_pub", d, &at)
		if strings.Count(text, "mosquitto_pub") != 1 {
			t.Errorf("expected one command:\n%s", text)
		}
		for _, onlyInSh := range []string{"'", "\\\n", "<<"} {
			if strings.Contains(text, onlyInSh) {
				t.Errorf("cmd does not know %q:\n%s", onlyInSh, text)
			}
		}
	}
}

func TestTasmotaGetsTLSOnlyWithAKeyThatItCanUse(t *testing.T) {
	t.Parallel()
	d, plain := &AddedDevice{Name: "plug", Password: "SECRET"}, &DeviceEndpoint{Port: 1883}
	for want, key := range map[string]any{
		"MqttPort 1883;": new(ecdsa.PublicKey),
		// This is the SHA-1 of "ssh-rsa", 01 00 01 and C3 05, each after its length in four bytes.
		"SetOption132 1; MqttFingerprint1 99 22 B5 CF 5F 6B A4 2C 64 89 AC 5D 36 43 BB F9 64 20 14 63\n": &rsa.PublicKey{
			N: big.NewInt(0xC305), E: 65537,
		},
	} {
		at := &DeviceEndpoint{Port: 8883, TLS: true, leaf: &x509.Certificate{PublicKey: key}}
		all := snippetsFor(d, at, plain)
		if got := all[slices.Index(Kinds(), "tasmota")].Text; !strings.Contains(got, want) {
			t.Errorf("no %q in %s", want, got)
		}
	}
}

func TestTheSketchSaysIfMbedTLSWillRefuseTheAddress(t *testing.T) {
	t.Parallel()
	at := &DeviceEndpoint{Host: "192.168.1.20", TLS: true, leaf: new(x509.Certificate)}
	if help := helpForESP32("arduino", at); !strings.Contains(help, "unio cert server") {
		t.Errorf("without the DNS name: %s", help)
	}
	at.leaf.DNSNames = []string{at.Host}
	if help := helpForESP32("arduino", at); strings.Contains(help, "mbedTLS") {
		t.Errorf("with the DNS name: %s", help)
	}
}
