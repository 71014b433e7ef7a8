package goauth

import (
	"fmt"
	"strings"
	"testing"
)

func TestOptionsAreConvertedOrRefused(t *testing.T) {
	t.Parallel()
	const sqlite = "backends sqlite;sqlite_source a.db;sqlite_userquery u '?' ?;"
	const web = "backends http;http_host h;http_port 8;http_getuser_uri /u;http_aclcheck_uri /a"
	for text, want := range map[string]string{
		sqlite + "sqlite_aclquery a ? ?":      "{auth_sql_acl_query a %u %r false}] <nil>",
		sqlite + "sqlite_superquery s":        "u '?' %u false}] <nil>",
		sqlite + "check_prefix false":         "<nil>",
		sqlite + "check_prefix true":          "auth_opt_check_prefix is unused, or has no",
		sqlite + "sqlite_register acl":        "auth_opt_sqlite_register is",
		sqlite + "hasher_salt_encoding utf-8": "auth_opt_hasher_salt_encoding is",
		web:                                   "h:8/a false} {auth_http_reply go-auth-status",
		"backends files, jwt":                 "backend jwt has no",
		"backends files":                      "no backend",
		"backends mysql":                      "auth_opt_mysql_user is missing",
	} {
		options := map[string]string{}
		for line := range strings.SplitSeq(text, ";") {
			name, value, _ := strings.Cut(line, " ")
			options[name] = value
		}
		if got := fmt.Sprint(Convert(options)); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
}
