//go:build e2e

package flows_test

import (
	"database/sql"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"path/filepath"
	"slices"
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

	"github.com/uniomq/unio/internal/auth/servers"
	"github.com/uniomq/unio/internal/flows"
	"github.com/uniomq/unio/internal/servertest"
	"github.com/uniomq/unio/internal/testenv"
)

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
	testenv.Eventually(t, func() (err error) { // the server listens before it can answer
		c, err = amqp.Dial(strings.Replace(at, "guest@", "guest:guest@", 1))
		return err
	})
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
	s.load(flowTo("type = 'http'\nformat = 'influxdb'\nusername = 'mqtt'\nurl = 'http://"+at+
		"/write?db=t'\npassword_file = '"+s.dir+"/password'", `body = 'h,tag=${v} text="${v}"'`))
	var want [][]any
	for _, v := range hostile {
		s.publish("a", string(payloadOf(v)))
		if !strings.Contains(v, "\n") && !strings.Contains(v+",", `\,`) && v != `a\=b` {
			want = append(want, []any{v, v})
		}
	}
	s.until(func(a flows.ActionStatus, dead int) bool { return int(a.Sent)+dead == len(hostile) })
	var got struct {
		Results []struct{ Series []struct{ Values [][]any } }
	}
	if err := json.Unmarshal([]byte(query("SELECT * FROM h")), &got); err != nil {
		t.Fatal(err)
	}
	rows := got.Results[0].Series[0].Values
	for _, w := range want {
		if !slices.ContainsFunc(rows, func(row []any) bool { return slices.Equal(row[1:], w) }) {
			t.Errorf("%q is not among %q", w, rows)
		}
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

func TestClickHouseGetsOneRowForEachMessage(t *testing.T) {
	t.Parallel()
	const n = 30
	at, password := servers.ClickHouse(t), filepath.Join(t.TempDir(), "password")
	servertest.Write(t, password, servers.Password)
	for i, c := range [][3]string{ // the format, the body and the value
		{"TSKV", `v=${v}`, "a=b"},
		{"TSKV", `v=${v}\n`, "a=b"},
		{"TSV", `${v}\n`, "a=b"},
		{"CSVWithNames", `v\n${v}`, "a=b"},
		{"Values", `('${v}');\n`, "a=b"},
		{"TSV", `${v}`, ""},
		{"CSV", `\"${v}\"`, `"a,b`},
	} {
		ask(t, at, fmt.Sprintf("CREATE TABLE t%d (v String) ENGINE = Memory", i))
		s := begin(t, t.TempDir(), fmt.Sprintf("[connector.c]\ntype = 'http'\n"+
			"username = 'mqtt'\npassword_file = %q\n"+
			"format = 'clickhouse'\nurl = 'http://%s/?query=INSERT+INTO+t%d+FORMAT+%s'\n"+
			"[flow.f]\nsql = 'SELECT payload AS v FROM \"a\"'\n"+
			"[[flow.f.action]]\nconnector = 'c'\nbody = \"%s\"\n", password, at, i, c[0], c[1]))
		for range n {
			s.publish("a", c[2])
		}
		s.until(func(a flows.ActionStatus, dead int) bool { return int(a.Sent)+dead == n })
		s.end()
		got := ask(t, at, fmt.Sprintf("SELECT v, count() FROM t%d GROUP BY v", i))
		if got != fmt.Sprintf("%s\t%d\n", c[2], n) {
			t.Errorf("%s: %q", c, got)
		}
	}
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
