package config

// goAuthOptions are the options of authentication that 'unio migrate' needs for the plugin
// mosquitto-go-auth; docs/permissions.md shows how it uses them.
var goAuthOptions = []Option{
	authWord("auth_compat", "none", "With go-auth, the broker queries its backends and reads "+
		"their answers as the plugin mosquitto-go-auth does. It asks them only about clients "+
		"that have a username and a password, and keeps asking until one of them allows the "+
		"client.",
		[]string{"none", "go-auth"}, func(a *Auth) *string { return &a.Compat }),
	authSwitch("auth_deny_special_chars", "Denies all topics to clients that have + or # in "+
		"their username or client id, as Mosquitto does when it uses an authentication plugin.",
		func(a *Auth) *bool { return &a.DenySpecialChars }),
	authSwitch("auth_http_bearer", "With auth_compat go-auth, treats the client's username as a "+
		"token, and sends it to the HTTP service in the Authorization header. If "+
		"auth_user_token_secret_file is set, the broker verifies the token first.",
		func(a *Auth) *bool { return &a.HTTP.Bearer }),
	authSwitch("auth_http_insecure", "Does not verify the certificate of the HTTP service. "+
		"Whoever can intercept the connection can then read passwords, and let anybody in.",
		func(a *Auth) *bool { return &a.HTTP.Insecure }),
	authText("auth_ldap_acl_access_attribute", "The attribute of an LDAP entry that says which "+
		"access the entry allows. Its value is the sum of 1 to receive, 2 to publish and 4 to "+
		"subscribe. By default an entry allows all three.",
		func(a *Auth) *string { return &a.LDAP.ACLAccessAttribute }),
	authText("auth_ldap_acl_base", "The base DN for the search with auth_ldap_acl_filter.",
		func(a *Auth) *string { return &a.LDAP.ACLBase }),
	authText("auth_ldap_acl_filter", "The filter that finds the entries with a user's topics, "+
		"for example (memberUid=%u).",
		func(a *Auth) *string { return &a.LDAP.ACLFilter }),
	authText("auth_ldap_acl_topic_attribute", "The attribute of an LDAP entry that lists the "+
		"topics which the entry allows.",
		func(a *Auth) *string { return &a.LDAP.ACLTopicAttribute }),
	authText("auth_ldap_superuser_filter", "A filter that finds exactly one entry below "+
		"auth_ldap_base if the user %u is a superuser.",
		func(a *Auth) *string { return &a.LDAP.SuperuserFilter }),
	authOption(Option{
		Name: "auth_redis_check", Kind: Word, Words: []string{"user", "superuser", "acl"},
		Repeated: true,
		Doc: "With auth_redis_layout go-auth, what the broker looks up in Redis: the " +
			"user's password, whether the user is a superuser, or the ACL. Default: all three.",
	}, func(a *Auth, v value) error {
		a.Redis.Checks = append(a.Redis.Checks, v.text)
		return nil
	}),
	authWord("auth_user_token_check_expiry", "always", "When the broker checks the expiry of a "+
		"token that a client sends as its username. With always, the client is disconnected "+
		"when the token expires. With login, the expiry is checked only at the login.",
		[]string{"always", "login", "never"},
		func(a *Auth) *string { return &a.UserToken.CheckExpiry }),
	authText("auth_user_token_claim", "For tokens that clients send as their username, the "+
		"claim that contains the user's name. Default: sub.",
		func(a *Auth) *string { return &a.UserToken.Claim }),
	authText("auth_user_token_secret_file", "A file with the secret for tokens that clients send "+
		"as their username, with HS256, HS384 or HS512.",
		func(a *Auth) *string { return &a.UserToken.SecretFile }),
	authText("auth_user_token_sql_acl_query", "The query for the topics that the user named in "+
		"a token may use. %u is the user's name, and %r the kind of access.",
		func(a *Auth) *string { return &a.UserToken.SQL.ACLQuery }),
	authText("auth_user_token_sql_password_file", "A file with the password for the database of "+
		"auth_user_token_sql_url.",
		func(a *Auth) *string { return &a.UserToken.SQL.PasswordFile }),
	authText("auth_user_token_sql_query", "A query that returns a number above 0 if the user "+
		"named in a token, %u, may log in.",
		func(a *Auth) *string { return &a.UserToken.SQL.Query }),
	authText("auth_user_token_sql_superuser_query", "A query that returns a number above 0 if "+
		"the user named in a token, %u, is a superuser.",
		func(a *Auth) *string { return &a.UserToken.SQL.SuperuserQuery }),
	authText("auth_user_token_sql_url", "The database in which the broker looks up the user of "+
		"a token that a client sends as its username. The URL has the same form as auth_sql_url.",
		func(a *Auth) *string { return &a.UserToken.SQL.URL }),
}

// authSwitch returns the row of an option that is off by default.
func authSwitch(name, doc string, field func(*Auth) *bool) Option {
	return authOption(Option{Name: name, Kind: Bool, Default: "false", Doc: doc},
		func(a *Auth, v value) error {
			*field(a) = v.on
			return nil
		})
}
