//go:build e2e && unix

package listeners

import (
	"crypto/ecdsa"
	"encoding/hex"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

// buildDevice compiles the program of a TLS library in testdata/devices.
func buildDevice(t *testing.T, library string, linkFlags ...string) string {
	t.Helper()
	header := map[string]string{"bearssl": "bearssl.h"}[library]
	if header == "" {
		header = library + "/ssl.h"
	}
	testenv.File(t, "/usr/include/"+header, "lib"+library+"-dev")
	program := filepath.Join(t.TempDir(), library)
	args := append([]string{"-o", program, "testdata/devices/" + library + ".c"}, linkFlags...)
	if o := run(t, "", testenv.Program(t, "gcc", "gcc"), args...); o.status != 0 {
		t.Fatal(o.output)
	}
	return program
}

func TestDevicesWithSmallBuffersGetAllRetainedMessages(t *testing.T) {
	t.Parallel()
	for library, linkFlags := range map[string][]string{
		"bearssl": {"-lbearssl"}, "wolfssl": {"-lwolfssl"},
		"mbedtls": {"-lmbedtls", "-lmbedx509", "-lmbedcrypto"},
	} {
		t.Run(library, func(t *testing.T) {
			t.Parallel()
			device, p := buildDevice(t, library, linkFlags...), newPKI(t)
			port := testenv.FreePort(t)
			startBroker(t, p.listen(port)...)
			connect := mqtt.Connect{Version: mqtt.V311, ClientID: "device", CleanStart: true}
			publisher := servertest.NewClient(t, p.dialTLS(t, port), mqtt.V311)
			publisher.Connect(connect)
			const connackAndSuback = 4 + 5
			var want []byte
			for i := range 30 {
				m := mqtt.Publish{
					Topic: fmt.Appendf(nil, "rooms/r%02d/state", i), Retain: true,
					Payload: []byte(strings.Repeat("x", 40+i/29*5000)),
				}
				want = m.Append(want, mqtt.V311)
				publisher.Send(&m)
			}
			publisher.Ping()

			subscribe := mqtt.Subscribe{
				PacketID: 1, Subscriptions: []mqtt.Subscription{{Filter: "rooms/#"}},
			}
			request := subscribe.Append(connect.Append(nil, mqtt.V311), mqtt.V311)
			point, err := p.server.x509.PublicKey.(*ecdsa.PublicKey).Bytes()
			if err != nil {
				t.Fatal(err)
			}
			o := run(t, string(request), device, strconv.Itoa(port),
				strconv.Itoa(connackAndSuback+len(want)), hex.EncodeToString(point))
			if o.status != 0 || !strings.HasSuffix(o.output, string(want)) {
				t.Errorf("status %d after %d bytes: %.200q", o.status, len(o.output), o.output)
			}
		})
	}
}
