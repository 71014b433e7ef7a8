package newdevice

import (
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
