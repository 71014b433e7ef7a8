//go:build e2e && unix

package flows

import (
	"crypto/tls"
	"database/sql"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"github.com/go-sql-driver/mysql"
	redigo "github.com/gomodule/redigo/redis"
	_ "github.com/jackc/pgx/v5/stdlib"

	"github.com/uniomq/unio/internal/testkit/servers"
)

const (
	password = "\npassword_file = 'DIR/password'"
	login    = "\nusername = 'mqtt'" + password
)

func connector(kind, url string) string { return fmt.Sprintf("type = '%s'\nurl = %q", kind, url) }

func (w *world) hostOf(text string) string {
	u, err := url.Parse(text)
	w.must(err)
	return u.Host
}

// database is the test's own connection to a database.
type database struct {
	*world
	db *sql.DB
}

func (w *world) open(driver, source string, statements ...string) database {
	db, err := sql.Open(driver, source)
	w.must(err)
	w.t.Cleanup(func() { _ = db.Close() })
	db.SetMaxOpenConns(1)
	d := database{w, db}
	for _, s := range statements {
		d.exec(s)
	}
	return d
}

func (d database) exec(statement string) {
	_, err := d.db.Exec(statement)
	d.must(err)
}

func (d database) reader(query string) func() string {
	return func() string {
		rows, err := d.db.Query(query)
		d.must(err)
		defer rows.Close()
		var all []string
		for rows.Next() {
			var n string
			d.must(rows.Scan(&n))
			all = append(all, n)
		}
		d.must(rows.Err())
		return strings.Join(all, " ")
	}
}

// target returns a target with the table t. A row counts only if its bytes are intact: in b some
// that are no text, and in c some that look like an escape.
func (d database) target(name, url, values, intact string) *target {
	return &target{
		name: name, connector: connector("sql", url),
		columns: ", hexstr2bin('00ff27') AS b, hexstr2bin('5c783431') AS c",
		action: `statement = "INSERT INTO t (id, n, v, b, c, x) ` +
			`VALUES (${id}, ${n}, ${v}, ${b}, ${c}, ` + values + `)"`,
		content: d.reader("SELECT n FROM t WHERE " + intact),
		ids:     d.reader("SELECT n FROM t GROUP BY n, id"),
		bad:     []message{{"v": "x"}, {"v": -1}},
		faults: []trouble{
			d.trouble("exist|no such", "ALTER TABLE t RENAME TO u", "ALTER TABLE u RENAME TO t"),
		},
	}
}

func (d database) trouble(cause, begin, end string) trouble {
	return trouble{cause: cause, set: func(on bool) {
		if on {
			d.exec(begin)
		} else {
			d.exec(end)
		}
	}}
}

// anew makes a trouble that holds only for new connections to a server hold for all of them. Those
// keep it after its end.
func (w *world) anew(address string, t trouble) trouble {
	return trouble{cause: t.cause, set: func(on bool) {
		if t.set(on); on {
			w.drop(address)
		}
	}}
}

func (w *world) postgres() *target {
	at := servers.PostgreSQL(w.t)
	host := w.hostOf(at)
	w.secured.Store(host, true)
	d := w.open("pgx", at+"&password="+servers.Password, "CREATE DOMAIN bytes AS bytea",
		"CREATE TABLE t (id text, n int, v int CHECK (v > 0), b bytes, c bytea, x text) "+
			"PARTITION BY LIST (x)", "CREATE TABLE p PARTITION OF t FOR VALUES IN ('t')",
		"CREATE USER flow PASSWORD '"+servers.Password+"'", "GRANT INSERT ON t TO flow")
	to := d.target("postgres", strings.Replace(at, "mqtt@", "flow@", 1), "${place}",
		`b = '\x00ff27' AND c = '\x5c783431'`)
	to.connector += password
	to.doubtful = []message{{"to": "u"}}
	to.throttles = []trouble{w.anew(host, d.trouble("too many connections",
		"ALTER USER flow CONNECTION LIMIT 0", "ALTER USER flow CONNECTION LIMIT -1"))}
	to.faults = append(to.faults,
		d.trouble("no partition", "ALTER TABLE t DETACH PARTITION p",
			"ALTER TABLE t ATTACH PARTITION p FOR VALUES IN ('t')"),
		d.trouble("denied", "REVOKE INSERT ON t FROM flow", "GRANT INSERT ON t TO flow"))
	to.failovers = []trouble{w.anew(host, d.trouble("read-only",
		"ALTER USER flow SET default_transaction_read_only = on", "ALTER USER flow RESET ALL"))}
	return to
}

func (w *world) mariaDB() *target {
	return w.likeMySQL("mariadb", servers.SecureMariaDB(w.t, w.pem), "tx_read_only")
}

func (w *world) mySQL() *target {
	return w.likeMySQL("mysql", servers.Conda(*conda).MySQL(w.t, w.pem), "transaction_read_only")
}

func (w *world) likeMySQL(name, at, readOnly string) *target {
	w.must(mysql.RegisterTLSConfig("gate",
		&tls.Config{RootCAs: w.tls.ClientCAs, Certificates: w.tls.Certificates}))
	host := w.hostOf(at)
	d := w.open("mysql", "mqtt:"+servers.Password+"@tcp("+host+")/mqtt?tls=gate",
		"CREATE TABLE t (id text, n int, v int, b blob, c blob, x date, CHECK (v > 0)) "+
			"PARTITION BY RANGE (v) (PARTITION p VALUES LESS THAN (2))",
		"CREATE USER flow IDENTIFIED BY '"+servers.Password+"' REQUIRE X509",
		"GRANT INSERT ON mqtt.* TO flow", "SET GLOBAL max_allowed_packet = 65536")
	to := d.target(name, strings.Replace(at, "mqtt@", "flow@", 1),
		"STR_TO_DATE(concat('2020-01-0', ${text}), '%Y-%m-%d')",
		"b = x'00ff27' AND c = x'5c783431'")
	to.connector += password
	to.bad = append(to.bad, message{"text": "{oops"})
	to.doubtful = []message{{"v": 2}, {"text": strings.Repeat("1", 1<<17)}}
	to.throttles = []trouble{w.anew(host, d.trouble("has exceeded",
		"ALTER USER flow WITH MAX_QUERIES_PER_HOUR 1",
		"ALTER USER flow WITH MAX_QUERIES_PER_HOUR 0"))}
	to.failovers = []trouble{w.anew(host, d.trouble("READ ONLY",
		"SET GLOBAL "+readOnly+" = 1", "SET GLOBAL "+readOnly+" = 0"))}
	return to
}

func (w *world) sqlite() *target {
	d := w.open("sqlite3", "file:"+w.dir+"/a.db", "PRAGMA journal_mode = wal",
		"CREATE TABLE known (v int PRIMARY KEY)", "INSERT INTO known VALUES (1)",
		"CREATE TABLE t (id text, n int, b blob, c any, x text, "+
			"v int CHECK (v > 0) REFERENCES known DEFERRABLE INITIALLY DEFERRED) STRICT")
	to := d.target("sqlite", "sqlite:DIR/a.db", "json(${text})", `b = x'00ff27' AND c = '\x41'`)
	to.local, to.bad = true, append(to.bad, message{"text": "{oops"}, message{"v": 2})
	if *doubts { // it waits for 5 s
		to.throttles = []trouble{d.trouble("locked", "BEGIN IMMEDIATE", "COMMIT")}
	}
	return to
}

func (w *world) redis() *target {
	dial := func(at string) func(name string, args ...any) any {
		c, err := redigo.DialURL(at, redigo.DialPassword(servers.Password))
		w.must(err)
		w.t.Cleanup(func() { _ = c.Close() })
		return func(name string, args ...any) any {
			answer, err := c.Do(name, args...)
			w.must(err)
			return answer
		}
	}
	old, next := servers.Redis(w.t), servers.Redis(w.t)
	primary, standby := dial(old), dial(next)
	primary("SET", "text", "no list")
	setting := func(cause, name string) []trouble {
		return []trouble{{cause: cause, set: func(on bool) { primary("CONFIG", "SET", name, on) }}}
	}
	return &target{
		name: "redis", action: "command = ['RPUSH', '${place}', '${n}']",
		connector: connector("redis", "rediss://"+w.secure(w.hostOf(old))) + password,
		content: func() string {
			return fmt.Sprintf("%s %s",
				primary("LRANGE", "t", 0, -1), standby("LRANGE", "t", 0, -1))
		},
		bad:       []message{{"to": "text"}},
		throttles: setting("OOM", "maxmemory"),
		faults:    setting("NOREPLICAS", "min-replicas-to-write"),
		failovers: []trouble{{cause: "READONLY", set: func(on bool) {
			if host, port, _ := strings.Cut(w.hostOf(next), ":"); on {
				primary("REPLICAOF", host, port) // without the password it keeps its data
			} else {
				w.routes.Store(w.hostOf(old), w.hostOf(next))
			}
		}}},
	}
}

func (w *world) file() *target {
	path := filepath.Join(w.dir, "lines")
	return &target{
		name: "file", connector: "type = 'file'\npath = 'DIR/lines'", local: true,
		content: func() string {
			rotated, _ := os.ReadFile(path + ".1") // each may come later
			text, _ := os.ReadFile(path)
			return string(rotated) + string(text)
		},
		faults: []trouble{{cause: "lines", set: func(on bool) {
			if on {
				w.must(os.Rename(path, path+".1"))
				w.must(os.Mkdir(path, 0o700))
			} else {
				w.must(os.Remove(path))
			}
		}}},
	}
}
