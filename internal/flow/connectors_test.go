package flow_test

import (
	"bytes"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/flow"
	"github.com/uniomq/unio/internal/flow/flowfile"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

func TestAConnectorOfTheAPINamesNoFile(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s := begin(t, dir, "")
	defer s.end()
	file := filepath.Join(dir, "service")
	servertest.Write(t, file, "[x]\nuser=ann\n")
	for url, allowed := range map[string]bool{
		"postgres://ann@db:5432/plant?sslmode=require": true,
		"mysql://ann@db/plant?tls=true":                true,
		"postgres://db/#?service=x&servicefile=FILE":   false,
		"postgres://db/?service=x&servicefile=FILE":    false,
		"postgres://db/#?passfile=FILE":                false,
		"POSTGRES://db/=x passfile=FILE":               false,
		"mysql://ann@db/plant?socket=FILE":             false,
		"postgres://ann@db:1/plant?host=other":         false,
		"postgres://ann@db:1/plant?port=2":             false,
		"postgres://ann@db:1/plant#?host=other":        false,
		"postgres://db#@other/plant":                   false,
		"sqlite:FILE":                                  false,
	} {
		keys := flow.Keys{"type": "sql", "url": strings.ReplaceAll(url, "FILE", file)}
		if err := s.flows.SetConnector("db", keys); err == nil != allowed {
			t.Errorf("%s: %v", url, err)
		}
	}
}

// authority writes a file with a certificate, and returns the line that names it.
func authority(t *testing.T) string {
	web := httptest.NewTLSServer(nil)
	defer web.Close()
	file := filepath.Join(t.TempDir(), "ca.pem")
	servertest.Write(t, file,
		string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: web.Certificate().Raw})))
	return fmt.Sprintf("\nca_file = %q", file)
}

// mysqlGreeting is the first packet of a server that offers TLS.
const mysqlGreeting = "\x45\x00\x00\x00\x0a8\x00\x01\x00\x00\x00saltsalt\x00\xff\xff\x21\x02\x00" +
	"\x08\x00\x15\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00saltsaltsalt\x00mysql_native_password\x00"

func TestAConnectorThatAsksForTLSEncrypts(t *testing.T) {
	t.Parallel()
	ca := authority(t)
	const (
		sql, insert = "type = 'sql'\nurl = ", "statement = 'SELECT 1'"
		redis, ping = "type = 'redis'\nurl = ", "command = ['PING']"
	)
	for _, c := range []struct {
		connector, action, greeting string
		plain                       int // bytes before the handshake
	}{
		{sql + "'mysql://ann@AT/db?tls=true'", insert, mysqlGreeting, 36},
		{sql + "'mysql://ann@AT/db?sslmode=require'", insert, mysqlGreeting, 36},
		{sql + "'mysql://ann@AT/db'" + ca, insert, mysqlGreeting, 36},
		{sql + "'postgres://ann@AT/db?sslmode=disable'" + ca, insert, "S", 8},
		{"type = 'kafka'\nservers = ['AT']" + ca, "topic = 'a'", "", 0},
		{redis + "'redis://AT'" + ca, ping, "", 0},
		{redis + "'redis://AT?ssl=true'", ping, "", 0},
		{
			"type = 'nats'\nurl = 'nats://AT'" + ca, "subject = 'a'",
			`INFO {"tls_available":true}` + "\r\n", 0,
		},
	} {
		l := testenv.Listen(t)
		first := make(chan []byte, 1)
		go func() {
			got := make([]byte, c.plain+2)
			if conn, err := l.Accept(); err == nil {
				_, _ = io.WriteString(conn, c.greeting) // the bytes tell of an error
				_, _ = io.ReadFull(conn, got)
				_ = conn.Close()
			}
			_ = l.Close()
			first <- got
		}()
		s := begin(t, t.TempDir(),
			flowTo(strings.ReplaceAll(c.connector, "AT", l.Addr().String()), c.action))
		s.publish("a", "{}")
		if got := testenv.Receive(t, first); !bytes.HasSuffix(got, []byte{0x16, 3}) {
			t.Errorf("%s: expected a handshake of TLS, got %q", c.connector, got)
		}
		s.end()
	}
	for _, connector := range []string{
		sql + "'mysql://ann@db/db?tls=custom'", sql + "'mysql://ann@db/db?ssl-ca=ca.pem'",
		"type = 'http'\nurl = 'http://web'" + ca, "type = 'amqp'\nurl = 'amqp://mq'" + ca,
	} {
		_, err := flowfile.Parse("", []byte("[connector.c]\n"+connector), flow.Kinds)
		if err == nil || !strings.Contains(err.Error(), "url: expected") {
			t.Errorf("%s: %v", connector, err)
		}
	}
}

// flowTo returns a file with a flow from the topic a to a connector.
func flowTo(connector, action string) string {
	const sql = `SELECT payload.v AS v, topic AS t FROM "a/#"`
	return "[connector.c]\n" + connector + "\n[flow.f]\nsql = '" + sql + "'\n" +
		"[[flow.f.action]]\nconnector = 'c'\n" + action
}

func TestOthersCannotReadASQLiteTarget(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	path := filepath.Join(dir, "a b+c.db")
	s := begin(t, dir, flowTo(fmt.Sprintf("type = 'sql'\nurl = %q", "sqlite:"+path),
		"statement = 'CREATE TABLE IF NOT EXISTS t (n)'"))
	defer s.end()
	if _, err := os.Stat(path); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("before the first message: %v", err)
	}
	s.publish("a", "{}")
	s.until(func(a flow.ActionStatus, _ int) bool { return a.Sent == 1 })
	for _, name := range []string{path, path + "-wal", path + "-shm"} {
		info, err := os.Stat(name)
		if err != nil {
			t.Fatal(err)
		}
		if info.Mode()&^0o640 != 0 && runtime.GOOS != "windows" {
			t.Errorf("%s has the mode %v", name, info.Mode())
		}
	}
}
