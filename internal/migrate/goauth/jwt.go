package goauth

// jwt converts the backend for clients that send a token as their user name.
func (c *converter) jwt(asked checks) backend {
	mode := c.take("jwt_mode")
	isOld := mode == "" // Older releases have jwt_remote, and share the options of the database.
	if isOld {
		mode = "local"
		if c.isTrue("jwt_remote") {
			mode = "remote"
		}
	}
	c.note("backends", "a token is the user name of its client, so logs and the console show it, "+
		"as Mosquitto's log does")
	switch mode {
	case "remote":
		return c.remoteJWT(asked)
	case "local":
		return c.localJWT(asked, isOld)
	}
	c.fail("jwt_mode", "Unio has the modes local and remote, not %s; an HTTP service can take "+
		"its place", mode)
	return backend{}
}

func (c *converter) remoteJWT(asked checks) backend {
	if !c.has("jwt_host") && c.has("jwt_host_whitelist") {
		c.fail("jwt_host_whitelist", "expected auth_opt_jwt_host: Unio does not ask a host that "+
			"a token names")
		return backend{}
	}
	b := c.service("jwt", "jwt_http", asked)
	b.lines = append(b.lines, Line{Option: "auth_http_bearer", Value: "true"})
	if c.isTrue("jwt_parse_token") {
		b.lines = append(b.lines, c.tokenLines()...)
	}
	return b
}

func (c *converter) localJWT(asked checks, isOld bool) backend {
	kind, connect := "pg", c.postgresAt
	if c.take("jwt_db") == "mysql" {
		kind, connect = "mysql", c.mysqlAt
	}
	server, queries := "jwt_"+kind, "jwt_"+kind
	if isOld {
		server, queries = kind, "jwt"
	}
	const prefix = "auth_user_token_sql"
	db := connect(server)
	b := backend{link: "user_token", lines: append(c.tokenLines(), c.connection(db, prefix)...)}
	if asked.user {
		c.need("jwt_userquery")
		b.login = []Line{{Option: prefix + "_query", Value: c.query(db, "jwt_userquery", "%u")}}
	}
	b.rights = c.rightsQueries(db, queries, prefix, asked)
	return b
}

// tokenLines returns the options for verifying a token.
func (c *converter) tokenLines() []Line {
	claim, expiry := "sub", "always"
	if c.take("jwt_userfield") == "Username" {
		claim = "username"
	}
	skipsAtLogin := c.isTrue("jwt_skip_user_expiration")
	switch skipsLater := c.isTrue("jwt_skip_acl_expiration"); {
	case skipsAtLogin && skipsLater:
		expiry = "never"
	case skipsLater:
		expiry = "login"
	case skipsAtLogin:
		c.fail("jwt_skip_user_expiration", "expected auth_opt_jwt_skip_acl_expiration true, too: "+
			"Unio does not let in an expired token that has no rights")
	}
	return []Line{
		c.secret("auth_user_token_secret_file", c.need("jwt_secret")),
		{Option: "auth_user_token_claim", Value: claim},
		{Option: "auth_user_token_check_expiry", Value: expiry},
	}
}
