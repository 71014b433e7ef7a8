package config

import (
	"path"
	"strings"
)

// This file says what to use instead of plugins that Unio does not have.

// foreignPlugin returns the mistake for a plugin that is not built in.
func foreignPlugin(file, name string) error {
	text := "Unio loads no plugins, so it cannot use " + file +
		"; delete this line and its options. "
	if strings.Contains(name, "auth") {
		text += "Passwords: password_file, auth_sql_url, auth_http_url, auth_jwt_jwks_url, " +
			"auth_ldap_url or auth_redis_url. Access rules: acl_file or rules_file. " +
			"'unio migrate' converts most options of go-auth. See docs/authentication.md"
		return problem(text)
	}
	return problem(text + "Unio has the features of " + strings.Join(builtinNames(), ", ") +
		", and more ways to authenticate clients: see docs/authentication.md")
}

// pluginName returns the name of a plugin's file without its folder and its suffix.
func pluginName(file string) string {
	name := path.Base(strings.ReplaceAll(file, `\`, "/"))
	for _, suffix := range pluginSuffixes {
		name = strings.TrimSuffix(name, suffix)
	}
	return name
}

// counterparts says what Unio has for the options of the plugin mosquitto-go-auth. An option that
// ends in * stands for all options with this beginning. The first row that fits counts.
var counterparts = []struct{ options, instead string }{
	{"backends", "auth_chain with the backends to query, in order; by default all are queried"},
	{"password_path files_password_path", "password_file"},
	{"acl_path files_acl_path", "acl_file, and add the first line 'format go-auth' to the file"},
	{"pg_password mysql_password", "auth_sql_password_file, a file that contains the password"},
	{"pg_userquery mysql_userquery sqlite_userquery", "auth_sql_query, with %u for the username"},
	{"pg_superquery mysql_superquery sqlite_superquery", "auth_sql_superuser_query"},
	{"pg_aclquery mysql_aclquery sqlite_aclquery", "auth_sql_acl_query, with %r for the access"},
	{"http_superuser_uri jwt_superuser_uri", "auth_http_superuser_url"},
	{"http_aclcheck_uri jwt_aclcheck_uri", "auth_http_acl_url"},
	{"pg_*", "auth_sql_url postgres://USER@HOST:PORT/DATABASE?sslmode=verify-full"},
	{"mysql_*", "auth_sql_url mysql://USER@HOST:PORT/DATABASE"},
	{"sqlite_source", "auth_sql_url sqlite:PATH"},
	{"jwt_secret", "auth_user_token_secret_file, a file that contains the secret"},
	{"jwt_userfield", "auth_user_token_claim"},
	{"jwt_superquery jwt_pg_superquery jwt_mysql_superquery", "auth_user_token_sql_superuser_query"},
	{"jwt_aclquery jwt_pg_aclquery jwt_mysql_aclquery", "auth_user_token_sql_acl_query"},
	{"http_response_mode jwt_response_mode", "auth_http_reply"},
	{"http_params_mode jwt_params_mode", "auth_http_format"},
	{
		"http_* jwt_host jwt_port jwt_getuser_uri jwt_with_tls",
		"auth_http_url https://HOST:PORT/PATH",
	},
	{"redis_password", "auth_redis_password_file, a file that contains the password"},
	{"redis_disable_superuser", "auth_redis_check user, and auth_redis_check acl"},
	{"redis_*", "auth_redis_url redis://HOST:PORT/DATABASE"},
	{
		"mongo_* grpc_* js_* plugin_path",
		"auth_http_url with a web server that answers for this backend",
	},
	{"auth_cache_seconds", "auth_cache_time"},
	{"log_level", "log_type"},
}

// counterpart returns what Unio has instead of an option of mosquitto-go-auth; empty if it is not
// known or nothing is needed.
func counterpart(option string) string {
	for _, row := range counterparts {
		for name := range strings.FieldsSeq(row.options) {
			prefix, cut := strings.CutSuffix(name, "*")
			if option == name || cut && strings.HasPrefix(option, prefix) {
				return row.instead
			}
		}
	}
	return ""
}
