package flows_test

import (
	"context"
	"database/sql"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"
	redigo "github.com/gomodule/redigo/redis"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/stdlib"
	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	amqp "github.com/rabbitmq/amqp091-go"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/uniomq/unio/internal/auth/servers"
	"github.com/uniomq/unio/internal/flows"
	"github.com/uniomq/unio/internal/servertest"
)

const messages = 300

// put has a flow put messages into a target. Every hundredth one has a number that is none, so no
// table takes it.
func put(t *testing.T, connector, action string) *site {
	t.Helper()
	dir := t.TempDir()
	secrets := map[string]string{"password": servers.Password + "\n", "guest": "guest"}
	for name, text := range secrets {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	s := begin(t, dir, strings.ReplaceAll(`
[connector.target]
`+connector+`

[flow.all]
sql = 'SELECT id, payload.n AS n, payload.text AS text, timestamp FROM "a"'

[[flow.all.action]]
connector = "target"
timeout = "10s"
`+action, "DIR", dir))
	for i := range messages {
		n := fmt.Sprint(i)
		if i%100 == 50 {
			n = `"none"`
		}
		s.publish("a", fmt.Sprintf(`{"n":%s,"text":"it's %d"}`, n, i))
	}
	return s
}

// wait waits until the target has got all messages but those that it has refused.
func wait(t *testing.T, s *site, refused int64) {
	t.Helper()
	s.until(func(a flows.ActionStatus, dead int) bool {
		return a.Sent == messages-refused && int64(dead) == refused
	})
}

// refuses expects that a result with a text of a size becomes a dead letter, and holds no other.
// It is called after wait.
func refuses(t *testing.T, s *site, size int, why string) {
	t.Helper()
	long := strings.Repeat("x", size)
	s.publish("a", fmt.Sprintf(`{"n":1,"text":%q}`, long))
	s.publish("a", `{"n":2,"text":"short"}`)
	s.until(func(a flows.ActionStatus, dead int) bool { return a.Sent == messages+1 && dead == 1 })
	if all, _, err := s.flows.Letters("all", 0, 1); err != nil ||
		!strings.Contains(all[0].Failures[0].Message, why) {
		t.Errorf("got %v, %v; want %s", all[0].Failures, err, why)
	}
}

const insert = `
statement = 'INSERT INTO t (id, n, text) VALUES (${id}, ${n}, ${text})'
`

func check(t *testing.T, db *sql.DB) {
	t.Helper()
	var rows, sum int
	var text string
	err := db.QueryRow("SELECT count(*), sum(n), max(text) FROM t").Scan(&rows, &sum, &text)
	if err != nil || rows != messages-3 || sum != messages*(messages-1)/2-450 || text != "it's 99" {
		t.Errorf("%d rows, the sum %d, the text %s, %v", rows, sum, text, err)
	}
}

func TestPostgreSQLGetsMessages(t *testing.T) {
	t.Parallel()
	at := servers.PostgreSQL(t)
	cfg, err := pgx.ParseConfig(at)
	if err != nil {
		t.Fatal(err)
	}
	cfg.Password = servers.Password
	db := stdlib.OpenDB(*cfg)
	defer db.Close()
	s := put(t, `type = "sql"
url = "`+at+`"
password_file = "DIR/password"`, insert)
	defer s.end()
	// The messages wait until somebody has made the table.
	if _, err := db.Exec("CREATE TABLE t (id text PRIMARY KEY, n int, text text)"); err != nil {
		t.Fatal(err)
	}
	wait(t, s, 3)
	check(t, db)
}

func TestMariaDBGetsMessages(t *testing.T) {
	t.Parallel()
	at := servers.MariaDB(t)
	u, err := url.Parse(at)
	if err != nil {
		t.Fatal(err)
	}
	cfg := mysql.NewConfig()
	cfg.User, cfg.Passwd, cfg.DBName = "mqtt", servers.Password, "mqtt"
	cfg.Net, cfg.Addr = "tcp", u.Host
	db, err := sql.Open("mysql", cfg.FormatDSN())
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if _, err := db.Exec(
		"CREATE TABLE t (id varchar(40) PRIMARY KEY, n int, text text)",
	); err != nil {
		t.Fatal(err)
	}
	s := put(t, `type = "sql"
url = "`+at+`"
password_file = "DIR/password"`, insert)
	defer s.end()
	wait(t, s, 3)
	check(t, db)
}

func TestSQLiteGetsMessages(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "a.db")
	db, err := sql.Open("sqlite3", "file:"+path)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	_, err = db.Exec(
		"CREATE TABLE t (id text PRIMARY KEY, n int CHECK (typeof(n) = 'integer'), text text)",
	)
	if err != nil {
		t.Fatal(err)
	}
	s := put(t, `type = "sql"
url = "sqlite:`+path+`"`, insert)
	defer s.end()
	wait(t, s, 3)
	check(t, db)
}

func TestRedisGetsMessages(t *testing.T) {
	t.Parallel()
	at := servers.Redis(t)
	s := put(t, `type = "redis"
url = "`+at+`"
password_file = "DIR/password"`, `
command = ["INCRBY", "sum", "${n}"]
batch = 1
`)
	defer s.end()
	wait(t, s, 3)
	c, err := redigo.DialURL(at, redigo.DialPassword(servers.Password))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if sum, err := redigo.Int(
		c.Do("GET", "sum"),
	); sum != messages*(messages-1)/2-450 ||
		err != nil {
		t.Errorf("the sum is %d, %v", sum, err)
	}
}

func TestKafkaGetsMessages(t *testing.T) {
	t.Parallel()
	k, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "plant"))
	if err != nil {
		t.Fatal(err)
	}
	defer k.Close()
	s := put(t, `type = "kafka"
servers = ["`+k.ListenAddrs()[0]+`"]`, `
topic = "plant"
key = "${text}"
value = "${n}"
`)
	defer s.end()
	wait(t, s, 0)
	c, err := kgo.NewClient(kgo.SeedBrokers(k.ListenAddrs()...), kgo.ConsumeTopics("plant"))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for n := 0; n < messages; {
		all := c.PollFetches(ctx)
		if err := all.Err(); err != nil {
			t.Fatal(err)
		}
		for _, r := range all.Records() {
			want := fmt.Sprint(n)
			if n%100 == 50 {
				want = "none"
			}
			if string(r.Value) != want || string(r.Key) != fmt.Sprintf("it's %d", n) ||
				len(r.Headers) != 1 {
				t.Fatalf("%d: %s, %s, %v", n, r.Value, r.Key, r.Headers)
			}
			n++
		}
	}
	refuses(t, s, 1<<20-100, "MESSAGE_TOO_LARGE")
}

func TestNATSGetsMessages(t *testing.T) {
	t.Parallel()
	n, err := server.NewServer(&server.Options{
		Host: "127.0.0.1", Port: -1, JetStream: true, StoreDir: t.TempDir(), NoSigs: true,
	})
	if err != nil {
		t.Fatal(err)
	}
	n.Start()
	defer n.WaitForShutdown()
	defer n.Shutdown()
	if !n.ReadyForConnections(time.Minute) {
		t.Fatal("the server does not start")
	}
	c, err := nats.Connect(n.ClientURL())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	js, err := jetstream.New(c)
	if err != nil {
		t.Fatal(err)
	}
	s := put(t, `type = "nats"
url = "`+n.ClientURL()+`"`, `
subject = "plant.x"
jetstream = true
`)
	defer s.end()
	// The messages wait until somebody has made the stream.
	stream, err := js.CreateStream(t.Context(), jetstream.StreamConfig{
		Name: "plant", Subjects: []string{"plant.*"}, MaxMsgSize: 1000,
	})
	if err != nil {
		t.Fatal(err)
	}
	wait(t, s, 0)
	if info, err := stream.Info(t.Context()); err != nil || info.State.Msgs != messages {
		t.Errorf("%+v, %v", info, err)
	}
	refuses(t, s, 2000, "size exceeds")
}

// It is not parallel, because its server takes its options from the environment.
func TestRabbitMQGetsMessages(t *testing.T) {
	t.Setenv("RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS", "-rabbit max_message_size 1000")
	at := servers.RabbitMQ(t)
	s := put(t, `type = "amqp"
url = "`+at+`"
password_file = "DIR/guest"`, `
routing_key = "plant"
`)
	defer s.end()
	var c *amqp.Connection
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	for until := time.Now().Add(time.Minute); c == nil; <-tick.C {
		var err error // the server listens before it can answer
		if c, err = amqp.Dial(strings.Replace(at, "guest@", "guest:guest@", 1)); err != nil &&
			time.Now().After(until) {
			t.Fatal(err)
		}
	}
	defer c.Close()
	ch, err := c.Channel()
	if err != nil {
		t.Fatal(err)
	}
	// The messages wait until somebody has made the queue.
	if _, err := ch.QueueDeclare("plant", true, false, false, false, nil); err != nil {
		t.Fatal(err)
	}
	wait(t, s, 0)
	q, err := ch.QueueDeclarePassive("plant", true, false, false, false, nil)
	if err != nil || q.Messages < messages {
		t.Errorf("%+v, %v", q, err)
	}
	refuses(t, s, 2000, "larger than")
}

// ask sends a query to a database that speaks HTTP, and returns the answer.
func ask(t *testing.T, to, body string) string {
	t.Helper()
	res, err := http.Post("http://mqtt:"+servers.Password+"@"+to, "", strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	answer, err := io.ReadAll(res.Body)
	if err != nil || res.StatusCode != http.StatusOK {
		t.Fatalf("%s: %s, %v", res.Status, answer, err)
	}
	return string(answer)
}

// putByHTTP is put for a database that lacks its table. It returns after the first attempt.
func putByHTTP(t *testing.T, format, to, action string) *site {
	t.Helper()
	s := put(t, fmt.Sprintf("type = 'http'\nformat = %q\nurl = 'http://%s'\nusername = 'mqtt'\n"+
		"password_file = 'DIR/password'", format, to), action)
	s.until(func(a flows.ActionStatus, dead int) bool { return a.Retries > 0 || dead > 3 })
	return s
}

func TestInfluxDBGetsMessages(t *testing.T) {
	t.Parallel()
	at := servers.InfluxDB(t)
	query := func(q string) string { return ask(t, at+"/query?db=t&q="+url.QueryEscape(q), "") }
	query("CREATE USER mqtt WITH PASSWORD '" + servers.Password + "' WITH ALL PRIVILEGES")
	s := putByHTTP(t, "influxdb", at+"/write?db=t", "body = 't,id=${id} n=${n}i ${timestamp}000000'")
	defer s.end()
	query("CREATE DATABASE t")
	wait(t, s, 3)
	if got := query("SELECT count(n) FROM t"); !strings.Contains(got, ",297]") {
		t.Error(got)
	}
}

func TestClickHouseGetsMessages(t *testing.T) {
	t.Parallel()
	at := servers.ClickHouse(t)
	s := putByHTTP(t, "clickhouse", at+"/?query=INSERT+INTO+t+FORMAT+JSONEachRow", "")
	defer s.end()
	ask(t, at, "CREATE TABLE t (id String, n UInt32, text FixedString(9), timestamp UInt64) "+
		"ENGINE = Memory")
	wait(t, s, 3)
	if got := ask(t, at, "SELECT count() FROM t"); got != "297\n" {
		t.Error(got)
	}
	s.publish("a", `{"n":1,"text":"longer than the column"}`)
	s.until(func(_ flows.ActionStatus, dead int) bool { return dead == 4 })
}

func TestAConnectorUsesAProxyForSOCKS(t *testing.T) {
	t.Parallel()
	to, proxy, dir := serve(t, ok), servers.SOCKS(t), t.TempDir()
	file := func(password string) string {
		name := filepath.Join(dir, "password")
		servertest.Write(t, name, password)
		return strings.Replace(toWeb(to, `SELECT payload FROM "a"`), "\n", fmt.Sprintf(
			"\nproxy = 'socks5://mqtt@%s'\nproxy_password_file = %q\n", proxy, name), 1)
	}
	s := begin(t, dir, file("wrong"))
	defer s.end()
	s.publish("a", "x")
	s.until(func(a flows.ActionStatus, _ int) bool { return strings.Contains(a.Cause, "socks") })
	s.load(file(servers.Password))
	expect(t, to.got, `{"payload":"x"}`)
}
