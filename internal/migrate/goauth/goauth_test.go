package goauth

import (
	"fmt"
	"io/fs"
	"strings"
	"testing"
)

// setupOf reads options that are separated by semicolons. Those with ! are Mosquitto's own.
func setupOf(plugin, text string, files map[string]string) Setup {
	s := Setup{Plugin: Option{"auth_plugin", plugin, "conf", 1}}
	for i, line := range strings.Split(text, ";") {
		name, value, _ := strings.Cut(line, " ")
		if own, isOwn := strings.CutPrefix(name, "!"); isOwn {
			s.Others = append(s.Others, Option{own, value, "conf", i + 2})
		} else {
			s.Options = append(s.Options, Option{name, value, "conf", i + 2})
		}
	}
	s.ReadFile = func(path string) ([]byte, error) {
		if text, found := files[path]; found {
			return []byte(text), nil
		}
		return nil, fs.ErrNotExist
	}
	return s
}

// converted returns the lines, files, notes and mistakes of a conversion as one text.
func converted(text string, files map[string]string) string {
	result, mistakes := Convert(setupOf("go-auth.so", text, files))
	var b strings.Builder
	for _, l := range result.Lines {
		fmt.Fprintf(&b, "%s %s\n%s", l.Option, l.Value, l.Text)
	}
	for _, note := range result.Notes {
		fmt.Fprintln(&b, note)
	}
	for _, m := range mistakes {
		fmt.Fprintln(&b, "refused:", m)
	}
	return b.String()
}

func TestOptionsAreConvertedOrRefused(t *testing.T) {
	t.Parallel()
	const (
		sqlite = "backends sqlite;sqlite_source a.db;sqlite_userquery u '?' ?;"
		pg     = "backends postgres;pg_user u;pg_dbname d;pg_userquery u $1;"
		mysql  = "backends mysql;mysql_user u;mysql_dbname d;"
		web    = "backends http;http_host h;http_port 8;http_getuser_uri /u;http_aclcheck_uri /a;"
		ldap   = "backends ldap;ldap_user_dn o=x;ldap_bind_dn b;ldap_bind_password p;" +
			"ldap_user_filter (uid=%s);"
		remote = "backends jwt;jwt_mode remote;jwt_host h:9;jwt_port 8;jwt_getuser_uri /u;" +
			"jwt_aclcheck_uri /a;"
		files = "files_password_path p;files_acl_path a;"
	)
	for _, c := range []struct{ options, want, unwanted string }{
		{sqlite + "sqlite_aclquery a ? ?", "auth_sql_acl_query a %u %r\n", ""},
		{sqlite + "sqlite_aclquery a $2 :x $2", "auth_sql_acl_query a %u %r %u\n", ""},
		{sqlite + "sqlite_aclquery '%c' n %u ?2AND ?1", " '%c' n % u %r AND %u\n", ""},
		{sqlite + "sqlite_superquery s", "auth_sql_query u '?' %u\n", "superuser"},
		{sqlite + files + "backends files,sqlite", "every user may use every topic", "acl_file"},
		{sqlite + "check_prefix true", "auth_chain transport sql\n", ""},
		{sqlite + "check_prefix true;prefixes a;strip_prefix true", "refused: conf:5: auth_opt_check_", ""},
		{sqlite + "use_clientid_as_username true", "refused: conf:5:", ""},
		{sqlite + "sqlite_register acl;sqlite_aclquery a ? ?", "acl_query a", "auth_sql_query"},
		{sqlite + "sqlite_register user", "refused: conf:2: auth_opt_backends: no backend has ACLs", ""},
		{sqlite + "sqlite_register users", "refused: conf:5:", ""},
		{sqlite + "hasher_salt_encoding utf-8", "auth_sql_hash go-auth-pbkdf2-utf-8\n", ""},
		{sqlite + "hasher_salt_encoding utf-8;sqlite_hasher pbkdf2", "go-auth-pbkdf2\n", ""},
		{sqlite + "pg_host db", "conf:5: auth_opt_pg_host: is left out", "refused"},
		{sqlite + "cache true;acl_cache_seconds 7", "auth_cache_time 30\nauth_acl_refresh 7\n", ""},
		{sqlite + "auth_cache_seconds 9", "auth_cache_time 0\n", ""},
		{sqlite + "!acl_file a", "refused: conf:5: acl_file:", ""},
		{sqlite + "!password_file p", "refused: conf:5: password_file:", ""},
		{web + "http_register acl;!password_file p", "chain transport password_file http\n", "/u"},
		{sqlite + "!plugin mosquitto_dynamic_security.so", "refused: conf:5: plugin:", ""},
		{sqlite + "!plugin mosquitto_persist_sqlite.so", "auth_compat", "refused"},
		{sqlite + "!allow_anonymous true", "conf:5: allow_anonymous: is now false", ""},
		{sqlite + "!auth_plugin_deny_special_chars false", "auth_compat go-auth", "special"},
		{sqlite + pg + "backends sqlite,postgres", "only one backend of the kind sql", ""},
		{pg + "pg_aclquery a $1", "refused: conf:6: auth_opt_pg_aclquery: expected 2 parameters", ""},
		{pg + "pg_aclquery a ? $2::int $1", "auth_sql_acl_query a ? %r::int %u\n", ""},
		{pg + `pg_password 'a \'b'`, "auth_sql_password_file auth_sql_password\na 'b\n", ""},
		{pg + "pg_host /run/pg", "postgres://u@/d?host=%2Frun%2Fpg&port=5432&sslmode=verify-full", ""},
		{pg + "pg_dbname d search_path=s", "u@localhost:5432/d?search_path=s&sslmode=", ""},
		{pg + "pg_user 'a b=c' options='-c x'", "//a%20b=c@localhost:5432/d?options=-c%20x&", ""},
		{pg + "pg_dbname d password=p", "refused: conf:6: auth_opt_pg_dbname", ""},
		{sqlite + "hasher_keylen 128", "conf:5: auth_opt_hasher_keylen: is left out", "refused"},
		{sqlite + "hasher_keylen 4", "refused: conf:5: auth_opt_hasher_keylen", ""},
		{sqlite + "hasher_keylen 1025", "refused: conf:5: auth_opt_hasher_keylen", ""},
		{sqlite + "hasher_keylen 1024;hasher_iterations 700000", "refused: conf:5:", ""},
		{sqlite + "hasher_iterations 10000001", "refused: conf:5:", ""},
		{sqlite + "sqlite_hasher argon2id;sqlite_hasher_keylen 8", "refused: conf:6:", ""},
		{mysql + "mysql_userquery u '#' ? # why? %u", "auth_sql_query u '#' %u \n", ""},
		{"backends mysql", "expected auth_opt_mysql_user", ""},
		{"backends mysql;mysql_sslmode custom", "refused: conf:3: auth_opt_mysql_sslmode", ""},
		{"backends redis;disable_superuser true", "auth_redis_check acl\n", "check superuser"},
		{"backends redis;redis_mode cluster", "refused: conf:3:", ""},
		{web, "auth_http_acl_url http://h:8/a\n", "insecure"},
		{web + "http_response_mode JSON", "auth_http_reply go-auth-status\n", ""},
		{web + "http_with_tls true", "auth_http_insecure true\n", ""},
		{web + "http_with_tls true;http_verify_peer true", "https://h:8/u\n", "insecure"},
		{web + files + "backends http,files", "auth_chain transport http password_file\n", ""},
		{web + remote + "backends http,jwt", "only one backend of the kind http", ""},
		{remote, "auth_http_bearer true\nauth_http_url http://h:9/u\n", "secret"},
		{remote + "jwt_parse_token true;jwt_secret s;jwt_userfield Username", "claim username\n", ""},
		{pg + "backends postgres,jwt;jwt_secret s;jwt_userquery n $1", "token_sql_query n %u\n", ""},
		{"backends jwt;jwt_mode js", "refused: conf:3: auth_opt_jwt_mode", ""},
		{ldap, "auth_ldap_filter (uid=%u)\n", "acl_filter"},
		{ldap + "ldap_group_dn o=g;ldap_acl_topic_pattern_attribute t", "acl_filter (member=%u)\n", ""},
		{ldap + "ldap_superuser_filter (|(a=%s)(b=%s))", "refused: conf:7:", ""},
		{"backends files, mongo", "refused: conf:2: auth_opt_backends: Unio has no backend mongo", ""},
		{"backends files;files_password_path p;acl_path a", "refused: conf:4: auth_opt_acl_path", ""},
		{"backends files;files_password_path missing", "refused: conf:3:", ""},
	} {
		got := converted(c.options, map[string]string{"p": "", "a": ""})
		if !strings.Contains(got, c.want) || c.unwanted != "" && strings.Contains(got, c.unwanted) {
			t.Errorf("%s: want %q without %q in\n%s", c.options, c.want, c.unwanted, got)
		}
	}
}

func TestLinesThatGoAuthIgnoresBecomeComments(t *testing.T) {
	t.Parallel()
	const options = "backends files;hasher bcrypt;files_password_path p;files_acl_path a"
	const passwords = "ann:$2b$old\nann:$2b$new\nbob:$7$other\neve:$2b$x:more\n"
	const rules = "user bob\ntopic a\nuser eve\ntopic b\npattern c\n"
	got := converted(options, map[string]string{"p": passwords, "a": rules})
	for _, want := range []string{
		"\n# ann:$2b$old\nann:$2b$new\n# bob:$7$other\n# eve:$2b$x:more\n",
		"\nformat go-auth\nuser bob\ntopic a\nuser eve\n# topic b\npattern c\n",
		"\np:1: is now a comment", "\np:3: is now", "\np:4: is now", "\na:4: is now",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("no %q in\n%s", want, got)
		}
	}
	saved := func(text string) string {
		return "\ufeff" + strings.ReplaceAll(text, "\n", " \t\r\n")
	}
	other := converted(options, map[string]string{"p": saved(passwords), "a": saved(rules)})
	if other != got {
		t.Errorf("with a BOM, blanks and CRLF:\n%s", other)
	}
}

func TestThePluginIsKnownByItsNameOrItsOptions(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		plugin, options string
		want            bool
	}{
		{"/usr/lib/mosquitto-go-auth.so", "pg_host db", true},
		{"/opt/auth.so", "backends files;files_password_path p", true},
		{"/opt/auth.so", "backends http;http_ip 127.0.0.1", false},
		{"/opt/auth-plug.so", "backends redis", false},
		{"mosquitto_dynamic_security.so", "config_file f", false},
	} {
		if got := setupOf(c.plugin, c.options, nil).IsGoAuth(); got != c.want {
			t.Errorf("%s with %s: %v", c.plugin, c.options, got)
		}
	}
}
