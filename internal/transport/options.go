package transport

import (
	"slices"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/mqtt"
)

// listenerOptions returns the engine's options for one listener. Whether anonymous clients are
// accepted is not among them: the authenticator decides that.
func listenerOptions(cfg *config.Config, l config.Listener) broker.ListenerOptions {
	o := broker.ListenerOptions{
		Name:                l.Name(),
		RefuseEmptyClientID: !l.AllowZeroLengthClientID,
		MaxConnections:      max(l.MaxConnections, 0),
		MaxTopicAlias:       orNone(int(l.MaxTopicAlias)),
		MaxTopicAliasBroker: orNone(int(l.MaxTopicAliasBroker)),
		AutoIDPrefix:        l.AutoIDPrefix,
		UsernameAsClientID:  l.UsernameAsClientID,
		MountPoint:          l.MountPoint,
		DropDeniedWill:      l.Auth.IsGoAuth(),
		MaxQoS:              orNone(int(l.MaxQoS)),
		Reference:           l.ServerReference,
	}
	o.TenantOf, o.TenantFromLogin = TenantOf(l.Tenants), l.Tenants.Kind == config.TenantByAttribute
	if cfg.Things {
		o.TenantOf = withoutSDK(o.TenantOf)
	}
	o.Order = 1 + slices.IndexFunc(cfg.Listeners, func(other config.Listener) bool {
		return other.Name() == o.Name
	})
	for _, level := range l.Versions {
		o.Versions = append(o.Versions, mqtt.Version(level))
	}
	if cfg.ClientIDPrefix != "" {
		o.ClientIDPrefixes = []string{cfg.ClientIDPrefix}
	}
	return o
}

// orNone returns what the engine calls a number of the configuration: there 0 stands for a default.
func orNone(n int) int {
	if n == 0 {
		return broker.None
	}
	return n
}
