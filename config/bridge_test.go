package config_test

import (
	"fmt"
	"math"
	"os"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/testkit/generated"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

// minimal returns a bridge with only the lines that it must have.
func minimal(t *testing.T) config.Bridge {
	t.Helper()
	return parse(t, "connection x\naddress h\ntopic a\n").Bridges[0]
}

// withoutHost replaces the name of this machine.
func withoutHost(t *testing.T, text string) string {
	t.Helper()
	host, err := os.Hostname()
	if err != nil {
		t.Fatal(err)
	}
	return strings.ReplaceAll(text, host+".", "HOST.")
}

func TestTheDefaultsOfABridge(t *testing.T) {
	host, err := os.Hostname()
	if err != nil {
		t.Fatal(err)
	}
	want := config.Bridge{
		Name: "x", Addresses: []config.BridgeAddress{{Host: "h", Port: 1883}},
		Topics:        []config.BridgeTopic{{Pattern: "a", Out: true, QoS: 1}},
		WebSocketPath: "/mqtt", Version: 5, NegotiatesVersion: true, TryPrivate: true,
		RemoteClientID: host + ".x", LocalClientID: "local." + host + ".x",
		IdleTimeout: time.Minute, Threshold: 10, KeepAlive: 60,
		Restart:       config.BridgeRestart{Base: 5 * time.Second, Cap: 30 * time.Second},
		Notifications: true, NotificationTopic: "$SYS/broker/connection/" + host + ".x/state",
		AttemptUnsubscribe: true, OutgoingRetain: true, MaxTopicAlias: 10,
		SessionExpiry: math.MaxUint32, MaxQueuedMessages: -1,
	}
	if got := minimal(t); !reflect.DeepEqual(got, want) {
		t.Errorf("got  %+v\nwant %+v", got, want)
	}
}

func TestBridgesGiveTheirGoldenConfiguration(t *testing.T) {
	for _, name := range []string{"all", "several", "mistakes"} {
		t.Run(name, func(t *testing.T) {
			path := "testdata/bridges/" + name
			cfg, err := config.Load(path + ".conf")
			var text strings.Builder
			if err != nil {
				fmt.Fprintln(&text, err)
			} else {
				for _, b := range cfg.Bridges {
					fmt.Fprintf(&text, "Bridge:%s\n",
						changed(reflect.ValueOf(b), reflect.ValueOf(minimal(t))))
				}
				for _, w := range cfg.Warnings {
					fmt.Fprintf(&text, "Warning: %s\n", w)
				}
			}
			generated.File(t, path+".golden", withoutHost(t, text.String()))
			if err != nil && strings.Contains(err.Error(), "secret") {
				t.Error("a message has a password or a key")
			}
		})
	}
}

func TestOnlyAnOmittedQoSIs1(t *testing.T) {
	for line, want := range map[string]byte{
		"a": 1, "a out": 1, "a in": 1, "a both # note": 1, "a out 0": 0, "a in 0": 0, "a both 2": 2,
	} {
		cfg := parse(t, "connection x\naddress h\ntopic "+line+"\n")
		if got := cfg.Bridges[0].Topics[0].QoS; got != want || len(cfg.Warnings) > 0 {
			t.Errorf("%s: QoS %d, with the warnings %v", line, got, cfg.Warnings)
		}
	}
}

func TestOnlyAnUndecidedBridgeHasTLSByItsPort(t *testing.T) {
	for lines, want := range map[string]bool{
		"h:8883": true, "h:1883 h:8883": true, "h": false, "h:8884": false,
		"h:8883\nbridge_certfile c\nbridge_keyfile k\nbridge_alpn mqtt": true,
		"h:8883\nbridge_tls_use_os_certs false":                         false,
		"h:8883\nbridge_cafile ca":                                      false,
		"h:8883\nbridge_identity i\nbridge_psk 00":                      false,
	} {
		cfg := parse(t, "connection x\ntopic a\naddress "+lines)
		got := cfg.Bridges[0].TLS
		if got.ByPort != want || got.UseOSCerts || len(cfg.Warnings) > 0 {
			t.Errorf("%s: %+v, with the warnings %v", lines, got, cfg.Warnings)
		}
	}
}

func TestAWrittenVersionOrAPresetIsNotNegotiated(t *testing.T) {
	for lines, want := range map[string]byte{
		"bridge_protocol_version mqttv311": 4, "bridge_protocol_version mqttv50": 5,
		"bridge_preset aws": 4, "bridge_preset azure": 4, "bridge_preset emqx": 4,
		"bridge_preset hivemq": 4, "bridge_protocol_version mqttv50\nbridge_preset aws": 5,
	} {
		b := parse(t, "connection x\naddress h\ntopic a\n"+lines).Bridges[0]
		if b.Version != want || b.NegotiatesVersion {
			t.Errorf("%s: version %d, negotiated: %v", lines, b.Version, b.NegotiatesVersion)
		}
	}
}

// Mosquitto takes any word for the QoS, so the words after it are LOCAL and REMOTE.
func TestAWordInThePlaceOfTheQoSIsNoPrefix(t *testing.T) {
	for line, want := range map[string]config.BridgeTopic{
		`# both "" ""`:   {Pattern: "#", In: true, Out: true, QoS: 1},
		`# out a/ site/`: {Pattern: "#", Out: true, QoS: 1, Local: "site/"},
	} {
		cfg := parse(t, "connection x\naddress h\ntopic "+line+"\n")
		if got := cfg.Bridges[0].Topics[0]; got != want || len(cfg.Warnings) != 1 {
			t.Errorf("%s: %+v, with the warnings %v", line, got, cfg.Warnings)
		}
	}
}

// The host name is in the default client id, so the machines of a cluster would have other ones.
func TestABridgeOfAClusterNeedsAClientID(t *testing.T) {
	t.Parallel()
	for more, ok := range map[string]bool{"": false, "remote_clientid site": true} {
		_, err := config.Parse("unio.conf", strings.NewReader("persistence true\ncluster_name c\n"+
			"connection x\naddress h\ntopic a\n"+more))
		if ok != (err == nil) || !ok && !strings.Contains(err.Error(), "expected remote_clientid") {
			t.Errorf("with %q: %v", more, err)
		}
	}
}

// TestTheExamplesOfTheManualAreValid reads the configurations in docs/bridges.md.
func TestTheExamplesOfTheManualAreValid(t *testing.T) {
	page := testenv.ReadFile(t, "../docs/bridges.md")
	blocks := strings.Split(string(page), "```conf\n")[1:]
	if len(blocks) < 3 {
		t.Errorf("only %d examples", len(blocks))
	}
	for _, block := range blocks {
		text, _, _ := strings.Cut(block, "```")
		if cfg := parse(t, text); len(cfg.Warnings) > 0 {
			t.Errorf("%s%v", text, cfg.Warnings)
		}
	}
}

func TestSettingsOfBridgesHaveTheirOriginsAndNoSecrets(t *testing.T) {
	cfg, err := config.Load("testdata/bridges/several.conf")
	if err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	if _, err := cfg.WriteTo(&out); err != nil {
		t.Fatal(err)
	}
	if strings.Contains(out.String(), "secret") {
		t.Error("a password is shown")
	}
	_, of, _ := strings.Cut(out.String(), "\nconnection ")
	generated.File(t, "testdata/bridges/several.settings", "connection "+of)
	for option, line := range map[string]int{
		"topic": 33, "try_private": 32, "keepalive_interval": 31, "bridge_outgoing_retain": 35,
	} {
		if at := cfg.BridgeOrigin(option, 4); at.Line != line {
			t.Errorf("%s is set in %s, want line %d", option, at, line)
		}
	}
}

func TestABridgeLeavesTheOriginsOfListenersAlone(t *testing.T) {
	cfg := parse(t, "connection x\naddress h\ntopic a\nmax_qos 1\n")
	if at := cfg.Origin("max_qos", 0); cfg.Listeners[0].MaxQoS != 1 || at.Line != 4 {
		t.Errorf("%+v, from %s", cfg.Listeners, at)
	}
}
