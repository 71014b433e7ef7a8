package flow_test

import (
	"context"
	"database/sql"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/uniomq/unio/internal/flow"
	"github.com/uniomq/unio/internal/testkit/servers"
	"github.com/uniomq/unio/internal/testkit/servertest"
)

const messages = 300

// put has a flow put messages into a target. Every hundredth one has a number that is none, so no
// table takes it.
func put(t *testing.T, connector, action string) *site {
	t.Helper()
	dir := t.TempDir()
	secrets := map[string]string{"password": servers.Password + "\n", "guest": "guest"}
	for name, text := range secrets {
		servertest.Write(t, filepath.Join(dir, name), text)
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
	s.until(func(a flow.ActionStatus, dead int) bool {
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
	s.until(func(a flow.ActionStatus, dead int) bool { return a.Sent == messages+1 && dead == 1 })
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

func TestKafkaGetsMessages(t *testing.T) {
	t.Parallel()
	k, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "plant"))
	if err != nil {
		t.Fatal(err)
	}
	defer k.Close()
	s := put(t, `type = "kafka"
max_record_bytes = 1000000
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

func TestSQLiteGetsAllDigitsOfABigInteger(t *testing.T) {
	t.Parallel()
	const digits = "89490200001234567893"
	path := filepath.Join(t.TempDir(), "a.db")
	db, err := sql.Open("sqlite3", "file:"+path)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if _, err = db.Exec("CREATE TABLE t (n text)"); err != nil {
		t.Fatal(err)
	}
	s := begin(t, t.TempDir(), `
		connector.db = {type = "sql", url = 'sqlite:`+path+`'}
		[flow.f]
		sql = 'SELECT payload.n AS n FROM "a"'
		action = [{connector = "db", statement = "INSERT INTO t VALUES (${n})"}]`)
	defer s.end()
	s.publish("a", `{"n": `+digits+`}`)
	s.until(func(a flow.ActionStatus, _ int) bool { return a.Sent == 1 })
	var got string
	if err := db.QueryRow("SELECT n FROM t").Scan(&got); err != nil || got != digits {
		t.Errorf("got %s, %v", got, err)
	}
}
