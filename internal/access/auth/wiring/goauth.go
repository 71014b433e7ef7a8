package wiring

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/access/auth/http"
	"github.com/uniomq/unio/internal/access/auth/ldap"
	"github.com/uniomq/unio/internal/access/auth/sql"
	"github.com/uniomq/unio/internal/access/auth/usertoken"
)

// This file has the backends and options that take the place of mosquitto-go-auth.

func (x *listener) verifier() usertoken.Verifier {
	a := &x.auth.UserToken
	return usertoken.Verifier{
		Secret: string(x.secret("auth_user_token_secret_file", a.SecretFile)),
		Claim:  a.Claim, CheckExpiry: a.CheckExpiry,
	}
}

func (x *listener) userToken() {
	const option = "auth_user_token_sql_url"
	a := &x.auth.UserToken.SQL
	if !x.given(usertoken.Name, option, a.URL != "") {
		return
	}
	before := len(x.mistakes)
	verifier := x.verifier()
	o := sql.Options{
		URL: a.URL, Password: string(x.secret("auth_user_token_sql_password_file", a.PasswordFile)),
		Query: a.Query, ACLQuery: a.ACLQuery, SuperuserQuery: a.SuperuserQuery,
	}
	if verifier.Secret == "" || a.Query+a.ACLQuery == "" {
		x.wrong(option, errors.New("expected a secret in auth_user_token_secret_file, and an "+
			"auth_user_token_sql_query"))
	}
	if len(x.mistakes) > before {
		return
	}
	x.remote(option, fmt.Sprintf("%#v %#v", verifier, o), func() (auth.Backend, error) {
		db, err := sql.NewGoAuth(o)
		return made(&usertoken.Backend{Verifier: verifier, Database: db}, err)
	})
}

func (x *listener) httpCompat() http.Compat {
	a := &x.auth.HTTP
	if !x.auth.IsGoAuth() {
		return http.Compat{}
	}
	compat := http.Compat{On: true, Method: strings.ToUpper(a.Method), Bearer: a.Bearer}
	if a.Bearer {
		compat.Tokens = x.verifier()
		if x.auth.UserToken.SecretFile != "" && compat.Tokens.Secret == "" {
			x.wrong("auth_user_token_secret_file", errors.New("expected a secret in the file"))
		}
	}
	return compat
}

func (x *listener) ldapACL() ldap.ACLOptions {
	a := &x.auth.LDAP
	return ldap.ACLOptions{
		SuperuserFilter: a.SuperuserFilter, Base: a.ACLBase, Filter: a.ACLFilter,
		TopicAttribute: a.ACLTopicAttribute, AccessAttribute: a.ACLAccessAttribute,
	}
}

// checkGoAuth refuses those of these options that would have no effect.
func (x *listener) checkGoAuth(links []string) {
	a := x.auth
	if a == nil {
		return
	}
	has := func(link string) bool { return slices.Contains(links, link) }
	const compat, noCompat = "auth_compat go-auth, too", "no auth_compat with it"
	token := &a.UserToken
	for _, o := range []struct {
		name       string
		given, met bool
		expected   string
	}{
		{"auth_http_bearer", a.HTTP.Bearer, a.IsGoAuth(), compat},
		{"auth_http_method", a.HTTP.Method == "put", a.IsGoAuth(), compat},
		{"auth_http_field", a.HTTP.Fields != nil, !a.IsGoAuth(), noCompat},
		{"auth_http_acl_field", a.HTTP.ACLFields != nil, !a.IsGoAuth(), noCompat},
		{"auth_ldap_acl_filter", a.LDAP.ACLFilter != "", has(ldap.Name), "ldap in auth_chain"},
		{
			"auth_ldap_superuser_filter", a.LDAP.SuperuserFilter != "", has(ldap.Name),
			"ldap in auth_chain",
		},
		{
			"auth_ldap_acl_topic_attribute", a.LDAP.ACLTopicAttribute != "", a.LDAP.ACLFilter != "",
			"auth_ldap_acl_filter, too",
		},
		{
			"auth_redis_check", a.Redis.Checks != nil, a.Redis.Layout == "go-auth",
			"the layout go-auth",
		},
		{
			"auth_user_token_secret_file", token.SecretFile != "",
			has(usertoken.Name) || a.HTTP.Bearer, "auth_user_token_sql_url or auth_http_bearer, too",
		},
		{
			"auth_user_token_sql_acl_query", token.SQL.ACLQuery != "", has(usertoken.Name),
			"auth_user_token_sql_url, and user_token in auth_chain if there is one",
		},
		{
			"auth_user_token_sql_superuser_query", token.SQL.SuperuserQuery != "",
			token.SQL.ACLQuery != "", "auth_user_token_sql_acl_query, too",
		},
	} {
		if o.given && !o.met {
			x.wrong(o.name, errors.New("expected "+o.expected))
		}
	}
	if a.HTTP.Insecure {
		x.warn("auth_http_insecure", "whoever can intercept the connection to the HTTP service can "+
			"read passwords and let anybody in: use auth_http_cafile instead")
	}
}
