//go:build e2e

package clients_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

// onEachBroker runs a test with the program of Unio and with that of Debian's mosquitto.
func onEachBroker(t *testing.T, test func(t *testing.T, program string)) {
	t.Helper()
	t.Parallel()
	for name, program := range map[string]string{
		"mosquitto": needMosquitto(t), "unio": clitest.Binary,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, program)
		})
	}
}

// TestPreSharedKeysWorkWhereDebiansDo publishes with a pre-shared key, with mosquitto_pub and with
// unio pub. If one of the tools succeeds, the other must succeed, too.
func TestPreSharedKeysWorkWhereDebiansDo(t *testing.T) {
	onEachBroker(t, func(t *testing.T, program string) {
		ours, port := clitest.Links(t), fmt.Sprint(testenv.FreePort(t))
		keys := clitest.File(t, "device:00a1b2c3d4e5f607")
		testenv.Mosquitto(t, program, "allow_anonymous true", "psk_file "+keys,
			"listener "+port+" 127.0.0.1", "psk_hint factory")
		const identity = " --psk-identity device"
		for _, c := range []struct {
			args   string
			status int
		}{
			{"--psk 00a1b2c3d4e5f607" + identity, 0},
			{"--psk 00A1B2C3D4E5F607 --tls-version tlsv1.2 --insecure" + identity, 0},
			{"--psk 00a1b2c3d4e5f607 --ciphers PSK-AES128-GCM-SHA256" + identity, 0},
			{"--psk 00a1b2c3d4e5f607 --tls-alpn mqtt" + identity, 0},
			{"--psk 00a1b2c3d4e5f608" + identity, 8},
			{"--psk 00a1b2c3d4e5f607 --psk-identity stranger", 8},
			{"--psk 0x00a1" + identity, 1},
			{"--psk 00a1 --tls-version tlsv9" + identity, 1},
		} {
			args := append([]string{
				"-h", "127.0.0.1", "-p", port, "-t", "t", "-m", "m", "-q", "1",
			}, strings.Fields(c.args)...)
			theirs := outcomeOf(t, "", "mosquitto_pub", args...)
			got := outcomeOf(t, "", filepath.Join(ours, "mosquitto_pub"), args...)
			// the status of Debian's tool depends on when it notices the broker's refusal
			if got.status != c.status || (theirs.status == 0) != (c.status == 0) {
				t.Errorf("%q:\nours   %v\ntheirs %v\nwant status %d", args, got, theirs, c.status)
			}
		}
		status, _, errs := clitest.Unio("bench", "one-to-one", "--quiet", "--pairs", "1",
			"-n", "10", "--broker", "127.0.0.1:"+port,
			"--psk", "00a1b2c3d4e5f607", "--psk-identity", "device")
		if status != 0 {
			t.Errorf("unio bench: status %d, %q", status, errs)
		}
	})
}

func TestToolsSpeakWebSocketToMosquitto(t *testing.T) {
	t.Parallel()
	speakWebSocket(t, needMosquitto(t))
}
