//go:build e2e

package clients_test

import (
	"fmt"
	"net"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

func TestToolsSpeakWebSocket(t *testing.T) {
	t.Parallel()
	speakWebSocket(t, clitest.Binary)
}

// speakWebSocket stores a message at a broker and reads it again, over WebSocket with and without
// TLS.
func speakWebSocket(t *testing.T, program string) {
	ca := clitest.NewAuthority(t, "ca")
	server := ca.Leaf("server", net.IPv4(127, 0, 0, 1))
	plain, secure := fmt.Sprint(testenv.FreePort(t)), fmt.Sprint(testenv.FreePort(t))
	conf := clitest.File(t, "user root", "allow_anonymous true",
		// mosquitto does not start with listeners for WebSocket alone
		fmt.Sprintf("listener %d 127.0.0.1", testenv.FreePort(t)),
		"listener "+plain+" 127.0.0.1", "protocol websockets",
		"listener "+secure+" 127.0.0.1", "protocol websockets",
		"certfile "+server+".crt", "keyfile "+server+".key")
	clitest.Launch(t, exec.Command(program, "-c", conf)).Await(" running$")
	cafile := filepath.Join(ca.Dir, "ca.crt")
	// It is larger than what some libraries accept by default. Debian's mosquitto needs a
	// second to send it over WebSocket.
	payload := strings.Repeat("0123456789", 4_000)
	for version, to := range map[string][]string{
		"31":  {"-h", "127.0.0.1", "-p", plain, "--ws", "--ws-path", "/", "-t", "a/31"},
		"311": {"-L", "ws://127.0.0.1:" + plain + "/a/311"},
		"5":   {"-L", "wss://127.0.0.1:" + secure + "/a/5", "--cafile", cafile},
	} {
		to = append(to, "-V", version, "-q", "1")
		clitest.ExpectRun(t, 0, "", "", append([]string{"pub", "-r", "-m", payload}, to...)...)
		clitest.ExpectRun(t, 0, payload+"\n", "",
			append([]string{"sub", "-C", "1"}, to...)...)
	}
	status, _, errs := clitest.Unio("pub", "-L", "wss://127.0.0.1:"+secure+"/a", "-m", "x")
	if status != 8 || !strings.Contains(errs, "unknown authority") {
		t.Errorf("without the authority: status %d, %q", status, errs)
	}
}

func TestToolsSayWhyAKeyOrAWebSocketIsRefused(t *testing.T) {
	t.Parallel()
	port := clitest.StartBroker(t)
	for args, want := range map[string]string{
		"--psk 0x01": "Problem setting TLS-PSK options: --psk: " +
			"expected a key of hexadecimal digits alone, without 0x.",
		"--psk=": "Problem setting TLS-PSK options: --psk: expected a key of 1 to 512 bytes.",
		"--psk 01 --ciphers ECDHE-ECDSA-AES256-GCM-SHA384": "Unable to set TLS ciphers. " +
			"Check cipher list \"ECDHE-ECDSA-AES256-GCM-SHA384\": " +
			"it has no suite for pre-shared keys, such as ECDHE-PSK-AES128-GCM-SHA256.",
		"--psk 01 --tls-version tlsv1.3": "Problem setting TLS options, " +
			"TLS with a pre-shared key has only version tlsv1.2 here.",
	} {
		clitest.ExpectRun(t, 1, "", "Error: "+want+"\n", append([]string{
			"sub", "-p", port, "-t", "a", "--psk-identity", "i",
		}, strings.Fields(args)...)...)
	}
	clitest.ExpectRun(t, 1, "", "Error: The server does not accept WebSocket here: "+
		"the server closed the connection without an answer. "+
		"Check the port, and the path (--ws-path).\n", "sub", "-p", port, "-t", "a", "--ws")
}
