package wiring

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	nethttp "net/http"
	"net/textproto"
	"net/url"
	"os"
	"slices"
	"strings"

	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/access/auth/http"
	"github.com/uniomq/unio/internal/access/auth/jwt"
	"github.com/uniomq/unio/internal/access/auth/ldap"
	"github.com/uniomq/unio/internal/access/auth/redis"
	"github.com/uniomq/unio/internal/access/auth/sql"
	"github.com/uniomq/unio/internal/lib/files"
)

// file returns the content of the file that an option names. It returns nil if no file is named,
// and after a mistake.
func (x *listener) file(option, path string) []byte {
	if path == "" {
		return nil
	}
	text, err := files.Read(path, files.MaxSecret)
	switch {
	case err != nil:
		x.wrong(option, err)
	case len(text) == 0:
		x.wrong(option, fmt.Errorf("expected a file of 1 to %d bytes, and %s has 0",
			files.MaxSecret, path))
	default:
		return text
	}
	return nil
}

// secret returns the content of a file without the final line break.
func (x *listener) secret(option, path string) []byte {
	text := bytes.TrimSuffix(bytes.TrimSuffix(x.file(option, path), []byte("\n")), []byte("\r"))
	if info, err := os.Stat(path); path != "" && err == nil && files.ReadableByAll(info) {
		x.warn(option, "every user on this host can read "+path+": chmod o-r")
	}
	return text
}

// plaintext warns if passwords would be sent unencrypted to another host.
func (x *listener) plaintext(option, text string) {
	u, err := url.Parse(text)
	if err != nil {
		return
	}
	ip := net.ParseIP(u.Hostname())
	if u.Hostname() != "localhost" && u.Hostname() != "" && (ip == nil || !ip.IsLoopback()) {
		x.warn(option, "passwords go to "+u.Host+
			" unencrypted, without TLS: others on the network can read them")
	}
}

func (x *listener) jwt() {
	a := &x.auth.JWT
	option := ""
	for _, o := range []struct {
		name  string
		given bool
	}{{"auth_jwt_jwks_url", a.JWKSURL != ""}, {
		"auth_jwt_jwks_file", a.JWKSFile != "",
	}, {"auth_jwt_key_file", a.KeyFiles != nil}, {"auth_jwt_secret_file", a.SecretFile != ""}} {
		if o.given {
			option = o.name
			break
		}
	}
	if !x.given("jwt",
		"auth_jwt_jwks_url, auth_jwt_jwks_file, auth_jwt_key_file or auth_jwt_secret_file",
		option != "") {
		return
	}
	before := len(x.mistakes)
	o := jwt.Options{
		JWKSURL: a.JWKSURL, Refresh: a.Refresh, CA: x.file("auth_jwt_cafile", a.CAFile),
		JWKS:   x.file("auth_jwt_jwks_file", a.JWKSFile),
		Secret: x.secret("auth_jwt_secret_file", a.SecretFile), Algorithms: a.Algorithms,
		Issuer: a.Issuer, Audience: a.Audience, Leeway: a.Leeway,
		AllowNoExpiry: !a.RequireExpiry, UsernameClaim: a.UsernameClaim, ACLClaim: a.ACLClaim,
		Attributes: map[string]string{}, TrustUsername: a.TrustUsername,
		UsernameIsClientID: x.cfg.Listeners[x.index].UsernameAsClientID,
	}
	for _, path := range a.KeyFiles {
		o.Keys = append(o.Keys, x.file("auth_jwt_key_file", path))
	}
	for _, c := range a.Checks {
		o.Checks = append(o.Checks, jwt.Check{Claim: c[0], Value: c[1]})
	}
	for _, name := range x.cfg.TenantAttributes() {
		o.Attributes[name] = name
	}
	for _, c := range a.Attributes {
		o.Attributes[c[0]] = c[1]
	}
	if a.TrustUsername && !o.ChecksUsername() {
		x.warn("auth_jwt_trust_username", "any token lets its client in under any user name that "+
			"no backend before jwt knows: give auth_jwt_username_claim instead")
	}
	if len(x.mistakes) > before {
		return
	}
	parts := fmt.Sprintf("%#v", o)
	o.FetchFailed, o.KeysSkipped = x.maker.failed, x.maker.KeysSkipped
	b := x.use(option, parts, func() (auth.Backend, error) { return made(jwt.New(o)) })
	if b != nil {
		x.backend = b
	}
}

// made converts a backend to the interface auth.Backend. After an error it returns a nil interface,
// not an interface that holds a nil pointer.
func made[B auth.Backend](b B, err error) (auth.Backend, error) {
	if err != nil {
		return nil, err
	}
	return b, nil
}

func (x *listener) http() {
	a := &x.auth.HTTP
	if !x.given("http", "auth_http_url", a.URL+a.ACLURL != "") {
		return
	}
	before := len(x.mistakes)
	o := http.Options{
		URL: a.URL, CA: x.file("auth_http_cafile", a.CAFile), Get: a.Method == "get",
		Form: a.Format == "form", StatusOnly: a.Reply == "status", Fields: a.Fields,
		ACLURL: a.ACLURL, SuperuserURL: a.SuperuserURL, ACLFields: a.ACLFields,
		SkipAnonymous: a.SkipAnonymous,
	}
	o.Compat, o.Insecure = x.httpCompat(), a.Insecure
	o.Get = o.Get && !o.Compat.On // go-auth sends a body with GET, too.
	_, o.GoAuth, _ = strings.Cut(a.Reply, "go-auth-")
	if text := x.secret("auth_http_header_file", a.HeaderFile); text != nil {
		var err error
		if o.Header, err = headers(string(text)); err != nil {
			x.wrong("auth_http_header_file", err)
		}
	}
	if len(x.mistakes) > before {
		return
	}
	if strings.HasPrefix(a.URL, "http:") {
		x.plaintext("auth_http_url", a.URL)
	}
	option := "auth_http_url"
	if a.URL == "" {
		option = "auth_http_acl_url"
	}
	x.remote(option, fmt.Sprintf("%#v", o), func() (auth.Backend, error) {
		return made(http.New(o))
	})
}

// headers parses lines of the form NAME: VALUE.
func headers(text string) (nethttp.Header, error) {
	h := nethttp.Header{}
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			continue
		}
		name, value, found := strings.Cut(line, ":")
		if !found || name == "" || strings.ContainsAny(name, " \t") {
			return nil, errors.New("expected lines NAME: VALUE")
		}
		h.Add(textproto.CanonicalMIMEHeaderKey(name), strings.TrimSpace(value))
	}
	return h, nil
}

func (x *listener) ldap() {
	a := &x.auth.LDAP
	if !x.given("ldap", "auth_ldap_url", a.URLs != nil) {
		return
	}
	before := len(x.mistakes)
	o := ldap.Options{
		URLs: a.URLs, StartTLS: a.StartTLS, CA: x.file("auth_ldap_cafile", a.CAFile), DN: a.DN,
		Base: a.Base, Filter: a.Filter,
		BindDN:       a.BindDN,
		BindPassword: string(x.secret("auth_ldap_bind_password_file", a.BindPasswordFile)),
		GroupBase:    a.GroupBase, GroupFilter: a.GroupFilter, GroupAttribute: a.GroupAttribute,
	}
	if (a.BindDN == "") != (a.BindPasswordFile == "") {
		x.wrong("auth_ldap_url",
			errors.New("expected auth_ldap_bind_dn and auth_ldap_bind_password_file together"))
	}
	if len(x.mistakes) > before {
		return
	}
	for _, u := range a.URLs {
		if strings.HasPrefix(u, "ldap:") && !a.StartTLS {
			x.plaintext("auth_ldap_url", u)
		}
	}
	rights := x.ldapACL()
	x.remote("auth_ldap_url", fmt.Sprintf("%#v %#v", o, rights), func() (auth.Backend, error) {
		if rights.SuperuserFilter+rights.Filter != "" {
			return made(ldap.NewWithACL(o, rights))
		}
		return made(ldap.New(o))
	})
}

func (x *listener) sql() {
	a := &x.auth.SQL
	if !x.given("sql", "auth_sql_url", a.URL != "") {
		return
	}
	if a.Query == "" && (a.ACLQuery == "" || a.GroupQuery != "") {
		x.wrong("auth_sql_url", errors.New("expected an auth_sql_query, too"))
		return
	}
	before := len(x.mistakes)
	o := sql.Options{
		URL: a.URL, Password: string(x.secret("auth_sql_password_file", a.PasswordFile)),
		Query: a.Query, GroupQuery: a.GroupQuery, Connections: a.Connections,
		ACLQuery: a.ACLQuery, SuperuserQuery: a.SuperuserQuery, Hash: a.Hash,
	}
	x.warnOfPlainPasswords("auth_sql_hash", a.Hash)
	if len(x.mistakes) > before {
		return
	}
	parts := fmt.Sprintf("%#v %s", o, x.auth.Compat)
	o.Gate = x.maker.gate
	x.remote("auth_sql_url", parts, func() (auth.Backend, error) {
		if x.auth.IsGoAuth() {
			return made(sql.NewGoAuth(o))
		}
		return made(sql.New(o))
	})
}

func (x *listener) redis() {
	a := &x.auth.Redis
	if !x.given("redis", "auth_redis_url", a.URL != "") {
		return
	}
	before := len(x.mistakes)
	o := redis.Options{
		URL: a.URL, Password: string(x.secret("auth_redis_password_file", a.PasswordFile)),
		CA:  x.file("auth_redis_cafile", a.CAFile),
		Key: a.Key, Field: a.Field, Attributes: a.Attributes,
		ACLKey: a.ACLKey, GoAuth: a.Layout == "go-auth", Hash: a.Hash,
		Checks: a.Checks, Compat: x.auth.IsGoAuth(),
	}
	x.warnOfPlainPasswords("auth_redis_hash", a.Hash)
	if len(x.mistakes) > before {
		return
	}
	parts := fmt.Sprintf("%#v", o)
	o.Gate = x.maker.gate
	x.remote("auth_redis_url", parts, func() (auth.Backend, error) { return made(redis.New(o)) })
}

// checkACL refuses options about ACLs that would have no effect.
func (x *listener) checkACL(links []string) {
	a := x.auth
	if a == nil {
		return
	}
	needs := func(option string, given, met bool, what string) {
		if given && !met {
			x.wrong(option, errors.New("expected "+what))
		}
	}
	inChain := func(option string, given bool, link string) {
		needs(option, given, slices.Contains(links, link),
			"auth_"+link+"_url, and "+link+" in auth_chain if there is one")
	}
	inChain("auth_sql_acl_query", a.SQL.ACLQuery != "", sql.Name)
	inChain("auth_redis_acl_key", a.Redis.ACLKey != "", redis.Name)
	inChain("auth_redis_layout", a.Redis.Layout == "go-auth", redis.Name)
	needs("auth_http_acl_url", a.HTTP.ACLURL != "", slices.Contains(links, http.Name),
		"http in auth_chain")
	needs("auth_sql_superuser_query", a.SQL.SuperuserQuery != "", a.SQL.ACLQuery != "",
		"auth_sql_acl_query, too")
	needs("auth_sql_hash", a.SQL.Hash != "", a.SQL.Query != "", "auth_sql_query, too")
	inChain("auth_redis_hash", a.Redis.Hash != "", redis.Name)
	needs("auth_http_acl_field", a.HTTP.ACLFields != nil, a.HTTP.ACLURL != "",
		"auth_http_acl_url, too")
	needs("auth_http_superuser_url", a.HTTP.SuperuserURL != "", a.HTTP.ACLURL != "",
		"auth_http_acl_url, too")
}

func (x *listener) warnOfPlainPasswords(option, text string) {
	if scheme, err := auth.ParseScheme(text); err == nil && scheme.IsPlain() {
		x.warn(option, "whoever can read the database can read the passwords: replace them by "+
			"hashes from unio passwd")
	}
}

// checkPlainText refuses ${NAME} in options that have no placeholders, though their counterparts in
// EMQX do.
func (x *listener) checkPlainText() {
	a := x.auth
	if a == nil {
		return
	}
	const useFilter = "put it into the filter, or use auth_ldap_dn"
	for _, o := range []struct{ name, text, advice string }{
		{"auth_ldap_base", a.LDAP.Base, useFilter},
		{"auth_ldap_group_base", a.LDAP.GroupBase, useFilter},
		{"auth_jwt_issuer", a.JWT.Issuer, "use auth_jwt_check"},
		{"auth_jwt_audience", a.JWT.Audience, "use auth_jwt_check"},
	} {
		if strings.Contains(o.text, "${") {
			x.wrong(o.name, errors.New("expected no placeholder here: "+o.advice))
		}
	}
}
