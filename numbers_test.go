package unio

import (
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/uniomq/unio/internal/testkit/servertest"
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
