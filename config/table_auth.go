package config

import (
	"slices"
	"strings"
	"time"
)

// authOptions are the options of authentication; docs/authentication.md shows how to combine them.
var authOptions = []Option{
	brokerText("audit_log", "A file for security events: failed logins, denials, bans, clients "+
		"whose access was revoked, and reloads. Each event is one line of JSON. The file is "+
		"reopened together with the log.",
		func(c *Config) *string { return &c.AuditLog }),
	brokerNumber("auth_acl_refresh", 0, 86400, "seconds", "300", "How often the broker fetches "+
		"the ACLs of connected clients again from the backends sql, redis, ldap and http. With "+
		"0, it does so only on a reload, or when the admin API asks for it.",
		func(c *Config) *int { return &c.ACLRefresh }),
	brokerNumber("auth_hash_memory", 0, 1<<40, "bytes", "0", "How much memory all password "+
		"checks that run at the same time may use. 0 means 32 MiB, or an eighth of memory_limit "+
		"if that is less. Further logins wait for their turn. A password hash that needs more "+
		"than this memory is checked while no other one is. Logins to the console are apart "+
		"from this: one of them is checked at a time.",
		func(c *Config) *int64 { return &c.HashMemory }),
	brokerNumber("auth_ban_attempts", 0, 1000, "attempts", "20", "How many different wrong "+
		"credentials within auth_ban_window lead to a ban of the address or the username; 0 "+
		"turns these bans off. Repeating the same wrong password counts only once, unless the "+
		"client disconnects before it gets the response. A client that has logged in with a "+
		"banned username before can still do so from the same address.",
		func(c *Config) *int { return &c.Ban.Attempts }),
	{
		Name: "auth_ban_delay", Kind: Number, Min: 0, Max: 10000, Unit: "milliseconds",
		Default: "2000",
		Doc: "The maximum delay of the response to a failed login; 0 for none. The delay is 50 " +
			"milliseconds after an address's third failure, and doubles with each further one.",
		set: func(t *target, v value) error {
			t.cfg.Ban.Delay = time.Duration(v.number) * time.Millisecond
			return nil
		},
	},
	{
		Name: "auth_ban_exempt", Kind: Fields,
		Syntax:  "a list of addresses and networks, such as 192.0.2.0/24",
		Default: "127.0.0.0/8 ::1",
		Doc: "Addresses that are never banned, such as those of proxies. Their failed " +
			"logins are not counted.",
		set: func(t *target, v value) error {
			var err error
			t.cfg.Ban.Exempt, err = readNetworks(v.text)
			return err
		},
	},
	banSeconds("auth_ban_time", 1, "600", "The duration of a ban. It doubles each time the same "+
		"address or username is banned again, up to a day.",
		func(b *Ban) *time.Duration { return &b.Time }),
	banSeconds("auth_ban_window", 1, "300", "How long a failed login counts towards "+
		"auth_ban_attempts.",
		func(b *Ban) *time.Duration { return &b.Window }),
	authOption(Option{
		Name: "auth_cache_size", Kind: Number, Min: 0, Max: 1_000_000, Unit: "answers",
		Default: "10000",
		Doc: "How many successful logins, and how many failed ones, the broker caches for each " +
			"backend; 0 turns the cache off.",
	}, func(a *Auth, v value) error {
		a.CacheSize = int(v.number)
		return nil
	}),
	authSeconds("auth_cache_time", 0, 86400, "60", "How long the broker caches a successful "+
		"login from the backends sql, redis, ldap and http. The cached result is used only for "+
		"the same username, password, client id and address.",
		func(a *Auth) *time.Duration { return &a.CacheTime }),
	authSeconds("auth_cache_time_failed", 0, 86400, "10", "How long the broker caches a failed "+
		"login from the backends sql, redis, ldap and http.",
		func(a *Auth) *time.Duration { return &a.CacheTimeFailed }),
	authOption(Option{
		Name: "auth_chain", Kind: Fields, Syntax: "a list of " + orList(AuthLinks),
		Doc: "The authentication backends that the broker asks, in this order, until one knows " +
			"the client. Default: all configured backends, in the order in which the allowed " +
			"values are listed.",
	}, setAuthChain),
	authPairs("auth_http_acl_field", "NAME TEMPLATE", "A field to send to auth_http_acl_url, "+
		"instead of the default ones. The template may have ${topic}, ${action}, ${username} and "+
		"the other placeholders of docs/authentication.md.",
		false, func(a *Auth) *[][2]string { return &a.HTTP.ACLFields }),
	authText("auth_http_acl_url", "The URL of an HTTP service that authorizes each subscription, "+
		"and the first publish to each topic.",
		func(a *Auth) *string { return &a.HTTP.ACLURL }),
	authText("auth_http_cafile", "A PEM file with the CA certificates for auth_http_url. "+
		"Default: the system's.",
		func(a *Auth) *string { return &a.HTTP.CAFile }),
	authPairs("auth_http_field", "NAME TEMPLATE", "A field to send to auth_http_url. In the "+
		"template, %u is the username, %p the password, %c the client id and %a the address. "+
		"Default: username %u, password %p, clientid %c, address %a.",
		false, func(a *Auth) *[][2]string { return &a.HTTP.Fields }),
	authWord("auth_http_format", "json", "The encoding of the fields in a POST request.",
		[]string{"json", "form"}, func(a *Auth) *string { return &a.HTTP.Format }),
	authText("auth_http_header_file", "A file with additional headers for the requests, for "+
		"example with a token. Each line has the form NAME: VALUE.",
		func(a *Auth) *string { return &a.HTTP.HeaderFile }),
	authWord("auth_http_method", "post", "The HTTP method of the requests. With get, the URL "+
		"contains the fields, including the password, and servers write URLs to their logs. "+
		"put needs auth_compat go-auth.",
		[]string{"post", "get", "put"}, func(a *Auth) *string { return &a.HTTP.Method }),
	authWord("auth_http_reply", "json", "How the broker reads the response of the HTTP service. "+
		"With json, a response with status 200 is a JSON object whose field result is allow, "+
		"deny or ignore, and status 204 means allow. With status, the status code alone "+
		"decides, and 200 and 204 mean allow. The other values are the response modes of "+
		"mosquitto-go-auth.",
		[]string{"json", "status", "go-auth-status", "go-auth-json", "go-auth-text"},
		func(a *Auth) *string { return &a.HTTP.Reply }),
	authOption(Option{
		Name: "auth_http_skip_anonymous", Kind: Bool, Default: "false",
		Doc: "Does not ask the HTTP service about clients without a username, so that " +
			"allow_anonymous decides about them.",
	}, func(a *Auth, v value) error {
		a.HTTP.SkipAnonymous = v.on
		return nil
	}),
	authText("auth_http_superuser_url", "The URL of an HTTP service that says whether a user is "+
		"a superuser, who may use all topics.",
		func(a *Auth) *string { return &a.HTTP.SuperuserURL }),
	authText("auth_http_url", "The URL of an HTTP service that authenticates clients.",
		func(a *Auth) *string { return &a.HTTP.URL }),
	authText("auth_jwt_acl_claim", "The claim of the token that contains the client's "+
		"permissions. Default: acl.",
		func(a *Auth) *string { return &a.JWT.ACLClaim }),
	authWords("auth_jwt_algorithms", "a list of algorithms, such as ES256 RS256",
		"The allowed signature algorithms. Default: those that match the keys. The algorithm "+
			"none is never allowed.",
		func(a *Auth) *[]string { return &a.JWT.Algorithms }),
	authPairs("auth_jwt_attribute", "NAME [CLAIM]", "Copies a claim of the token into the "+
		"client attribute NAME, which access rules can test. In CLAIM, a dot selects a member "+
		"of an object, as in realm_access.roles.", true,
		func(a *Auth) *[][2]string { return &a.JWT.Attributes }),
	authText("auth_jwt_audience", "The value that the claim aud must contain.",
		func(a *Auth) *string { return &a.JWT.Audience }),
	authText("auth_jwt_cafile", "A PEM file with the CA certificates for auth_jwt_jwks_url. "+
		"Default: the system's.",
		func(a *Auth) *string { return &a.JWT.CAFile }),
	authPairs("auth_jwt_check", "CLAIM VALUE", "Accepts a token only if this claim equals the "+
		"value or contains it. In the value, %u is the username and %c the client id.", false,
		func(a *Auth) *[][2]string { return &a.JWT.Checks }),
	authText("auth_jwt_issuer", "The value that the claim iss must have.", func(a *Auth) *string {
		return &a.JWT.Issuer
	}),
	authText("auth_jwt_jwks_file", "A file with a JSON Web Key Set (JWKS, RFC 7517), which has "+
		"the keys that verify the signatures of tokens.",
		func(a *Auth) *string { return &a.JWT.JWKSFile }),
	authSeconds("auth_jwt_jwks_refresh", 10, 86400, "3600", "The refresh interval for "+
		"auth_jwt_jwks_url. A token with an unknown key triggers a refresh, at most every 10 s.",
		func(a *Auth) *time.Duration { return &a.JWT.Refresh }),
	authText("auth_jwt_jwks_url", "The URL of a JSON Web Key Set (JWKS) with the keys that "+
		"verify the signatures of tokens.",
		func(a *Auth) *string { return &a.JWT.JWKSURL }),
	authOption(Option{
		Name: "auth_jwt_key_file", Kind: Text, Repeated: true,
		Doc: "A PEM file with a public key or a certificate that verifies the signatures of " +
			"tokens.",
	}, func(a *Auth, v value) error {
		a.JWT.KeyFiles = append(a.JWT.KeyFiles, v.text)
		return nil
	}),
	authSeconds("auth_jwt_leeway", 0, 600, "0",
		"The allowed clock skew between the issuer and the broker.",
		func(a *Auth) *time.Duration { return &a.JWT.Leeway }),
	authOption(Option{
		Name: "auth_jwt_require_expiry", Kind: Bool, Default: "true",
		Doc: "Refuses tokens that never expire. When a token expires, its client is disconnected.",
	}, func(a *Auth, v value) error {
		a.JWT.RequireExpiry = v.on
		return nil
	}),
	authText("auth_jwt_secret_file", "A file with the secret for tokens with HS256, HS384 or "+
		"HS512. A trailing newline is ignored.",
		func(a *Auth) *string { return &a.JWT.SecretFile }),
	authOption(Option{
		Name: "auth_jwt_trust_username", Kind: Bool, Default: "false",
		Doc: "Lets a client with a valid token have any username, with the rights of that name. " +
			"It has no effect with auth_jwt_username_claim, or an auth_jwt_check with %u.",
	}, func(a *Auth, v value) error {
		a.JWT.TrustUsername = v.on
		return nil
	}),
	authText("auth_jwt_username_claim", "The claim that contains the username. A client that "+
		"sends no username gets the one in the token, and a client that sends a different one "+
		"is refused. By default, a client whose username is not the claim sub logs in without one.",
		func(a *Auth) *string { return &a.JWT.UsernameClaim }),
	authText("auth_ldap_base", "The base DN for the user search with auth_ldap_filter.",
		func(a *Auth) *string { return &a.LDAP.Base }),
	authText("auth_ldap_bind_dn", "The DN that the broker binds as to search. Default: an "+
		"anonymous search.", func(a *Auth) *string { return &a.LDAP.BindDN }),
	authText("auth_ldap_bind_password_file", "A file with the password for auth_ldap_bind_dn.",
		func(a *Auth) *string { return &a.LDAP.BindPasswordFile }),
	authText("auth_ldap_cafile", "A PEM file with the CA certificates for the LDAP server. "+
		"Default: the system's.",
		func(a *Auth) *string { return &a.LDAP.CAFile }),
	authText("auth_ldap_dn",
		"The pattern of a user's DN, for example uid=%u,ou=people,dc=example,dc=com. The broker "+
			"then binds as this DN directly, without searching for the user.",
		func(a *Auth) *string { return &a.LDAP.DN }),
	authText("auth_ldap_filter", "The filter that finds the entry of a user, for example (uid=%u).",
		func(a *Auth) *string { return &a.LDAP.Filter }),
	authText("auth_ldap_group_attribute", "The attribute of a group's LDAP entry that holds the "+
		"group's name. Default: cn.",
		func(a *Auth) *string { return &a.LDAP.GroupAttribute }),
	authText("auth_ldap_group_base",
		"The base DN for the group search with auth_ldap_group_filter.",
		func(a *Auth) *string { return &a.LDAP.GroupBase }),
	authText("auth_ldap_group_filter", "The filter that finds the groups of a user, for example "+
		"(member=%d). %d is the user's DN and %u the username. The client's attribute groups "+
		"contains the names of these groups.",
		func(a *Auth) *string { return &a.LDAP.GroupFilter }),
	authOption(Option{
		Name: "auth_ldap_starttls", Kind: Bool, Default: "false",
		Doc: "Uses StartTLS before sending any data to an ldap:// server.",
	}, func(a *Auth, v value) error {
		a.LDAP.StartTLS = v.on
		return nil
	}),
	authWords("auth_ldap_url", "a list of ldap://HOST[:PORT] or ldaps://HOST[:PORT]",
		"The URL of an LDAP server. If you list several, the broker asks the next one when a "+
			"server fails.",
		func(a *Auth) *[]string { return &a.LDAP.URLs }),
	authText("auth_redis_acl_key", "The Redis key of a hash with a client's ACL, such as "+
		"mqtt_acl:%u.",
		func(a *Auth) *string { return &a.Redis.ACLKey }),
	authWords("auth_redis_attributes", "a list of fields",
		"The fields of the user's Redis hash that become attributes of the client. Within a "+
			"field, commas separate several values.",
		func(a *Auth) *[]string { return &a.Redis.Attributes }),
	authText("auth_redis_cafile", "A PEM file with the CA certificates for a rediss:// server. "+
		"Default: the system's.",
		func(a *Auth) *string { return &a.Redis.CAFile }),
	authText("auth_redis_field",
		"The field of the user's Redis hash that holds the password hash. Default: password_hash.",
		func(a *Auth) *string { return &a.Redis.Field }),
	authText("auth_redis_hash", "The algorithm of the password hashes in Redis, with the same "+
		"values as auth_sql_hash. The salt is read from the field salt.",
		func(a *Auth) *string { return &a.Redis.Hash }),
	authText("auth_redis_key", "The key of the Redis hash that describes a user. %u is the "+
		"username and %c the client id. Default: mqtt_user:%u.",
		func(a *Auth) *string { return &a.Redis.Key }),
	authWord("auth_redis_layout", "hash", "How the data is laid out in Redis. With hash, each "+
		"user is one Redis hash. With go-auth, passwords, superusers and ACLs are under the "+
		"keys that mosquitto-go-auth uses.",
		[]string{"hash", "go-auth"}, func(a *Auth) *string { return &a.Redis.Layout }),
	authText("auth_redis_password_file", "A file with the password for Redis.",
		func(a *Auth) *string { return &a.Redis.PasswordFile }),
	authText("auth_redis_url", "The URL of a Redis server with the users: "+
		"redis://[USER@]HOST[:PORT][/DATABASE], or rediss:// for TLS.",
		func(a *Auth) *string { return &a.Redis.URL }),
	authText("auth_scram_file", "A file with credentials for SCRAM-SHA-256 and SCRAM-SHA-512, "+
		"for MQTT 5 enhanced authentication. unio passwd -H scram creates it.",
		func(a *Auth) *string { return &a.SCRAMFile }),
	authText("auth_sql_acl_query", "The SQL query for a client's ACL. It must return the "+
		"columns permission, action and topic, and may return qos and retain. If the query "+
		"contains %r, which stands for the kind of access, it must return only the allowed "+
		"topics instead.",
		func(a *Auth) *string { return &a.SQL.ACLQuery }),
	authOption(Option{
		Name: "auth_sql_connections", Kind: Number, Min: 1, Max: 100, Unit: "connections",
		Default: "4", Doc: "The maximum number of database connections.",
	}, func(a *Auth, v value) error {
		a.SQL.Connections = int(v.number)
		return nil
	}),
	authText("auth_sql_group_query", "A query whose rows are the names of the user's groups. The "+
		"client's attribute groups contains them.",
		func(a *Auth) *string { return &a.SQL.GroupQuery }),
	authText("auth_sql_hash", "The algorithm of password hashes that do not name their own "+
		"algorithm, such as those of EMQX. The value is bcrypt; or pbkdf2 DIGEST ITERATIONS "+
		"[BYTES]; or one of plain, md5, sha, sha256 and sha512, followed by the position of the "+
		"salt (prefix, suffix or disable). The salt is read from the column salt. The values "+
		"go-auth-pbkdf2, go-auth-pbkdf2-utf-8, go-auth-bcrypt and go-auth-argon2id each accept "+
		"only the hashes that this hasher of mosquitto-go-auth writes.",
		func(a *Auth) *string { return &a.SQL.Hash }),
	authText("auth_sql_password_file", "A file with the password for the database.",
		func(a *Auth) *string { return &a.SQL.PasswordFile }),
	authText("auth_sql_query", "The SQL query that looks up a user at login. The first column "+
		"is the password hash; the other columns become attributes. %u is the username, %c the "+
		"client id and %a the address. They are bound as parameters, so do not quote "+
		"them.", func(a *Auth) *string { return &a.SQL.Query }),
	authText("auth_sql_superuser_query", "A query that returns true, or a number above 0, for a "+
		"superuser.",
		func(a *Auth) *string { return &a.SQL.SuperuserQuery }),
	authText("auth_sql_url", "The URL of a database with the users: "+
		"postgres://USER@HOST[:PORT]/DATABASE, mysql://USER@HOST[:PORT]/DATABASE (also for "+
		"MariaDB) or sqlite:PATH.", func(a *Auth) *string { return &a.SQL.URL }),
	authSeconds("auth_timeout", 1, 60, "5",
		"How long the broker waits for an answer from the backends sql, redis, ldap and http. "+
			"If none arrives in time, the client is refused.",
		func(a *Auth) *time.Duration { return &a.Timeout }),
}

// setAuthChain handles auth_chain.
func setAuthChain(a *Auth, v value) error {
	for name := range strings.FieldsSeq(v.text) {
		if !slices.Contains(AuthLinks, name) {
			return expected("%s, not %q", orList(AuthLinks), name)
		}
		if slices.Contains(a.Chain, name) {
			return expected("each name once, not %q again", name)
		}
		a.Chain = append(a.Chain, name)
	}
	return nil
}

// banSeconds returns the row of an option that sets a time of Ban.
func banSeconds(name string, low int64, def, doc string, field func(*Ban) *time.Duration) Option {
	return Option{
		Name: name, Kind: Number, Min: low, Max: 86400, Unit: "seconds", Default: def, Doc: doc,
		set: func(t *target, v value) error {
			*field(&t.cfg.Ban) = time.Duration(v.number) * time.Second
			return nil
		},
	}
}
