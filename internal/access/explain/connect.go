package explain

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/access"
	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/transport"
)

// This file has what a broker checks besides the rules: the options of a listener, the users, and
// the limits for messages.

// rename gives the client the names that the listener takes from its certificate, from its
// pre-shared key, or from its user name.
func rename(c *broker.Client, l *config.Listener) {
	if t := c.Transport; t != nil {
		switch {
		case l.IdentityAsUsername && t.PSKIdentity != "":
			t.Username = t.PSKIdentity
		case l.IdentityAsUsername:
			t.Username = t.CommonName
		case l.SubjectAsUsername:
			t.Username = t.Subject
		}
		if t.Username != "" {
			c.Username, c.HasUsername, c.LoggedIn = t.Username, true, true
		}
	}
}

// name gives the client the username, tenant and client id that it has at its listener.
func (q *Question) name(c *broker.Client, l *config.Listener) error {
	rename(c, l)
	if of := transport.TenantOf(l.Tenants); of != nil {
		c.Tenant = of(c)
	} else if said := c.Attributes[l.Tenants.Value]; l.Tenants.Kind != "" && len(said) == 1 {
		c.Tenant = &broker.Tenant{Name: said[0]}
	}
	switch {
	case q.Tenant == "":
	case l.Tenants.Kind == "":
		return fmt.Errorf("expected a listener with tenant_from for a tenant, not %s", l.Name())
	case c.Tenant != nil && c.Tenant.Name != q.Tenant:
		return fmt.Errorf("expected the tenant %s, which the listener finds", c.Tenant.Name)
	default:
		c.Tenant = &broker.Tenant{Name: q.Tenant}
	}
	if l.UsernameAsClientID && c.HasUsername {
		c.ID = c.Username
	}
	return nil
}

// forbidden returns the error for something that an option does not allow.
func forbidden(option string, limit any, format string, args ...any) error {
	return &broker.OptionError{
		Option: option, Limit: fmt.Sprint(limit), Err: fmt.Errorf(format, args...),
	}
}

// mayConnect returns an error if the broker refuses the client before it asks the rules. It takes
// for granted that the client has the right password.
func mayConnect(
	cfg *config.Config, l *config.Listener, by *access.Access, c *broker.Client,
) error {
	if l.Protocol >= config.HTTPAPI {
		return nil // its clients do not connect, but send requests
	}
	if err := identity(cfg, l, c); err != nil {
		return err
	}
	switch why, banned := by.Banned(c); {
	case why != "":
		return errors.New(why)
	case banned:
		return forbidden("auth_ban_attempts", cfg.Ban.Attempts, "banned")
	}
	d, _ := by.Authenticator.Foresee(c)
	if d == nil || d.Allowed {
		return nil
	}
	return &auth.Refusal{Decision: d}
}

// identity checks what the options of the listener demand of the client's names and its transport.
func identity(cfg *config.Config, l *config.Listener, c *broker.Client) error {
	t := c.Transport
	if t == nil {
		t = &broker.Transport{}
	}
	shows := t.CommonName != "" || t.Subject != "" || len(t.Names) > 0 || t.Fingerprint != ""
	switch {
	case l.TLS.RequireCertificate && !shows:
		return forbidden("require_certificate", true, "it shows no certificate")
	case l.IdentityAsUsername && t.Username == "":
		return forbidden("use_identity_as_username", true, "no certificate has its user name")
	case l.SubjectAsUsername && t.Username == "":
		return forbidden("use_subject_as_username", true, "no certificate has its user name")
	case len(l.Versions) > 0 && !slices.Contains(l.Versions, byte(c.Version)):
		return forbidden("accept_protocol_versions", levels(l.Versions),
			"the listener refuses its version")
	case l.UsernameAsClientID && c.Username == "":
		return forbidden("use_username_as_clientid", true, "it has no user name")
	case c.ID == "" && !l.AllowZeroLengthClientID:
		return forbidden("allow_zero_length_clientid", false, "it has no client id")
	case c.ID != "" && !strings.HasPrefix(c.ID, cfg.ClientIDPrefix):
		return forbidden("clientid_prefixes", cfg.ClientIDPrefix, "its client id begins otherwise")
	}
	return nil
}

// exceeds returns an error if a message is not allowed, whatever the rules say.
func exceeds(cfg *config.Config, l *config.Listener, by *access.Access, a *broker.Access) error {
	if a.Action != broker.ActionPublish && a.Action != broker.ActionWill {
		return nil
	}
	_, inTenant := broker.SplitTenant(a.Topic)
	switch {
	case cfg.Presence && bytes.HasPrefix(inTenant, []byte("$events/client/")):
		return forbidden("presence", true, "only the broker publishes these events")
	case by.Reserved != nil && by.Reserved(a.Topic, a.Retain):
		return forbidden("things", true,
			"clients publish only requests here, and shadow requests without the retain flag")
	case cfg.MessageSizeLimit > 0 && a.Size > int(cfg.MessageSizeLimit):
		return forbidden("message_size_limit", cfg.MessageSizeLimit, "a payload of %d bytes",
			a.Size)
	case a.QoS > l.MaxQoS:
		return forbidden("max_qos", l.MaxQoS, "a message at QoS %d", a.QoS)
	case a.Retain && !cfg.RetainAvailable:
		return forbidden("retain_available", false, "a message with the retain flag")
	}
	return nil
}

// levels returns protocol levels as unio.conf has them.
func levels(all []byte) string {
	names := make([]string, len(all))
	for i, v := range all {
		names[i] = strconv.Itoa(int(v))
	}
	return strings.Join(names, ", ")
}
