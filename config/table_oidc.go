package config

import (
	"slices"
	"strings"
)

// OIDC says how operators log in through an identity provider (OpenID Connect). No field holds a
// secret: SecretFile names the file that does.
type OIDC struct {
	Issuer, ClientID, SecretFile, CAFile string // Issuer empty: there is no provider
	RedirectURL, Label                   string
	Scopes, RoleClaims                   []string
	Roles                                []RoleValue
}

// RoleValue gives a role to those who have a value in one of the RoleClaims, such as a group.
type RoleValue struct{ Role, Value string }

// operatorRoles are the roles of operators.
var operatorRoles = []string{"viewer", "operator", "admin"}

// oidcOptions are the options of the broker about the identity provider of operators.
var oidcOptions = []Option{
	brokerText("admin_oidc_issuer", "The issuer URL of the OpenID Connect provider that "+
		"operators log in with, exactly as the provider writes it. See docs/admin.md.",
		func(c *Config) *string { return &c.Admin.OIDC.Issuer }),
	brokerText("admin_oidc_client_id", "The broker's client id at the OpenID Connect provider.",
		func(c *Config) *string { return &c.Admin.OIDC.ClientID }),
	brokerText("admin_oidc_client_secret_file", "A file with the broker's client secret for the "+
		"OpenID Connect provider. Without it the broker is a public client, protected by PKCE "+
		"alone.",
		func(c *Config) *string { return &c.Admin.OIDC.SecretFile }),
	brokerText("admin_oidc_cafile", "A PEM file with the CA certificates for the OpenID Connect "+
		"provider. Default: the system's.",
		func(c *Config) *string { return &c.Admin.OIDC.CAFile }),
	brokerText("admin_oidc_redirect_url", "The URL to which the provider sends the browser back "+
		"after a login. It ends in /api/v1/login/oidc/callback. By default it uses the host "+
		"name with which the browser reached the broker.",
		func(c *Config) *string { return &c.Admin.OIDC.RedirectURL }),
	oidcList("admin_oidc_scopes", "a list of scopes",
		"The scopes that the broker requests from the OpenID Connect provider. Default: openid "+
			"profile email.",
		func(o *OIDC) *[]string { return &o.Scopes }),
	oidcList("admin_oidc_role_claim", "a list of claims",
		"The claims in which admin_oidc_role looks for its values. A dot selects a member of an "+
			"object, as in realm_access.roles. Default: groups roles.",
		func(o *OIDC) *[]string { return &o.RoleClaims }),
	brokerText("admin_oidc_label", "The text on the console's button for logging in through the "+
		"provider. Default: Single sign-on.",
		func(c *Config) *string { return &c.Admin.OIDC.Label }),
	{
		Name: "admin_oidc_role", Kind: Fields, Repeated: true,
		Syntax: "ROLE VALUE, where ROLE is viewer, operator or admin",
		Doc: "Grants a role to users who have this value, such as a group, in one of the claims " +
			"of admin_oidc_role_claim. The value * matches everyone who can log in at the " +
			"provider. The highest matching role wins. A user who matches no line is refused.",
		set: setRole,
	},
}

// setRole handles admin_oidc_role.
func setRole(t *target, v value) error {
	role, text := cutWord(v.text)
	if !slices.Contains(operatorRoles, role) || text == "" {
		return expected("%s and a value after it, not %q", orList(operatorRoles), v.text)
	}
	t.cfg.Admin.OIDC.Roles = append(t.cfg.Admin.OIDC.Roles, RoleValue{role, text})
	return nil
}

// oidcList returns the row of an option whose value is a list of words.
func oidcList(name, syntax, doc string, field func(*OIDC) *[]string) Option {
	return Option{
		Name: name, Kind: Fields, Syntax: syntax, Doc: doc,
		set: func(t *target, v value) error {
			*field(&t.cfg.Admin.OIDC) = strings.Fields(v.text)
			return nil
		},
	}
}
