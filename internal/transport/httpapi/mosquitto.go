package httpapi

import (
	"encoding/json"
	"net/http"

	"github.com/uniomq/unio/config"
)

// Version returns Mosquitto's endpoint for the broker's version. The answer is plain text without a
// line break.
func Version(version string) Endpoint {
	return public("GET /api/v1/version", func(w http.ResponseWriter) {
		answer(w, http.StatusOK, versionNumber(version))
	})
}

// Listeners returns Mosquitto's endpoint for the broker's listeners. list returns them.
func Listeners(list func() []config.Listener) Endpoint {
	return public("GET /api/v1/listeners", func(w http.ResponseWriter) {
		all := []listenerInfo{}
		for _, l := range list() {
			all = append(all, listenerInfo{
				Path: l.Path, Port: l.Port, Protocol: protocols[l.Protocol],
				TLS: l.TLS.On(), MTLS: l.TLS.RequireCertificate, AllowAnonymous: l.AllowAnonymous,
			})
		}
		writeJSON(w, http.StatusOK, map[string]any{"listeners": all})
	})
}

// listenerInfo is a listener in the JSON format of Mosquitto, with the fields in the same order. It
// has either Path or Port.
type listenerInfo struct {
	Path           string `json:"path,omitempty"`
	Port           uint16 `json:"port,omitempty"`
	Protocol       string `json:"protocol"`
	TLS            bool   `json:"tls"`
	MTLS           bool   `json:"mtls"`
	AllowAnonymous bool   `json:"allow_anonymous"`
}

// protocols are the names in Mosquitto's API. They differ from those in its configuration file.
var protocols = map[config.Protocol]string{
	config.MQTT: "mqtt", config.WebSockets: "websockets", config.HTTPAPI: "httpapi",
	config.AWSAPI: "aws_api",
}

// SysTree returns Mosquitto's endpoint for the broker's counters. read returns them by their
// topics.
func SysTree(read func() map[string]int64) Endpoint {
	return public("GET /api/v1/systree", func(w http.ResponseWriter) {
		writeJSON(w, http.StatusOK, read())
	})
}

// public returns an endpoint that web pages of other sites may read, as in Mosquitto. A browser
// does not send the user's password with their requests.
func public(pattern string, write func(http.ResponseWriter)) Endpoint {
	return Endpoint{
		Pattern: pattern, Public: true,
		Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Access-Control-Allow-Origin", "*")
			write(w)
		}),
	}
}

// writeJSON answers with v as JSON.
func writeJSON(w http.ResponseWriter, status int, v any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	out := json.NewEncoder(w)
	out.SetIndent("", "  ")
	out.SetEscapeHTML(false)
	_ = out.Encode(v) // fails if the client has disconnected
}
