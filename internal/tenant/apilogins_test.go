package tenant

import (
	"slices"
	"testing"

	"github.com/uniomq/unio/config"
)

func TestLoginsAreOnlyThoseThatTheTenantCanUse(t *testing.T) {
	t.Parallel()
	byUser := config.TenantSource{Kind: config.TenantByUser, Value: "@"}
	cfg := &config.Config{Listeners: []config.Listener{
		{Port: 1883},
		{Port: 1884, Address: "127.0.0.1", Tenants: byUser},
		{Port: 1884, Address: "::1", Tenants: byUser},
		{Port: 1885, Tenants: config.TenantSource{Kind: config.TenantByName, Value: "zebra"}},
		{Port: 8080, Protocol: config.WebSockets, Tenants: byUser},
	}}
	want := []TenantLogin{
		{Port: 1884, Protocol: "mqtt", From: "user", Value: "@"},
		{Port: 8080, Protocol: "websockets", From: "user", Value: "@"},
	}
	if got := loginsOf(cfg, "acme", false); !slices.Equal(got, want) {
		t.Errorf("got %+v", got)
	}
	if got := loginsOf(cfg, "acme", true); len(got) > 0 {
		t.Errorf("a room has %+v", got)
	}
}
