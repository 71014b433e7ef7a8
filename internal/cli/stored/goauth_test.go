//go:build unix

package stored_test

import (
	"crypto/hmac"
	"crypto/sha256"
	"database/sql"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/uniomq/unio"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/internal/testkit/uniotest"
	"github.com/uniomq/unio/mqtt"
)

// These are hashes of "pw", and one of "secret".
const (
	pbkdf2Hash = "PBKDF2$sha512$1000$MDEyMzQ1Njc4OWFiY2RlZg==$bk6AzDNPufwraG/VjmAl+642J4ug0Z1+aNrlKzX8aHw="
	utf8Hash   = "PBKDF2$sha512$1000$0123456789abcdef$bk6AzDNPufwraG/VjmAl+642J4ug0Z1+aNrlKzX8aHw="
	phcHash    = "$pbkdf2-sha512$i=1000,l=32$MDEyMzQ1Njc4OWFiY2RlZg$bk6AzDNPufwraG/VjmAl+642J4ug0Z1+aNrlKzX8aHw"
	bcryptHash = "$2b$04$abcdefghijklmnopqrstuuyvPXIbu7xe6/CED2DzX8z6Si09MlzlW"
	secretHash = "PBKDF2$sha512$10$c2FsdHNhbHQ=$Ac8PZxYZTQNnBW6qcjEdl9XfuNHcv69w0l+PHUeBTjA="
)

const (
	filesOptions = "backends files;files_password_path DIR/passwords;files_acl_path DIR/acl;"
	sqlOptions   = "backends sqlite;sqlite_source DIR/users.db;" +
		"sqlite_userquery SELECT hash FROM users WHERE name = ?;"
	aclQuery = "sqlite_aclquery SELECT topic FROM acl WHERE name = ? AND ? > 0;"
	tables   = "CREATE TABLE users (name, hash, admin BOOLEAN); CREATE TABLE acl (name, topic);"
)

// A migratedBroker runs with the result of 'unio migrate'. Its first listener had go-auth, and its
// second one is open.
type migratedBroker struct {
	*testing.T
	*uniotest.Node
	report string
	log    *testenv.Buffer
	to     string
}

func createDatabase(t *testing.T, path, statements string) {
	t.Helper()
	db, err := sql.Open("sqlite3", path)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if _, err := db.ExecContext(t.Context(), tables+statements); err != nil {
		t.Fatal(err)
	}
}

func userRow(name, hash string) string {
	return fmt.Sprintf("INSERT INTO users VALUES ('%s', '%s', true);", name, hash)
}

// migrateGoAuth migrates options that are separated by semicolons, and starts the broker. The
// plugin's file has an unusual name, and the listener allows anonymous clients. lines are further
// options of that listener.
func migrateGoAuth(
	t *testing.T, options string, texts map[string]string, lines ...string,
) migratedBroker {
	t.Helper()
	sockets := testenv.ShortDir(t)
	all := map[string]string{"mosquitto.conf": "per_listener_settings true\n" +
		"listener 0 " + sockets + "/a\nauth_plugin /opt/auth.so\nauth_opt_" +
		strings.ReplaceAll(strings.TrimSuffix(options, ";"), ";", "\nauth_opt_") +
		"\nallow_anonymous true\n" + strings.Join(lines, "\n") +
		"\nlistener 0 " + sockets + "/b\nallow_anonymous true\n"}
	maps.Copy(all, texts)
	dir, conf := install(t, all)
	if statements := texts["users.sql"]; statements != "" {
		createDatabase(t, filepath.Join(dir, "users.db"), statements)
	}
	b := migratedBroker{T: t, log: new(testenv.Buffer), to: dir + "-unio"}
	told(t, 0, "migrate", "--check", "--to", b.to, conf)
	b.report, _ = told(t, 0, "migrate", "--to", b.to, conf)
	b.Node = uniotest.Start(t, b.config(), slog.New(slog.NewTextHandler(b.log, nil)))
	return b
}

func (b migratedBroker) config() *config.Config {
	b.Helper()
	cfg, err := config.Check(filepath.Join(b.to, "unio.conf"))
	if err != nil {
		b.Fatal(err)
	}
	return cfg
}

func (b migratedBroker) connect(
	id, user, password string, want mqtt.ReasonCode,
) *servertest.Client {
	b.Helper()
	c, ack := servertest.Connect(b.T, b.Addrs()[0], mqtt.Connect{
		Version: mqtt.V5, CleanStart: true, ClientID: id, Username: user, HasUsername: user != "",
		Password: []byte(password), HasPassword: password != "",
	})
	if ack.Reason != want {
		b.Fatalf("%q with %q: got %v, want %v\n%s", user, password, ack.Reason, want, b.log)
	}
	return c
}

// expect checks rights such as "write a", "subscribe a/+" and "read a", which it has subscribed to.
// A right that begins with ! must be denied.
func (b migratedBroker) expect(c *servertest.Client, rights ...string) {
	b.Helper()
	for _, right := range rights {
		action, topic, _ := strings.Cut(strings.TrimPrefix(right, "!"), " ")
		var allowed bool
		switch action {
		case "write":
			allowed = c.Publish(topic, "", 1) != mqtt.NotAuthorized
		case "subscribe":
			code, err := c.TrySubscribe(topic, 0)
			allowed = err == nil && code != mqtt.NotAuthorized
		default:
			c.Ping()
			publisher := servertest.MustConnect(b.T, b.Addrs()[1],
				mqtt.Connect{Version: mqtt.V5, CleanStart: true})
			publisher.Publish(topic, "", 1)
			allowed = len(c.Ping()) > 0
		}
		if allowed == (right[0] == '!') {
			b.Errorf("%s does not hold", right)
		}
	}
}

func TestGoAuthsFilesGiveTheSameRights(t *testing.T) {
	t.Parallel()
	b := migrateGoAuth(t, filesOptions, map[string]string{
		"passwords": "ann:" + pbkdf2Hash + "\nbob:" + phcHash + "\neve:" + bcryptHash,
		"acl": "topic read news\ntopic deny plant/keys\npattern deny home/%u/door\ntopic old#\n" +
			"user ann\ntopic readwrite plant/#\ntopic home/#\n" +
			"user bob\ntopic subscribe plant/+\ntopic read plant/a\n",
	})
	b.expect(b.connect("1", "ann", "pw", 0), "subscribe news", "read news", "!write news",
		"subscribe plant/#", "read plant/a", "!read plant/keys", "!write plant/keys",
		"write home/ann/lamp", "!write home/ann/door", "!subscribe #", "!subscribe $share/g/news")
	b.expect(b.connect("2", "bob", "pw", 0), "subscribe plant/+", "read plant/a", "!read plant/b")
	b.expect(b.connect("3+", "ann", "pw", 0), "!write plant/a", "!subscribe news")
	b.connect("4", "eve", "pw", mqtt.NotAuthorized)
	b.connect("5", "", "", mqtt.NotAuthorized)
	for _, want := range []string{
		"passwords:3: is now a comment", "acl:4: the line has no effect",
		"mosquitto.conf:7: allow_anonymous: is now false",
	} {
		if !strings.Contains(b.report, want) {
			t.Errorf("no %q in\n%s", want, b.report)
		}
	}
	servertest.Write(t, filepath.Join(b.to, "acl"), "topic deny plant/keys\n")
	if _, err := unio.CheckFiles(b.config()); !strings.Contains(fmt.Sprint(err), "format go-auth") {
		t.Errorf("an ACL file that has lost its first line: %v", err)
	}
}

func TestOnlyTheHashesOfGoAuthsHasherLogIn(t *testing.T) {
	t.Parallel()
	hashes := map[string]string{
		"plain": pbkdf2Hash, "phc": phcHash, "utf8": utf8Hash, "bcrypt": bcryptHash,
	}
	texts := map[string]string{"acl": "pattern #"}
	for user, hash := range hashes {
		texts["passwords"] += user + ":" + hash + "\n"
		texts["users.sql"] += userRow(user, hash) + userRow(user, secretHash)
	}
	for hasher, users := range map[string][]string{
		"hasher pbkdf2": {"plain", "phc"}, "hasher bcrypt": {"bcrypt"},
		"hasher_salt_encoding utf-8": {"utf8"},
	} {
		for _, options := range []string{filesOptions, sqlOptions} {
			b := migrateGoAuth(t, options+hasher, texts)
			for user := range hashes {
				want := mqtt.NotAuthorized
				if slices.Contains(users, user) {
					want = mqtt.Success
				}
				b.connect(user, user, "pw", want)
			}
		}
	}
}

func TestTextInTheQueriesOfGoAuthStaysText(t *testing.T) {
	t.Parallel()
	b := migrateGoAuth(t, sqlOptions+
		"sqlite_aclquery SELECT 'meters/%c/#' FROM users WHERE name = ? AND ? > 0;"+
		"sqlite_superquery SELECT count(*) FROM users WHERE name = ? AND name LIKE '%admin%'",
		map[string]string{"users.sql": userRow("ann", pbkdf2Hash) + userRow("an-admin", phcHash)})
	b.expect(b.connect("m1", "ann", "pw", 0), "write meters/m1/a", "!write meters/m2/a")
	b.expect(b.connect("m1/a", "ann", "pw", 0), "!write meters/m1/a/b")
	b.expect(b.connect("m2", "an-admin", "pw", 0), "write meters/m1/a")
}

func TestAnInvalidRowAllowsNothingAndIsReported(t *testing.T) {
	t.Parallel()
	b := migrateGoAuth(t,
		sqlOptions+aclQuery+"sqlite_superquery SELECT admin FROM users WHERE name = ?",
		map[string]string{"users.sql": userRow("ann", pbkdf2Hash) +
			"INSERT INTO acl VALUES ('ann', 'plant/#'), ('ann', 'old#'), ('ann', '+/x');"})
	// A boolean is not a count, so ann is no superuser.
	b.expect(b.connect("1", "ann", "pw", 0), "write plant/a", "!write old", "write $a/x",
		"!subscribe $share/g/plant/a")
	if !strings.Contains(b.log.String(), `old#\" allows nothing`) {
		t.Errorf("the log is\n%s", b.log)
	}
}

func TestOneBackendOfGoAuthIsEnough(t *testing.T) {
	t.Parallel()
	b := migrateGoAuth(t, filesOptions+sqlOptions+aclQuery+"backends files, sqlite",
		map[string]string{
			"passwords": "ann:" + secretHash,
			"acl":       "user ann\ntopic a/#\ntopic deny +/x\nuser bob\ntopic #\n",
			"users.sql": userRow("ann", pbkdf2Hash) + userRow("bob", pbkdf2Hash) +
				"INSERT INTO acl VALUES ('ann', 'b/#');",
		})
	b.connect("1", "ann", "secret", 0)
	b.connect("2", "ann", "wrong", mqtt.NotAuthorized)
	b.expect(b.connect("3", "ann", "pw", 0), "write a/y", "!write a/x", "write b/x", "!write c")
	b.expect(b.connect("4", "bob", "pw", 0), "!write c")
}

// serviceOptions starts a service that lets everybody in, allows plant/#, and knows no superuser.
// It refuses requests with other fields than those of go-auth, or without the header authorization.
func serviceOptions(t *testing.T, prefix, method, authorization string) string {
	fields := map[string]string{
		"http/login": "clientid password username", "http/topic": "acc clientid topic username",
		"jwt/login": "username", "jwt/topic": "acc clientid topic username",
	}
	web := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var q map[string]any
		_ = json.NewDecoder(r.Body).Decode(&q)
		names := strings.Join(slices.Sorted(maps.Keys(q)), " ")
		ok := names == fields[prefix+r.URL.Path] && r.Method == method &&
			r.Header.Get("Authorization") == authorization &&
			(q["topic"] == nil || strings.HasPrefix(q["topic"].(string), "plant/"))
		response := map[string]any{"error": "an ordinary user"}
		if ok {
			response = map[string]any{"Ok": true}
		}
		_ = json.NewEncoder(w).Encode(response)
	}))
	t.Cleanup(web.Close)
	u, _ := url.Parse(web.URL)
	return "backends " + prefix + ";" + strings.ReplaceAll("@host 127.0.0.1;@port "+u.Port()+
		";@with_tls true;@getuser_uri /login;@superuser_uri /admin;@aclcheck_uri /topic;"+
		"@response_mode json;", "@", prefix+"_")
}

func TestAServiceIsAskedAsByGoAuth(t *testing.T) {
	t.Parallel()
	for _, method := range []string{"POST", "GET", "PUT"} {
		b := migrateGoAuth(t, serviceOptions(t, "http", method, "")+"http_method "+method, nil)
		b.expect(b.connect("1", "ann", "pw", 0), "write plant/a", "!write other",
			"subscribe plant/#", "read plant/a", "!subscribe $share/g/plant/a")
		b.connect("2", "", "", mqtt.NotAuthorized)
		b.connect("3", "ann", "", mqtt.NotAuthorized)
	}
}

// The times at which tokens expire.
const longAgo, farAhead = 1_000_000_000, 4_000_000_000

func signedToken(user, secret string, expires int64) string {
	encode := base64.RawURLEncoding.EncodeToString
	text := encode([]byte(`{"alg":"HS256"}`)) + "." +
		encode(fmt.Appendf(nil, `{"sub":%q,"exp":%d}`, user, expires))
	mac := hmac.New(sha256.New, []byte(secret))
	mac.Write([]byte(text))
	return text + "." + encode(mac.Sum(nil))
}

func TestATokenInTheUserNameGoesToTheService(t *testing.T) {
	t.Parallel()
	token := signedToken("ann", "key", farAhead)
	b := migrateGoAuth(t, serviceOptions(t, "jwt", "POST", "Bearer "+token)+
		"jwt_mode remote;jwt_parse_token true;jwt_secret key", nil)
	b.expect(b.connect("1", token, "any", 0), "write plant/a", "!write other")
	b.connect("2", signedToken("bob", "key", farAhead), "any", mqtt.NotAuthorized)
}

func TestATokenInTheUserNameGetsTheRightsOfItsUser(t *testing.T) {
	t.Parallel()
	for expiry, ifExpired := range map[string]mqtt.ReasonCode{
		"always": mqtt.NotAuthorized, "login": mqtt.NotAuthorized, "never": mqtt.Success,
	} {
		dir := testenv.ShortDir(t)
		createDatabase(t, dir+"/users.db", userRow("ann", "")+userRow("root", "")+userRow("+", "")+
			"INSERT INTO acl VALUES ('ann', 'home/%u/#'), ('+', 'home/%u/#');")
		const prefix = "auth_user_token_"
		b := migratedBroker{T: t, log: new(testenv.Buffer), Node: uniotest.Start(t,
			servertest.Configure(t, prefix+"secret_file "+testenv.WriteFile(t, dir+"/key", "key\n"),
				prefix+"check_expiry "+expiry, prefix+"sql_url sqlite:"+dir+"/users.db",
				prefix+"sql_query SELECT count(*) FROM users WHERE name = %u",
				prefix+"sql_superuser_query SELECT %u = 'root'",
				prefix+"sql_acl_query SELECT topic FROM acl WHERE name = %u AND %r = 2"), nil)}
		as := func(user string) *servertest.Client {
			return b.connect("id", signedToken(user, "key", farAhead), "any", 0)
		}
		b.expect(as("ann"), "write home/ann/a", "!write home/bob/a")
		b.expect(as("root"), "write home/bob/a")
		b.expect(as("+"), "!write home/bob/a")
		b.connect("1", signedToken("ann", "key", longAgo), "any", ifExpired)
		b.connect("2", signedToken("ann", "other", farAhead), "any", mqtt.NotAuthorized)
		b.connect("3", signedToken("eve", "key", farAhead), "any", mqtt.NotAuthorized)
		b.connect("4", "ann", "any", mqtt.NotAuthorized)
	}
}

func TestWhatCannotBeCarriedOverHasItsLine(t *testing.T) {
	t.Parallel()
	const plugin = "listener 1883\nauth_plugin go-auth.so\ninclude_dir DIR/conf.d\n"
	for _, c := range []struct {
		options, want string
		status        int
	}{
		{"auth_opt_backends mongo", "conf.d/a.conf:1: auth_opt_backends: go-auth is not", exit.Plugin},
		{
			"auth_opt_backends files\nauth_opt_files_password_path DIR/passwords",
			`passwords:1: user "ann": expected PBKDF2`, exit.Invalid,
		},
	} {
		dir, conf := install(t, map[string]string{
			"mosquitto.conf": plugin, "conf.d/a.conf": c.options,
			"passwords": "ann:PBKDF2$sha512$cut",
		})
		for _, check := range []string{"--check", "--check=false"} {
			stdout, stderr := told(t, c.status, "migrate", check, "--to", dir+"-unio", conf)
			if !strings.Contains(stdout+stderr, c.want) {
				t.Errorf("%s: no %q in\n%s%s", check, c.want, stdout, stderr)
			}
		}
	}
}

func TestOnePluginWithTwoSetsOfOptionsIsNotConverted(t *testing.T) {
	t.Parallel()
	const plugin = "auth_plugin go-auth.so\nauth_opt_backends files\nauth_opt_files_password_path "
	for second, status := range map[string]int{"DIR/a": exit.OK, "DIR/b": exit.Plugin} {
		dir, conf := install(t, map[string]string{
			"mosquitto.conf": "per_listener_settings true\nlistener 1883\n" + plugin + "DIR/a\n" +
				"listener 1884\n" + plugin + second,
			"a": "ann:" + pbkdf2Hash, "b": "bob:" + pbkdf2Hash,
		})
		stdout, stderr := told(t, status, "migrate", "--check", "--to", dir+"-unio", conf)
		if strings.Contains(stdout+stderr, "loaded again") != (status != exit.OK) {
			t.Errorf("%s:\n%s%s", second, stdout, stderr)
		}
	}
}

func TestAColumnMayPadAHashOfBcrypt(t *testing.T) {
	t.Parallel()
	texts := map[string]string{"users.sql": userRow("ann", bcryptHash+"    ")}
	migrateGoAuth(t, sqlOptions+"hasher bcrypt", texts).connect("a", "ann", "pw", mqtt.Success)
}
