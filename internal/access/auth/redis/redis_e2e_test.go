//go:build e2e

package redis

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"encoding/pem"
	"io"
	"net"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"testing"

	redigo "github.com/gomodule/redigo/redis"
	"github.com/redis/rueidis"

	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/testkit/servers"
)

// redis starts a server. In its database 2, joe has the password JOE. It returns the address and a
// connection of the administrator.
func redis(t *testing.T) (address string, admin redigo.Conn) {
	t.Helper()
	u, err := url.Parse(servers.Redis(t))
	if err != nil {
		t.Fatal(err)
	}
	admin, err = redigo.DialContext(t.Context(), "tcp", u.Host,
		redigo.DialPassword(servers.Password), redigo.DialDatabase(2))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = admin.Close() })
	hash, err := auth.NewHash(auth.PBKDF2, 10, []byte("JOE"))
	if err != nil {
		t.Fatal(err)
	}
	must(t, admin, "HSET", "mqtt_user:joe", DefaultField, hash.String())
	return u.Host, admin
}

func must(t *testing.T, c redigo.Conn, command string, args ...any) {
	t.Helper()
	if _, err := c.Do(command, args...); err != nil {
		t.Fatalf("%s: %v", command, err)
	}
}

func TestConnectionsThatTheServerClosedAreReplaced(t *testing.T) {
	t.Parallel()
	address, admin := redis(t)
	b := backend(t, Options{URL: "redis://" + address + "/2", Password: servers.Password})
	var releases []func()
	for range maxConnections {
		release, err := b.connections.Acquire(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		releases = append(releases, release)
	}
	var idle []redigo.Conn
	for range maxConnections {
		c, err := b.pool.GetContext(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		idle = append(idle, c)
	}
	for i := range idle {
		_ = idle[i].Close()
		releases[i]()
	}
	if n := b.pool.IdleCount(); n != maxConnections {
		t.Fatalf("%d idle connections", n)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_ = joe(ctx, b)
	if n := b.pool.IdleCount(); n < maxConnections-1 {
		t.Errorf("who gave up cost all connections but %d", n)
	}
	must(t, admin, "CLIENT", "KILL", "TYPE", "normal", "SKIPME", "yes")
	if err := joe(t.Context(), b); err != nil {
		t.Error(err)
	}
}

func TestTheBrokerLogsInToRedis(t *testing.T) {
	t.Parallel()
	address, admin := redis(t)
	must(t, admin, "ACL", "SETUSER", "ann", "on", ">PW", "~mqtt_user:*", "+hmget", "+select")
	must(t, admin, "ACL", "SETUSER", "free", "on", "nopass", "~mqtt_user:*", "+hmget", "+select")
	must(t, admin, "ACL", "SETUSER", "elsewhere", "on", "nopass", "~other:*", "+hmget", "+select")
	for _, c := range []struct{ user, password, want string }{
		{"", servers.Password, ""},
		{"", "", "NOAUTH"},
		{"ann@", "PW", ""},
		{"ann@", "pw", "WRONGPASS"},
		{"ann@", "", "WRONGPASS"},
		{"bob@", "PW", "WRONGPASS"},
		{"free@", "", ""},
		{"elsewhere@", "", "NOPERM"},
	} {
		err := joe(t.Context(),
			backend(t, Options{URL: "redis://" + c.user + address + "/2", Password: c.password}))
		if c.want == "" && err != nil ||
			c.want != "" && (err == nil || !strings.HasPrefix(err.Error(), c.want)) {
			t.Errorf("%s, password %q: %v; want %q", c.user, c.password, err, c.want)
		}
	}
}

func TestRedisIsAskedOverTLS(t *testing.T) {
	t.Parallel()
	address, _ := redis(t)
	web := httptest.NewTLSServer(nil) // for its certificate, which is valid for 127.0.0.1
	defer web.Close()
	l := serve(t, func(c net.Conn) {
		up, err := net.Dial("tcp", address)
		if err != nil {
			t.Error(err)
			return
		}
		secure := tls.Server(c, &tls.Config{Certificates: web.TLS.Certificates})
		var done sync.WaitGroup
		done.Go(func() { _, _ = io.Copy(secure, up); _ = secure.Close() })
		_, _ = io.Copy(up, secure)
		_ = up.Close()
		done.Wait()
	})
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: web.Certificate().Raw})
	o := Options{URL: "rediss://" + l + "/2", Password: servers.Password, CA: ca}
	if err := joe(t.Context(), backend(t, o)); err != nil {
		t.Error(err)
	}
	o.CA = nil
	if err := joe(t.Context(), backend(t, o)); err == nil ||
		!strings.Contains(err.Error(), "certificate") {
		t.Errorf("with a certificate of nobody's: %v", err)
	}
}

func TestClientsAreLookedUpInRedis(t *testing.T) {
	t.Parallel()
	address := servers.Redis(t)
	u, err := url.Parse(address)
	if err != nil {
		t.Fatal(err)
	}
	db, err := rueidis.NewClient(rueidis.ClientOption{
		InitAddress: []string{u.Host}, Password: servers.Password, ForceSingleClient: true,
		DisableCache: true, SelectDB: 3,
	})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	do := func(args ...string) {
		t.Helper()
		if err := db.Do(t.Context(), db.B().Arbitrary(args...).Build()).Error(); err != nil {
			t.Fatal(err)
		}
	}
	hash, err := auth.NewHash(auth.PBKDF2, 10, []byte("JOE"))
	if err != nil {
		t.Fatal(err)
	}
	do("HSET", "u:joe", "hash", hash.String(), "groups", "ops, staff", "site", "x")
	do("HSET", "u:plain", "hash", "PLAIN")
	do("SET", "u:text", "x")
	o := Options{
		URL: address + "/3", Password: servers.Password, Key: "u:%u", Field: "hash",
		Attributes: []string{"groups", "site", "none"},
	}
	b := backend(t, o)
	check := func(b *Backend, user, password string) (auth.Answer, error) {
		return b.Check(t.Context(), &auth.Request{Client: client(user), Password: []byte(password)})
	}
	for _, c := range []struct {
		user, password string
		want           auth.Verdict
	}{
		{"joe", "JOE", auth.Allow},
		{"joe", "joe", auth.Deny},
		{"bob", "x", auth.NotMine},
		{"", "x", auth.NotMine},
		{"joe\r\nDEL u:joe", "JOE", auth.NotMine},
		{"*", "JOE", auth.NotMine},
	} {
		if a, err := check(b, c.user, c.password); err != nil || a.Verdict != c.want {
			t.Errorf("%q, %s: %v, %v; want %v", c.user, c.password, a.Verdict, err, c.want)
		}
	}
	for _, user := range []string{"plain", "text"} {
		if a, err := check(b, user, "PLAIN"); err == nil || strings.Contains(err.Error(), "PLAIN") {
			t.Errorf("%s: %v, %v", user, a.Verdict, err)
		}
	}
	a, err := check(b, "joe", "JOE")
	got, _ := json.Marshal(a.Attributes)
	if err != nil || string(got) != `{"groups":["ops","staff"],"site":["x"]}` {
		t.Errorf("attributes %s, %v", got, err)
	}
	var done sync.WaitGroup
	for range 50 {
		done.Go(func() {
			if a, err := check(b, "joe", "JOE"); err != nil || a.Verdict != auth.Allow {
				t.Errorf("one of many: %v, %v", a.Verdict, err)
			}
		})
	}
	done.Wait()
	for _, change := range []struct {
		command []string
		want    bool
	}{{
		[]string{"HSET", "u:joe", "site", "y"}, true,
	}, {[]string{"HSET", "u:joe", "hash", "x"}, false}, {[]string{"DEL", "u:joe"}, false}} {
		do(change.command...)
		if ok, err := b.Recheck(t.Context(), client("joe"), a.Proof); ok != change.want ||
			err != nil {
			t.Errorf("recheck after %q: %v, %v; want %v", change.command, ok, err, change.want)
		}
	}
	o.Password = "guess"
	if a, err := check(backend(t, o), "joe", "JOE"); err == nil ||
		strings.Contains(err.Error(), "guess") {
		t.Errorf("with a wrong password for Redis: %v, %v", a.Verdict, err)
	}
}
