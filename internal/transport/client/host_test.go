package client

import (
	"crypto/tls"
	"testing"
)

func TestHTTPHostHasNoDefaultPort(t *testing.T) {
	t.Parallel()
	for want, d := range map[string]Dialer{
		"a":         {Address: "a:80"},
		"a:443":     {Address: "a:443"},
		"b":         {Address: "b:443", TLS: &tls.Config{}},
		"b:80":      {Address: "b:80", TLS: &tls.Config{}},
		"[::1]":     {Address: "[::1]:80"},
		"localhost": {Network: "unix", Address: "/run/unio.sock"},
	} {
		if got := d.httpHost(); got != want {
			t.Errorf("%s %s: %s, want %s", d.Network, d.Address, got, want)
		}
	}
}
