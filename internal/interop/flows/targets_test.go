//go:build e2e && unix

package flows

import (
	"context"
	"crypto/tls"
	"database/sql"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/go-sql-driver/mysql"
	redigo "github.com/gomodule/redigo/redis"
	_ "github.com/jackc/pgx/v5/stdlib"
	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	amqp "github.com/rabbitmq/amqp091-go"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/uniomq/unio/internal/auth/servers"
	"github.com/uniomq/unio/internal/testenv"
)

// target is a server that the flow puts messages into.
type target struct {
	name, connector, action string
	content                 func() string // has the numbers of all messages that it has got
}

const (
	password = "\npassword_file = 'DIR/password'"
	login    = "\nusername = 'mqtt'" + password
)

func connector(kind, url string) string { return fmt.Sprintf("type = %q\nurl = %q", kind, url) }

func (w *world) hostOf(text string) string {
	u, err := url.Parse(text)
	w.must(err)
	return u.Host
}

// table makes a table, and returns what reads it.
func (w *world) table(driver, source, query string) func() string {
	db, err := sql.Open(driver, source)
	w.must(err)
	w.t.Cleanup(func() { _ = db.Close() })
	_, err = db.Exec("CREATE TABLE t (id varchar(64) PRIMARY KEY, n int)")
	w.must(err)
	return func() string {
		var all sql.NullString
		w.must(db.QueryRow(query).Scan(&all))
		return all.String
	}
}

func (w *world) databases() []target {
	postgres, redis := servers.PostgreSQL(w.t), servers.Redis(w.t)
	maria := servers.SecureMariaDB(w.t, w.pem)
	w.must(mysql.RegisterTLSConfig("gate",
		&tls.Config{RootCAs: w.tls.ClientCAs, Certificates: w.tls.Certificates}))
	w.secured.Store(w.hostOf(postgres), true)
	return []target{
		{
			"postgres", connector("sql", postgres) + password + "\ntls = true",
			"statement = 'INSERT INTO t VALUES (${id}, ${n}) ON CONFLICT DO NOTHING'",
			w.table("pgx", postgres+"&password="+servers.Password,
				"SELECT string_agg(n::text, ' ') FROM t"),
		},
		{
			"mariadb", connector("sql", maria) + password + "\ntls = true",
			"statement = 'INSERT IGNORE INTO t VALUES (${id}, ${n})'",
			w.table("mysql", "mqtt:"+servers.Password+"@tcp("+w.hostOf(maria)+")/mqtt?tls=gate",
				"SELECT group_concat(n) FROM t"),
		},
		{
			"redis", connector("redis", "rediss://"+w.secure(w.hostOf(redis))) + password,
			"command = ['SADD', 't', '${n}']", func() string {
				c, err := redigo.DialURL(redis, redigo.DialPassword(servers.Password))
				w.must(err)
				defer c.Close()
				return fmt.Sprint(redigo.Strings(c.Do("SMEMBERS", "t")))
			},
		},
		{"file", "type = 'file'\npath = 'DIR/lines'", "", func() string {
			text, _ := os.ReadFile(filepath.Join(w.dir, "lines")) // it may come later
			return string(text)
		}},
	}
}

func (w *world) queues() []target { return []target{w.kafka(), w.nats(), w.rabbitMQ()} }

func (w *world) kafka() target {
	k, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(2, "t"), kfake.EnableSASL(),
		kfake.Superuser("SCRAM-SHA-256", "mqtt", servers.Password))
	w.must(err)
	w.t.Cleanup(k.Close)
	c, err := kgo.NewClient(kgo.SeedBrokers(k.ListenAddrs()...), kgo.ConsumeTopics("t"),
		kgo.SASL(scram.Auth{User: "mqtt", Pass: servers.Password}.AsSha256Mechanism()))
	w.must(err)
	w.t.Cleanup(c.Close)
	var got strings.Builder
	return target{
		"kafka",
		"type = 'kafka'\nservers = ['" + w.secure(k.ListenAddrs()[0]) + "']\ntls = true\n" +
			"sasl = 'scram-sha-256'" + login, "topic = 't'", func() string {
			ctx, cancel := context.WithTimeout(w.t.Context(), 100*time.Millisecond)
			defer cancel()
			c.PollFetches(ctx).EachRecord(func(r *kgo.Record) { got.Write(r.Value) })
			return got.String()
		},
	}
}

func (w *world) nats() target {
	n, err := server.NewServer(&server.Options{
		Host: "127.0.0.1", Port: -1, JetStream: true, StoreDir: w.t.TempDir(), NoSigs: true,
		Username: "mqtt", Password: servers.Password, TLSConfig: w.tls, TLSTimeout: 30,
	})
	w.must(err)
	n.Start()
	w.t.Cleanup(n.Shutdown)
	n.ReadyForConnections(patience)
	c, err := nats.Connect("", nats.InProcessServer(n), nats.Timeout(patience),
		nats.UserInfo("mqtt", servers.Password))
	w.must(err)
	w.t.Cleanup(c.Close)
	js, err := c.JetStream(nats.MaxWait(patience))
	w.must(err)
	_, err = js.AddStream(&nats.StreamConfig{Name: "t"})
	w.must(err)
	got := new(testenv.Buffer)
	_, err = js.Subscribe("t", func(m *nats.Msg) { _, _ = got.Write(m.Data) })
	w.must(err)
	return target{
		"nats", connector("nats", n.ClientURL()) + login, "subject = 't'\njetstream = true",
		got.String,
	}
}

func (w *world) rabbitMQ() target {
	host := w.hostOf(servers.RabbitMQ(w.t))
	var c *amqp.Connection
	w.must(testenv.Poll(patience, func() (err error) { // the server listens before it can answer
		c, err = amqp.Dial("amqp://" + host)
		return err
	}))
	w.t.Cleanup(func() { _ = c.Close() })
	ch, err := c.Channel()
	w.must(err)
	_, err = ch.QueueDeclare("t", true, false, false, false, nil)
	w.must(err)
	all, err := ch.Consume("t", "", true, false, false, false, nil)
	w.must(err)
	got := new(testenv.Buffer)
	go func() {
		for m := range all {
			_, _ = got.Write(m.Body)
		}
	}()
	return target{
		"rabbitmq", connector("amqp", "amqps://guest@"+w.secure(host)) +
			"\npassword_file = 'DIR/guest'", "routing_key = 't'", got.String,
	}
}

// post sends a request as the user mqtt. header has names and values.
func (w *world) post(to, body string, header ...string) string {
	req, err := http.NewRequest(http.MethodPost, "http://"+to, strings.NewReader(body))
	w.must(err)
	req.SetBasicAuth("mqtt", servers.Password)
	req.Close = true
	for i := 0; i < len(header); i += 2 {
		req.Header.Set(header[i], header[i+1])
	}
	res, err := http.DefaultClient.Do(req)
	w.must(err)
	defer res.Body.Close()
	answer, err := io.ReadAll(res.Body)
	if err != nil || res.StatusCode != http.StatusOK {
		w.t.Fatalf("%s: %s: %s %v", to, res.Status, answer, err)
	}
	return string(answer)
}

// fake starts a server that keeps requests if they match a pattern and have a kind of
// authorization.
func (w *world) fake(pattern, authorization string, answer func(string) string) (
	url string, content func() string,
) {
	got, fits := new(testenv.Buffer), regexp.MustCompile(pattern)
	return "https://" + w.secure(w.serve(func(rw http.ResponseWriter, r *http.Request) {
		switch body, err := io.ReadAll(r.Body); {
		case err != nil || !strings.HasPrefix(r.Header.Get("Authorization"), authorization):
			http.Error(rw, r.Header.Get("Authorization"), http.StatusUnauthorized)
		case !fits.MatchString(r.URL.EscapedPath() + " " + string(body)):
			http.Error(rw, string(body), http.StatusBadRequest)
		default:
			_, _ = got.Write(body)
			_, _ = io.WriteString(rw, answer(string(body)))
		}
	})), got.String
}

func empty(string) string { return "{}" }

func (w *world) webServers() []target {
	influx, victoria := servers.InfluxDB(w.t), servers.VictoriaMetrics(w.t)
	click := servers.ClickHouse(w.t)
	query := func(q string) string { return w.post(influx+"/query?db=t&q="+url.QueryEscape(q), "") }
	query("CREATE USER mqtt WITH PASSWORD '" + servers.Password + "' WITH ALL PRIVILEGES")
	query("CREATE DATABASE t")
	w.post(click, "CREATE TABLE t (id String, n UInt32) ENGINE = Memory")
	web := func(format, host, path string) string {
		return connector("http", "https://"+w.secure(host)+path) + login +
			"\nformat = '" + format + "'"
	}
	all := []target{
		{
			"influxdb", web("influxdb", influx, "/write?db=t"), "body = 't n=${n}i ${n}'",
			func() string { return query("SELECT n FROM t") },
		},
		{
			"victoria", web("influxdb", victoria, "/write"), "body = 't n=${n}'", func() string {
				w.post(victoria+"/internal/force_flush", "")
				return w.post(victoria+"/api/v1/export?match[]=t_n", "")
			},
		},
		{
			"clickhouse", web("clickhouse", click, "/?query=INSERT+INTO+t+FORMAT+JSONEachRow"), "",
			func() string { return w.post(click, "SELECT n FROM t") },
		},
	}
	const result = `\{"id":"[\w-]+","n":\d+\}`
	for _, f := range []struct{ format, scheme, body string }{
		{"", "Bearer ", result},
		{"elasticsearch", "Bearer ", `(\{"create":\{"_id":"[\w-]+"\}\}\n` + result + `\n)+`},
		{"splunk", "Splunk ", `(\{"time":[\d.]+,"source":"a","event":` + result + `\}\n?)+`},
		{"loki", "Bearer ", `\{"streams":\[\{"stream":\{"job":"unio"\},"values":\[\["\d{19}",".*\]\}`},
	} {
		url, content := w.fake("^/ "+f.body+"$", f.scheme+servers.Password, empty)
		all = append(all, target{"http-" + f.format, connector("http", url) +
			"\ntoken_file = 'DIR/password'\nformat = '" + f.format + "'", "", content})
	}
	return all
}

// node starts dynalite or kinesalite, and returns its address and what calls its operations.
func (w *world) node(name, version, api string) (string, func(operation, in string) []byte) {
	p := testenv.Talk(w.t, exec.Command("node", "-e", `const s = require('./js/node_modules/`+name+
		`')({createTableMs: 0, createStreamMs: 0, ssl: false})
		s.listen(0, '127.0.0.1', () => console.log('127.0.0.1:' + s.address().port))`))
	address := p.Await(`^127\.0\.0\.1:\d+$`)
	return "https://" + w.secure(address), func(operation, in string) []byte {
		return []byte(w.post(address, in, "X-Amz-Target", api+"."+operation,
			"Content-Type", "application/x-amz-json-"+version, "X-Amz-Date", "20240101T000000Z",
			"Authorization", "AWS4-HMAC-SHA256 Credential=a, SignedHeaders=b, Signature=c"))
	}
}

func (w *world) aws() []target {
	testenv.NPM(w.t, "js")
	service := func(kind, url string) string {
		return connector(kind, url) +
			"\nregion = 'eu-west-1'\naccess_key_id = 'key'\nsecret_access_key_file = 'DIR/password'"
	}
	dynalite, dynamo := w.node("dynalite", "1.0", "DynamoDB_20120810")
	dynamo("CreateTable", `{"TableName": "all", "BillingMode": "PAY_PER_REQUEST",
		"AttributeDefinitions": [{"AttributeName": "id", "AttributeType": "S"}],
		"KeySchema": [{"AttributeName": "id", "KeyType": "HASH"}]}`)
	kinesalite, kinesis := w.node("kinesalite", "1.1", "Kinesis_20131202")
	kinesis("CreateStream", `{"StreamName": "t", "ShardCount": 1}`)
	const signed = "AWS4-HMAC-SHA256 Credential=key/"
	s3, objects := w.fake(`^/t/a%20b/7\d+ \{"id"`, signed, empty)
	sqs, queue := w.fake(`^/ \{"Entries":\[\{"Id":"0",.*"QueueUrl":"t"\}$`, signed,
		func(in string) string {
			return `{"Successful":[{}` + strings.Repeat(",{}", strings.Count(in, `"Id"`)-1) + "]}"
		})
	return []target{
		{"s3", service("s3", s3), "bucket = 't'\nkey = 'a b/${n}'", objects},
		{"sqs", service("sqs", sqs), "queue_url = 't'", queue},
		{"dynamodb", service("dynamodb", dynalite), "table = 'all'", func() string {
			var got strings.Builder
			for from := ""; ; {
				var page struct{ Items, LastEvaluatedKey json.RawMessage }
				w.must(json.Unmarshal(dynamo("Scan", `{"TableName": "all"`+from+"}"), &page))
				if got.Write(page.Items); page.LastEvaluatedKey == nil {
					return got.String()
				}
				from = `, "ExclusiveStartKey": ` + string(page.LastEvaluatedKey)
			}
		}},
		{"kinesis", service("kinesis", kinesalite), "stream = 't'", func() string {
			from := kinesis("GetShardIterator", `{"StreamName": "t",
				"ShardId": "shardId-000000000000", "ShardIteratorType": "TRIM_HORIZON"}`)
			var got strings.Builder
			for {
				var page struct {
					Records           []struct{ Data []byte }
					NextShardIterator string
				}
				w.must(json.Unmarshal(kinesis("GetRecords", string(from)), &page))
				if fmt.Fprintf(&got, "%s", page.Records); len(page.Records) == 0 {
					return got.String()
				}
				from = fmt.Appendf(nil, `{"ShardIterator": %q}`, page.NextShardIterator)
			}
		}},
	}
}
