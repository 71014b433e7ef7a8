package tenant

import (
	"slices"

	"github.com/uniomq/unio/config"
)

// TenantLogin says how a client names its tenant at one port. It leaves out the address of the
// listener, which the operators of a tenant do not learn.
type TenantLogin struct { //nolint:revive // its name in the description of the API
	Port     uint16 `json:"port,omitempty" doc:"absent for a Unix socket"`
	Protocol string `json:"protocol" enum:"mqtt,websockets"`
	TLS      bool   `json:"tls"`
	From     string `json:"from" enum:"name,user,host,certificate,attribute" doc:"the kind of tenant_from"`
	Value    string `json:"value,omitempty" doc:"the separator in the user name, the field of the certificate, or the attribute"`
}

// loginsOf returns the ways in which the clients of a tenant can log in, each once.
func loginsOf(cfg *config.Config, name string, isRoom bool) (all []TenantLogin) {
	for i := range cfg.Listeners {
		l := &cfg.Listeners[i]
		source := l.Tenants
		forAnother := source.Kind == config.TenantByName && source.Value != name
		if source.Kind == "" || forAnother || l.Protocol > config.WebSockets ||
			isRoom && !source.Create {
			continue
		}
		login := TenantLogin{
			Port: l.Port, Protocol: "mqtt", TLS: l.TLS.On(), From: source.Kind, Value: source.Value,
		}
		if l.Protocol == config.WebSockets {
			login.Protocol = "websockets"
		}
		if !slices.Contains(all, login) {
			all = append(all, login)
		}
	}
	return all
}
