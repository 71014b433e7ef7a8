package config

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"
)

// Auth holds the options auth_..., which configure how the clients of a listener authenticate, in
// addition to password_file.
// A backend is used if its options are set. No field holds a secret: the fields name files that do.
type Auth struct {
	// Chain is auth_chain: the order in which backends are asked; nil: all backends that are
	// configured, in the order of AuthLinks.
	Chain []string
	// Compat is auth_compat: none, or go-auth.
	Compat string
	// DenySpecialChars gives no rights to clients with + or # in their user name or client id.
	DenySpecialChars bool
	// Timeout is the longest time for the answer of a backend that asks another server.
	Timeout time.Duration
	// CacheSize limits how many answers of each backend are remembered: so many positive and so
	// many negative ones. CacheTime is how long a positive answer is remembered, CacheTimeFailed a
	// negative one.
	CacheSize                  int
	CacheTime, CacheTimeFailed time.Duration

	JWT   AuthJWT
	HTTP  AuthHTTP
	LDAP  AuthLDAP
	SQL   AuthSQL
	Redis AuthRedis
	// UserToken is for tokens that clients send as their user name.
	UserToken AuthUserToken
	// SCRAMFile is the file with the credentials for SCRAM; empty for none.
	SCRAMFile string
}

// String returns the values of the fields, in the format in which a Listener is printed.
func (a *Auth) String() string { return fmt.Sprintf("%+v", *a) }

// AuthLinks are the backends that auth_chain may name.
var AuthLinks = []string{
	"transport", "password_file", "scram", "jwt", "sql", "redis", "ldap", "http", "user_token",
}

// AuthJWT are the options auth_jwt_...
type AuthJWT struct {
	JWKSURL, JWKSFile, CAFile, SecretFile string
	KeyFiles                              []string
	Refresh, Leeway                       time.Duration
	Algorithms                            []string
	Issuer, Audience, UsernameClaim       string
	RequireExpiry, TrustUsername          bool
	Checks, Attributes                    [][2]string // claim and value; name and claim
	ACLClaim                              string
}

// AuthHTTP are the options auth_http_...
type AuthHTTP struct {
	URL, Method, Format, Reply, CAFile, HeaderFile string
	Fields                                         [][2]string // name and template
	ACLURL, SuperuserURL                           string
	ACLFields                                      [][2]string
	SkipAnonymous                                  bool
	Bearer, Insecure                               bool
}

// AuthLDAP are the options auth_ldap_...
type AuthLDAP struct {
	URLs                                   []string
	StartTLS                               bool
	CAFile                                 string
	DN                                     string
	BindDN, BindPasswordFile, Base, Filter string
	GroupBase, GroupFilter, GroupAttribute string
	SuperuserFilter, ACLBase, ACLFilter    string
	ACLTopicAttribute, ACLAccessAttribute  string
}

// AuthSQL are the options auth_sql_...
type AuthSQL struct {
	URL, PasswordFile, Query, GroupQuery string
	Connections                          int
	ACLQuery, SuperuserQuery             string
	Hash                                 string
}

// AuthRedis are the options auth_redis_...
type AuthRedis struct {
	URL, PasswordFile, CAFile, Key, Field string
	Attributes                            []string
	ACLKey, Layout                        string
	Hash                                  string
	Checks                                []string // nil for all
}

// AuthUserToken are the options auth_user_token_...
type AuthUserToken struct {
	SecretFile, Claim, CheckExpiry string
	SQL                            AuthSQL
}

// IsGoAuth reports whether backends decide as in mosquitto-go-auth. a may be nil.
func (a *Auth) IsGoAuth() bool { return a != nil && a.Compat == "go-auth" }

// Links returns the backends of the listener in the order in which they are asked.
func (l *Listener) Links() []string {
	a := l.Auth
	switch {
	case a == nil && l.PasswordFile == "":
		return AuthLinks[:1]
	case a == nil:
		return AuthLinks[:2]
	case a.Chain != nil:
		return a.Chain
	}
	given := map[string]bool{
		"transport": true, "password_file": l.PasswordFile != "", "scram": a.SCRAMFile != "",
		"jwt": a.JWT.JWKSURL != "" || a.JWT.JWKSFile != "" || a.JWT.SecretFile != "" ||
			a.JWT.KeyFiles != nil,
		"sql": a.SQL.URL != "", "redis": a.Redis.URL != "", "ldap": a.LDAP.URLs != nil,
		"http": a.HTTP.URL != "" || a.HTTP.ACLURL != "", "user_token": a.UserToken.SQL.URL != "",
	}
	return slices.DeleteFunc(slices.Clone(AuthLinks), func(name string) bool {
		return !given[name]
	})
}

// HasACL reports whether a backend has the ACLs of all clients. a may be nil.
func (a *Auth) HasACL() bool {
	if a == nil {
		return false
	}
	onlyLogins := slices.Equal(a.Redis.Checks, []string{"user"})
	return a.Redis.Layout == "go-auth" && !onlyLogins ||
		cmp.Or(a.SQL.ACLQuery, a.Redis.ACLKey, a.HTTP.ACLURL, a.LDAP.ACLFilter,
			a.LDAP.SuperuserFilter, a.UserToken.SQL.ACLQuery) != ""
}

// Files returns the paths of all files that the options name.
func (a *Auth) Files() []string {
	if a == nil {
		return nil
	}
	all := append([]string{
		a.JWT.JWKSFile, a.JWT.CAFile, a.JWT.SecretFile, a.HTTP.CAFile, a.HTTP.HeaderFile,
		a.LDAP.CAFile, a.LDAP.BindPasswordFile, a.SQL.PasswordFile, a.Redis.PasswordFile,
		a.Redis.CAFile, a.SCRAMFile, a.UserToken.SecretFile, a.UserToken.SQL.PasswordFile,
	}, a.JWT.KeyFiles...)
	return slices.DeleteFunc(all, func(path string) bool { return path == "" })
}

// Ban holds the options auth_ban_...
type Ban struct {
	Attempts     int // 0: no address or user is banned
	Window, Time time.Duration
	Delay        time.Duration
	Exempt       []netip.Prefix // addresses that are never banned
}

// authLine is a line that sets an option of Auth.
type authLine struct {
	option string
	apply  func(*Auth)
}

// auth returns the options of authentication from the lines of the broker and of the section; nil
// if there are none.
func (p *parser) auth(s *section) *Auth {
	lines := append(slices.Clone(p.security.auth), s.auth...)
	if len(lines) == 0 {
		return nil
	}
	var a Auth
	for i := range p.table.all {
		o := &p.table.all[i]
		if o.auth == nil || o.Default == "" {
			continue
		}
		v, _, err := o.read(o.Default)
		if err == nil {
			err = o.auth(&a, v)
		}
		if err != nil {
			panic("config: default of " + o.Name + ": " + err.Error())
		}
	}
	for _, l := range lines {
		l.apply(&a)
	}
	return &a
}

// authOption completes the row of an option of Auth. An option of the kind Text or Fields can be
// given only once, unless it is repeated.
func authOption(o Option, apply func(*Auth, value) error) Option {
	o.Scope, o.auth = Security, apply
	o.set = func(t *target, v value) error {
		given := slices.ContainsFunc(t.security.auth, func(l authLine) bool {
			return l.option == o.Name
		})
		if given && !o.Repeated && (o.Kind == Text || o.Kind == Fields) {
			return problem("is given twice; it can have one value only")
		}
		if err := apply(&Auth{}, v); err != nil {
			return err
		}
		// no error: the call above had none
		t.security.auth = append(t.security.auth,
			authLine{o.Name, func(a *Auth) { _ = apply(a, v) }})
		return nil
	}
	return o
}

func authText(name, doc string, field func(*Auth) *string) Option {
	return authOption(Option{Name: name, Kind: Text, Doc: doc}, func(a *Auth, v value) error {
		*field(a) = v.text
		return nil
	})
}

func authWord(name, def, doc string, words []string, field func(*Auth) *string) Option {
	return authOption(Option{Name: name, Kind: Word, Words: words, Default: def, Doc: doc},
		func(a *Auth, v value) error {
			*field(a) = v.text
			return nil
		})
}

func authSeconds(
	name string, low, high int64, def, doc string, field func(*Auth) *time.Duration,
) Option {
	return authOption(Option{
		Name: name, Kind: Number, Min: low, Max: high, Unit: "seconds", Default: def, Doc: doc,
	}, func(a *Auth, v value) error {
		*field(a) = time.Duration(v.number) * time.Second
		return nil
	})
}

// authWords returns the row of an option whose value is a list of words.
func authWords(name, syntax, doc string, field func(*Auth) *[]string) Option {
	return authOption(Option{Name: name, Kind: Fields, Syntax: syntax, Doc: doc},
		func(a *Auth, v value) error {
			*field(a) = strings.Fields(v.text)
			return nil
		})
}

// authPairs returns the row of an option whose value is a name and a text. If alone is set, the
// text may be missing; the name then is the text, too.
func authPairs(name, syntax, doc string, alone bool, field func(*Auth) *[][2]string) Option {
	return authOption(Option{Name: name, Kind: Fields, Syntax: syntax, Doc: doc, Repeated: true},
		func(a *Auth, v value) error {
			first, rest := cutWord(v.text)
			if rest == "" && alone {
				rest = first
			}
			if rest == "" {
				return expected("%s", syntax)
			}
			*field(a) = append(*field(a), [2]string{first, rest})
			return nil
		})
}
