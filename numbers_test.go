package unio

import (
	"math"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/metrics/history"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

// TestMetricsHaveTheNumbersOfAllParts reads the page for Prometheus of a server that stores its
// messages, asks for passwords and certificates, and has a bridge to nowhere.
func TestMetricsHaveTheNumbersOfAllParts(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	passwords := filepath.Join(dir, "passwords")
	servertest.Write(t, passwords, "ann:"+servertest.SecretHash+"\n")
	cert, key, _ := pair(t, dir, "broker")
	cfg := servertest.Configure(t, "persistence true", "persistence_location "+dir,
		"password_file "+passwords, "connection far", "address 127.0.0.1:1", "topic # out",
		"listener 0 "+filepath.Join(dir, "tls"), "certfile "+cert, "keyfile "+key)
	s := start(t, cfg, nil)
	for password, want := range map[string]mqtt.ReasonCode{
		"secret": mqtt.Success, "wrong": mqtt.NotAuthorized,
	} {
		if _, code := servertest.Login(t, s, "ann", password); code != want {
			t.Errorf("%s: %v", password, code)
		}
	}
	w := httptest.NewRecorder()
	s.sys.Handler().ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/metrics", nil))
	for _, line := range []string{
		`unio_authentications_total{backend="password_file",outcome="accepted"} 1`,
		`unio_authentications_total{backend="password_file",outcome="refused"} 1`,
		`unio_certificate_not_after_seconds{listener=".*/tls"} [1-9].*`,
		`unio_store_size_bytes [1-9].*`,
		`unio_store_free_bytes [1-9].*`,
		`unio_bridge_up{bridge="far"} 0`,
		`unio_bridge_messages_dropped_total{bridge="far",cause="queue_full"} 0`,
	} {
		if !regexp.MustCompile("(?m)^" + line + "$").Match(w.Body.Bytes()) {
			t.Errorf("%s is missing in:\n%s", line, w.Body)
		}
	}
}

func TestTheHistoryHasTheWillsThatAShutdownDrops(t *testing.T) {
	t.Parallel()
	cfg := servertest.Configure(t, "persistence true", "persistence_location "+t.TempDir(),
		"allow_anonymous true", "max_queued_messages 1")
	s := start(t, cfg, nil)
	away := servertest.MustConnect(t, s.Addrs()[0],
		mqtt.Connect{Version: mqtt.V311, ClientID: "away"})
	away.Subscribe("status", 1)
	_ = away.Close()
	testenv.Until(t, "the subscriber has left",
		func() bool { return s.Broker().Stats().Connections == 0 })
	device := servertest.MustConnect(t, s.Addrs()[0], mqtt.Connect{
		Version: mqtt.V311, ClientID: "device", CleanStart: true,
		Will: &mqtt.Will{Topic: "status", QoS: 1},
	})
	device.Publish("status", "online", 1)
	testenv.Until(t, "the history has a row", func() bool {
		seconds, _ := recordedDrops(s)
		return seconds > 0
	})
	if err := s.Shutdown(t.Context()); err != nil {
		t.Fatal(err)
	}
	if _, drops := recordedDrops(start(t, cfg, nil)); math.Round(drops) != 1 {
		t.Errorf("the history has %v drops, want 1", drops)
	}
}

// recordedDrops returns how many seconds the history of the last day has, and their drops.
func recordedDrops(s *Server) (seconds, drops float64) {
	now := time.Now()
	chart := s.sys.History().Range([]string{history.Recorded, "messages_dropped"},
		now.Add(-24*time.Hour), now.Add(time.Hour), 100)
	for i, rate := range chart.Series["messages_dropped"] {
		if recorded := float64(chart.Series[history.Recorded][i]); recorded > 0 {
			seconds += recorded
			drops += float64(rate) * recorded
		}
	}
	return seconds, drops
}
