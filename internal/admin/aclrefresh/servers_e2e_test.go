//go:build e2e

package aclrefresh_test

import (
	"errors"
	"net/url"
	"path/filepath"
	"strings"
	"testing"

	"github.com/go-ldap/ldap/v3"

	"github.com/uniomq/unio/internal/migrate/installation"
	"github.com/uniomq/unio/internal/testkit/servers"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

// Hashes of "secret" by Python's hashlib, in the format of go-auth.
const (
	sha512 = "PBKDF2$sha512$10$c2FsdHNhbHQ=$Ac8PZxYZTQNnBW6qcjEdl9XfuNHcv69w0l+PHUeBTjA="
	sha256 = "PBKDF2$sha256$10$c2FsdHNhbHQ=$O+8Scj42V9TpYFU/fhA2v/Xid+KCrO8mMpUBrJQzdIE="
)

// migrated starts a broker with what `unio migrate` makes of options of go-auth.
func migrated(t *testing.T, options ...string) site {
	t.Helper()
	to := installation.Below(t.TempDir())
	plan, err := installation.New(testenv.WriteFile(t, filepath.Join(t.TempDir(), "m.conf"),
		"auth_plugin /x/go-auth.so\r\nauth_opt_"+strings.Join(options, "\r\nauth_opt_")), to)
	if err == nil {
		_, err = plan.Write(nil)
	}
	if err != nil {
		t.Fatal(err)
	}
	text := string(testenv.ReadFile(t, to.ConfigFile()))
	if strings.Contains(text, servers.Password) {
		t.Errorf("the password is still in\n%s", text)
	}
	return serveUnmounted(t, text) // As in go-auth, the backends would see a mount point.
}

// shell returns a function that gives text to the client of a database.
func shell(t *testing.T, name string, args ...string) func(string) {
	return func(text string) {
		t.Helper()
		cmd := testenv.Command(t, name, args...)
		cmd.Stdin = strings.NewReader(text)
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}
}

func passwordFile(t *testing.T) string {
	return testenv.WriteFile(t, filepath.Join(t.TempDir(), "password"), servers.Password)
}

func TestACLsComeFromPostgreSQL(t *testing.T) {
	t.Parallel()
	address := servers.PostgreSQL(t)
	u, _ := url.Parse(address)
	u.User = url.UserPassword(u.User.Username(), servers.Password)
	sql := shell(t, "psql", "-v", "ON_ERROR_STOP=1", u.String())
	sql(`CREATE TABLE users (name text, hash text, is_superuser bool);
		INSERT INTO users VALUES ('joe', '` + sha512 + `', false), ('root', '` + sha256 + `', true);
		CREATE TABLE acl (name text, topic text, rw int);
		INSERT INTO acl VALUES ('joe', 'dev/%u/#', 7), ('joe', 'secret/#', 1), ('joe', NULL, 7);
		CREATE TABLE mqtt_acl (permission text, action text, topic text, qos text, retain int2);
		INSERT INTO mqtt_acl VALUES ('allow', 'all', 'dev/${username}/#', '0,1', NULL),
			('allow', 'publish', 'secret/#', NULL, 1)`)
	migrated(t, "backends postgres", "pg_host "+u.Hostname(), "pg_port "+u.Port(),
		"pg_user "+u.User.Username(), "pg_password "+servers.Password, "pg_dbname "+u.Path[1:],
		"pg_sslmode disable", "pg_userquery SELECT hash FROM users WHERE name = $1",
		"pg_superquery SELECT count(*) FROM users WHERE name = $1 AND is_superuser",
		"pg_aclquery SELECT topic FROM acl WHERE name = $1 AND rw & $2 > 0 AND $2 = $2",
	).contract(func() { sql("DELETE FROM acl") })
	s := serve(t, "auth_sql_url "+address, "auth_sql_password_file "+passwordFile(t),
		"auth_sql_query SELECT hash, is_superuser FROM users WHERE name = %u",
		"auth_sql_acl_query SELECT * FROM mqtt_acl")
	s.contract(func() { sql("UPDATE mqtt_acl SET permission = 'deny'") })
	sql("UPDATE mqtt_acl SET permission = 'maybe'")
	s.login("joe", mqtt.ServerUnavailable)
}

func TestACLsComeFromRedis(t *testing.T) {
	t.Parallel()
	u, _ := url.Parse(servers.Redis(t))
	redis := shell(t, "redis-cli", "-h", u.Hostname(), "-p", u.Port(), "-n", "1",
		"-a", servers.Password)
	redis(`MSET joe ` + sha512 + ` root ` + sha256 + ` root:su true
		SADD joe:rwacls dev/joe/#
		SADD joe:racls secret/#
		SADD common:sacls dev/%c/#
		HSET mqtt_user:joe password_hash ` + sha512 + `
		HSET mqtt_user:root password_hash ` + sha512 + ` is_superuser 1
		HSET mqtt_acl:joe dev/${clientid}/# all secret/# '{"action": "publish", "qos": 2}'
	`)
	s := migrated(t, "backends redis", "redis_host "+u.Hostname(), "redis_port "+u.Port(),
		"redis_password "+servers.Password)
	s.contract(func() { redis("DEL joe:rwacls common:sacls\n") })
	s.login("root:su", mqtt.NotAuthorized)
	s.login("joe:racls", mqtt.NotAuthorized)
	serve(t, "auth_redis_url redis://"+u.Host+"/1", "auth_redis_password_file "+passwordFile(t),
		"auth_redis_attributes is_superuser", "auth_redis_acl_key mqtt_acl:%u",
	).contract(func() { redis("DEL mqtt_acl:joe\n") })
}

func TestRedisIsReadAsByGoAuth(t *testing.T) {
	t.Parallel()
	u, _ := url.Parse(servers.Redis(t))
	redis := shell(t, "redis-cli", "-h", u.Hostname(), "-p", u.Port(), "-n", "1",
		"-a", servers.Password)
	redis("MSET joe " + sha512 + " joe:su true\nSADD joe:wacls own/%u old#\nSADD common:wacls all/%u\n")
	s := migrated(t, "backends redis", "redis_host "+u.Hostname(), "redis_port "+u.Port(),
		"redis_password "+servers.Password, "redis_disable_superuser true")
	joe := s.login("joe", 0)
	s.equal("a common set", joe.Publish("all/joe", "", 1), mqtt.NoMatchingSubscribers)
	s.equal("an own set", joe.Publish("own/joe", "", 1), mqtt.NotAuthorized)
}

func TestACLsComeFromLDAP(t *testing.T) {
	t.Parallel()
	ldif := "dn: " + servers.Suffix + "\nobjectClass: domain\ndc: example\n\n"
	for _, user := range []string{"joe", "root"} {
		ldif += "dn: uid=" + user + "," + servers.Suffix + "\nobjectClass: inetOrgPerson\nuid: " +
			user + "\ncn: " + user + "\nsn: x\nuserPassword: secret\n\n"
	}
	for name, rights := range map[string]string{
		"own":  "description: dev/joe/#\ndescription: old#",
		"read": "description: secret/#\nou: 1", "odd": "description: #\nou: all",
	} {
		ldif += "dn: cn=" + name + "," + servers.Suffix + "\nobjectClass: groupOfNames\n" +
			"cn: " + name + "\nmember: uid=joe," + servers.Suffix + "\n" + rights + "\n\n"
	}
	address := servers.LDAP(t, ldif).URL
	conn, err := ldap.DialURL(address)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	revoke := func() {
		err := errors.Join(conn.Bind(servers.RootDN, servers.Password),
			conn.Del(ldap.NewDelRequest("cn=own,"+servers.Suffix, nil)))
		if err != nil {
			t.Fatal(err)
		}
	}
	migrated(t, "backends ldap", "ldap_url "+address, "ldap_bind_dn "+servers.RootDN,
		"ldap_bind_password "+servers.Password, "ldap_user_dn "+servers.Suffix,
		"ldap_user_filter (uid=%s)", "ldap_superuser_filter (&(uid=%s)(cn=root))",
		"ldap_group_dn "+servers.Suffix, "ldap_group_filter (member=uid=%s,"+servers.Suffix+")",
		"ldap_acl_topic_pattern_attribute description", "ldap_acl_acc_attribute ou",
	).contract(revoke)
}
