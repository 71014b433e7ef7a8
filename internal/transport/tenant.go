package transport

import (
	"strings"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
)

// TenantOf returns broker.ListenerOptions.TenantOf for tenant_from. It may be nil.
func TenantOf(s config.TenantSource) func(*broker.Client) *broker.Tenant {
	if s.Kind == "" || s.Kind == config.TenantByAttribute {
		return nil
	}
	return func(c *broker.Client) *broker.Tenant {
		name, proven := tenantName(s, c)
		if name == "" {
			return nil
		}
		return &broker.Tenant{Name: name, Proven: proven}
	}
}

// tenantName removes the name from a username that has it.
func tenantName(s config.TenantSource, c *broker.Client) (name string, proven bool) {
	t := c.Transport
	switch {
	case s.Kind == config.TenantByName:
		return s.Value, true
	case s.Kind == config.TenantByUser:
		if i := strings.LastIndex(c.Username, s.Value); i >= 0 && i+len(s.Value) < len(c.Username) {
			name, c.Username, c.HasUsername = c.Username[i+len(s.Value):], c.Username[:i], i > 0
		}
		return name, t != nil && t.Username != ""
	case t == nil, s.Kind == config.TenantByHost && t.Offer == nil:
		return "", false
	case s.Kind == config.TenantByHost:
		name, _, _ = strings.Cut(strings.ToLower(t.Offer.ServerName), ".")
		return name, false
	case s.Value == "CN":
		return t.CommonName, true
	}
	return subjectField(t.Subject, s.Value), true
}

// subjectField returns the first value of a field in a subject of RFC 2253, with its escapes.
func subjectField(subject, field string) string {
	begin := 0
	for i := 0; i <= len(subject); i++ {
		switch {
		case i == len(subject) || subject[i] == ',' || subject[i] == '+':
			if value, ok := strings.CutPrefix(subject[begin:i], field+"="); ok {
				return value
			}
			begin = i + 1
		case subject[i] == '\\':
			i++
		}
	}
	return ""
}
