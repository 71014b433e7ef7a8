package config

import (
	"slices"
	"strings"
)

// The values of TenantSource.Kind.
const (
	TenantByName        = "name"
	TenantByUser        = "user"
	TenantByHost        = "host"
	TenantByCertificate = "certificate"
	TenantByAttribute   = "attribute"
)

// TenantSource says where the clients of a listener name their tenant.
type TenantSource struct {
	Kind string // empty: they have no tenant
	// Value is the name, the separator, the field of the certificate, or the name of the attribute.
	Value string
	// Create says that the first login creates a tenant.
	Create bool
}

// Chosen reports whether a client can name any tenant that it likes.
func (s TenantSource) Chosen() bool { return s.Kind == TenantByUser || s.Kind == TenantByHost }

// HasTenants reports whether a listener has tenant_from.
func (c *Config) HasTenants() bool {
	return slices.ContainsFunc(c.Listeners, func(l Listener) bool { return l.Tenants.Kind != "" })
}

// TenantAttributes returns the attributes by which a login names its tenant. There are none without
// tenants.
func (c *Config) TenantAttributes() (all []string) {
	if c.HasTenants() {
		all = []string{"tenant"}
	}
	for i := range c.Listeners {
		if s := c.Listeners[i].Tenants; s.Kind == TenantByAttribute &&
			!slices.Contains(all, s.Value) {
			all = append(all, s.Value)
		}
	}
	return all
}

func setTenantFrom(t *target, v value) error {
	kind, text, hasValue := strings.Cut(v.text, ":")
	switch {
	case kind == TenantByName &&
		(text == "" || len(text) > 63 || strings.Trim(text, tenantLetters) != ""):
		return expected("name:NAME with 1 to 63 of a-z, 0-9 and -")
	case kind == TenantByName,
		kind == TenantByUser && strings.Trim(text, tenantLetters) != "",
		kind == TenantByHost && !hasValue,
		kind == TenantByCertificate && (text == "OU" || text == "O" || text == "CN"),
		kind == TenantByAttribute && text != "":
		t.section.Tenants.Value = text
		return setOnce(&t.section.Tenants.Kind, kind)
	}
	return expected("name:NAME, user:SEPARATOR such as user:@, host, certificate:OU, " +
		"certificate:O, certificate:CN or attribute:NAME")
}

const tenantLetters = "abcdefghijklmnopqrstuvwxyz0123456789-"

// checkTenants checks the listener i of cfg.
func (p *parser) checkTenants(cfg *Config, i int) {
	l := &cfg.Listeners[i]
	if option, err := tenantMistake(cfg, l); err != nil {
		p.failAt(cfg.Origin(option, i), option, err)
	}
}

// tenantMistake returns an option of a listener that does not fit its tenants, and why.
func tenantMistake(cfg *Config, l *Listener) (option string, _ error) {
	s := l.Tenants
	switch {
	case s.Create && !s.Chosen():
		return "tenant_create", expected("tenant_from user:SEPARATOR or host for the same listener")
	case strings.HasPrefix(l.MountPoint, "$") && cfg.HasTenants():
		return "mount_point", expected("no $ at its beginning in a broker with tenants")
	case s.Kind == "":
		return "", nil
	case l.MountPoint != "":
		return "tenant_from", expected("no mount_point for the same listener")
	case l.Protocol == AWSAPI && s.Kind != TenantByName && s.Kind != TenantByHost:
		return "tenant_from", expected("name:NAME or host with protocol aws_api")
	case l.AWSEndpoint && s.Kind != TenantByName && s.Kind != TenantByHost:
		return "tenant_from", expected("name:NAME or host with aws_endpoint")
	case l.Protocol >= HTTPAPI && l.Protocol != AWSAPI:
		return "tenant_from", expected("a listener with protocol mqtt or websockets")
	case l.DynamicSecurity.ConfigFile != "":
		return "tenant_from", expected("a listener without dynamic security, whose users have no " +
			"tenant: see per_listener_settings")
	case s.Kind == TenantByHost && (!l.TLS.On() || l.TLS.PSKHint != ""):
		return "tenant_from", expected("certfile and keyfile as well: the server name is part of TLS")
	case s.Kind == TenantByCertificate && !l.TLS.RequireCertificate:
		return "tenant_from", expected("require_certificate true as well")
	}
	return "", nil
}
