package cli_test

import (
	"crypto/x509"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/internal/transport/pki"
)

// authenticationFiles creates the files that the options for authentication need. It returns their
// paths by the names that authenticationSets uses.
func authenticationFiles(t *testing.T) *strings.Replacer {
	t.Helper()
	cert, err := pki.Issue(&x509.Certificate{}, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	var replace []string
	for name, text := range map[string]string{
		"CERT":     string(cert.CertPEM()),
		"SECRET":   strings.Repeat("s", 64),
		"PASSWORD": "secret\n", "HEADERS": "Authorization: Bearer x\n", "SCRAM": "# nobody\n",
		"JWKS": `{"keys":[{"kty":"OKP","crv":"Ed25519","x":"11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo"}]}`,
	} {
		path := filepath.Join(dir, strings.ToLower(name))
		servertest.Write(t, path, text)
		replace = append(replace, "="+name, path)
	}
	return strings.NewReplacer(replace...)
}

// authenticationSets are sets of options that belong together. A word after = is a name of
// authenticationFiles.
var authenticationSets = []string{
	`auth_ban_attempts 5
auth_ban_delay 100
auth_ban_exempt 192.0.2.0/24 2001:db8::1
auth_ban_time 60
auth_hash_memory 16777216
auth_ban_window 60
auth_acl_refresh 60
auth_cache_size 10
auth_cache_time 10
auth_cache_time_failed 1
auth_timeout 2
auth_scram_file =SCRAM
auth_chain scram transport`,
	`auth_http_url https://127.0.0.1:1/auth
auth_http_acl_url https://127.0.0.1:1/acl
auth_http_superuser_url https://127.0.0.1:1/super
auth_http_acl_field topic ${topic}
auth_http_cafile =CERT
auth_http_field user %u
auth_http_field from %a
auth_http_format form
auth_http_header_file =HEADERS
auth_http_method post
auth_http_reply status`,
	`auth_jwt_jwks_url https://127.0.0.1:1/keys
auth_jwt_cafile =CERT
auth_jwt_jwks_refresh 60
auth_jwt_jwks_file =JWKS
auth_jwt_key_file =CERT
auth_jwt_secret_file =SECRET
auth_jwt_algorithms ES256 HS512 EdDSA
auth_jwt_attribute groups
auth_jwt_audience a
auth_jwt_check client %c
auth_jwt_trust_username true
auth_jwt_issuer i
auth_jwt_leeway 5
auth_jwt_require_expiry false
auth_jwt_acl_claim rights
auth_jwt_username_claim sub`,
	`auth_ldap_url ldap://127.0.0.1:1
auth_ldap_starttls true
auth_ldap_cafile =CERT
auth_ldap_base dc=x
auth_ldap_filter (uid=%u)
auth_ldap_bind_dn cn=x
auth_ldap_bind_password_file =PASSWORD
auth_ldap_group_attribute cn
auth_ldap_group_base dc=x
auth_ldap_group_filter (member=%d)`,
	`auth_ldap_url ldaps://127.0.0.1:1
auth_ldap_dn uid=%u,dc=x`,
	`auth_redis_url rediss://127.0.0.1:1/0
auth_redis_attributes groups site
auth_redis_acl_key acl:%u
auth_redis_layout hash
auth_redis_cafile =CERT
auth_redis_hash bcrypt
auth_redis_field hash
auth_redis_key u:%u
auth_redis_password_file =PASSWORD`,
	`auth_sql_url postgres://mqtt@127.0.0.1:1/mqtt
auth_sql_acl_query SELECT t FROM a WHERE n = %u AND rw = %r
auth_sql_superuser_query SELECT s FROM u WHERE n = %u
auth_sql_connections 2
auth_sql_hash sha256 suffix
auth_sql_group_query SELECT g FROM m WHERE n = %u
auth_sql_password_file =PASSWORD
auth_sql_query SELECT h FROM u WHERE n = %u`,
	`auth_compat go-auth
auth_deny_special_chars true
auth_http_url https://127.0.0.1:1/auth
auth_http_bearer true
auth_http_insecure false
auth_http_skip_anonymous true
auth_redis_url redis://127.0.0.1:1/0
auth_redis_layout go-auth
auth_redis_check user`,
	`auth_ldap_url ldaps://127.0.0.1:1
auth_ldap_base dc=x
auth_ldap_filter (uid=%u)
auth_ldap_acl_base ou=groups,dc=x
auth_ldap_acl_filter (memberUid=%u)
auth_ldap_acl_topic_attribute topic
auth_ldap_acl_access_attribute access
auth_ldap_superuser_filter (&(uid=%u)(title=admin))`,
	`auth_user_token_sql_url postgres://mqtt@127.0.0.1:1/mqtt
auth_user_token_sql_password_file =PASSWORD
auth_user_token_sql_query SELECT count(*) FROM u WHERE n = %u
auth_user_token_sql_acl_query SELECT t FROM a WHERE n = %u AND rw = %r
auth_user_token_sql_superuser_query SELECT s FROM u WHERE n = %u
auth_user_token_secret_file =SECRET
auth_user_token_claim username
auth_user_token_check_expiry login`,
}

func TestEachOptionOfAuthenticationStarts(t *testing.T) {
	t.Parallel()
	files := authenticationFiles(t)
	all := "\n" + strings.Join(authenticationSets, "\n")
	for _, o := range config.Options() {
		if strings.HasPrefix(o.Name, "auth_") && o.Since == "Unio" &&
			!strings.Contains(all, "\n"+o.Name+" ") {
			t.Errorf("no set has %s", o.Name)
		}
	}
	for i, set := range authenticationSets {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			t.Parallel()
			p := clitest.Run(t, "-c", clitest.File(t,
				fmt.Sprintf("listener %d 127.0.0.1", testenv.FreePort(t)), "user root",
				files.Replace(set)))
			p.Await("running$")
			p.Signal(os.Interrupt)
			status := p.Status()
			if status != 0 || strings.Contains(p.Text(), "Warning: "+os.TempDir()) {
				t.Errorf("status %d\n%s", status, p.Text())
			}
		})
	}
}
