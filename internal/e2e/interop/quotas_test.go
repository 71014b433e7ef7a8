//go:build e2e

package interop

import (
	"fmt"
	"strings"
	"testing"

	"github.com/eclipse/paho.golang/packets"
	"github.com/eclipse/paho.golang/paho"

	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

// limited returns the configuration for anonymous clients with a limit.
func limited(t *testing.T, limit string) []string {
	t.Helper()
	return []string{
		"allow_anonymous true", fileOption(t, "rules_file", "default allow\nlimit "+limit),
	}
}

func TestMosquittoPubAboveItsRateLosesNothingAndKeepsTheOrder(t *testing.T) {
	t.Parallel()
	const count = 200
	s := startSite(t, limited(t, "messages=20/s")...)
	reader := s.mosquittoSub("-t", "lines")
	var lines strings.Builder
	for i := range count {
		fmt.Fprintln(&lines, i)
	}
	run(t, lines.String(), "mosquitto_pub", "-h", "127.0.0.1", "-p", s.port, "-l", "-q", "1",
		"-t", "lines")
	s.Await(" is limited: ")
	for i := range count {
		if got := reader.await("MSG lines "); got != fmt.Sprint(i) {
			t.Fatalf("message %d is %q", i, got)
		}
	}
}

func TestMQTTJSAboveItsRateSeesQuotaExceeded(t *testing.T) {
	t.Parallel()
	runScenario(t, "refused", func(string) []string {
		return limited(t, "messages=20/h over=refuse") // a slow client exceeds it, too
	})
}

func TestPahosConnectionBeyondTheLimitOfItsAddressIsRefused(t *testing.T) {
	t.Parallel()
	s := startSite(t, limited(t, "per=address connections=20")...)
	connect := func() (*paho.Client, mqtt.ReasonCode) {
		c := paho.NewClient(paho.ClientConfig{
			Conn: packets.NewThreadSafeConn(testenv.Dial(t, s.address)), PacketTimeout: patience,
		})
		ack, err := c.Connect(t.Context(), &paho.Connect{ClientID: unique("c"), CleanStart: true})
		if ack == nil {
			t.Fatal(err)
		}
		return c, mqtt.ReasonCode(ack.ReasonCode)
	}
	var last *paho.Client
	var code mqtt.ReasonCode
	for i := range 20 {
		if last, code = connect(); code != mqtt.Success {
			t.Fatalf("connection %d: %v", i+1, code)
		}
	}
	if _, code = connect(); code != mqtt.QuotaExceeded {
		t.Fatalf("connection 21: %v", code)
	}
	if err := last.Disconnect(new(paho.Disconnect)); err != nil {
		t.Fatal(err)
	}
	testenv.Until(t, "there is room again", func() bool {
		_, code := connect()
		return code == mqtt.Success
	})
}
