package flow_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/flow"
	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/store"
)

const token = "Zq7Xw9Kp2Vm4Jt8R" // nothing in it repeats, so compression leaves it whole

var toBoth = flow.Definition{
	SQL: `SELECT payload FROM "a"`,
	Actions: []flow.Keys{
		{"connector": "one", "headers": flow.Keys{"A": "b"}}, {"connector": "two"},
	},
}

// hasToken reports whether a file of the store has the token, or a backup.
func (s *site) hasToken() bool {
	var all bytes.Buffer
	if err := s.store.Backup(&all); err != nil {
		s.t.Fatal(err)
	}
	names, _ := filepath.Glob(filepath.Join(s.dir, "db", "*")) // the pattern is right
	for _, name := range names {
		data, _ := os.ReadFile(name) // the store may have removed it
		all.Write(data)
	}
	return bytes.Contains(all.Bytes(), []byte(token))
}

func TestPlainConnectorsAreConverted(t *testing.T) {
	t.Parallel()
	to, dir := serve(t, ok), t.TempDir()
	keys := flow.Keys{"type": "http", "url": to.URL, "token": token}
	text, err := json.Marshal(flow.Keys{
		"flows": flow.Keys{"f": toBoth}, "connectors": flow.Keys{"one": keys, "two": keys},
	})
	s, done := begin(t, dir, ""), make(chan error, 1)
	tx := &store.Tx{Wait: true, Done: func(err error) { done <- err }}
	err = errors.Join(err, s.flows.Close(t.Context()),
		tx.Put(format.FlowTable, flow.Document, text))
	s.store.Commit(tx)
	if err = errors.Join(err, <-done); err != nil || !s.hasToken() {
		t.Fatalf("the token is not stored: %v", err)
	}
	s.end()
	file := filepath.Join(dir, "key")
	servertest.Write(t, file, "short") // so no key can be added
	s = begin(t, dir, "")
	defer s.end()
	testenv.Until(t, "the connector tells of it", func() bool {
		return strings.Contains(s.flows.Connectors("")[0].Problem, "plain text")
	})
	if err := os.Remove(file); err != nil {
		t.Fatal(err)
	}
	s.load("")
	s.publish("a", "x")
	expect(t, to.got, `{"payload":"x"}`, `{"payload":"x"}`)
	testenv.Until(t, "the token is gone", func() bool { return !s.hasToken() })
}

func TestConnectorsWithoutTheirKeyAreNamedAndMessagesWait(t *testing.T) {
	t.Parallel()
	to, dir := serve(t, ok), t.TempDir()
	keys := flow.Keys{"type": "http", "url": to.URL, "token": token}
	file := filepath.Join(dir, "key")
	s := begin(t, dir, "")
	if _, err := os.Stat(file); err == nil {
		t.Error("there is a key before it is needed")
	}
	err := errors.Join(s.flows.SetConnector("one", keys), s.flows.SetConnector("two", keys),
		s.flows.SetConnector("idle", keys), s.flows.SetFlow("f", toBoth))
	if err != nil || s.hasToken() {
		t.Fatalf("the token is stored, or %v", err)
	}
	if info, err := os.Stat(file); err != nil || info.Mode() != 0o600 && runtime.GOOS != "windows" {
		t.Fatalf("%v, %v", info, err)
	}
	for _, mend := range []func() error{
		func() error { // the file comes back
			defer s.load("")
			return os.Rename(file+".lost", file)
		},
		func() error {
			return errors.Join(s.flows.SetConnector("one", keys), s.flows.SetConnector("two", keys),
				s.flows.DeleteConnector("idle"))
		},
	} {
		s.end()
		if err := os.Rename(file, file+".lost"); err != nil {
			t.Fatal(err)
		}
		s = begin(t, dir, "")
		s.publish("a", "x")
		if err := s.broker.Publish(&store.Message{Topic: "a", Payload: []byte("x")}); err != nil {
			t.Fatal(err)
		}
		const want = "the connector one needs its secret again"
		f, c := s.flows.List()[0], s.flows.Connectors("")[1]
		if !strings.Contains(f.Problem, want) ||
			!strings.Contains(c.Problem, want) || c.Type != "http" {
			t.Errorf("%+v, %+v", f, c)
		}
		s.until(func(a flow.ActionStatus, _ int) bool {
			return a.Queue == 2 && a.State == flow.Failing && strings.Contains(a.Cause, want)
		})
		if err := mend(); err != nil {
			t.Fatal(err)
		}
		expect(t, to.got, slices.Repeat([]string{`{"payload":"x"}`}, 4)...)
		s.until(func(a flow.ActionStatus, _ int) bool { return a.Queue == 0 })
	}
	if all := s.flows.Connectors(""); len(all) != 2 {
		t.Errorf("%+v", all)
	}
	s.end()
}

func TestAWrongKeyFileIsReportedAndKept(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	file := filepath.Join(dir, "key")
	servertest.Write(t, file, "short")
	s := begin(t, dir, "")
	defer s.end()
	err := s.flows.SetConnector("one", flow.Keys{"type": "http", "url": "http://127.0.0.1:1"})
	text, _ := os.ReadFile(file) // then it is not as it was
	if err == nil || !strings.Contains(err.Error(), "key:1: expected") || string(text) != "short" {
		t.Errorf("%v, and the file has %q", err, text)
	}
	cfg := &config.Config{Persistence: true, PersistenceLocation: dir, FlowKeyFile: file}
	if p, err := s.flows.Prepare(cfg); err != nil || len(p.Warnings) != 1 {
		t.Errorf("%v, %v", p.Warnings, err)
	}
	servertest.Write(t, file, token+token)
	for mode, want := range map[os.FileMode]int{0o640: 0, 0o644: 1} {
		err := os.Chmod(file, mode)
		if p, _ := s.flows.Prepare(cfg); len(p.Warnings) != want && runtime.GOOS != "windows" {
			t.Errorf("%v: %v, %v", mode, p.Warnings, err)
		}
	}
	cfg.FlowKeyFile = filepath.Join(cfg.StorePath(), "key")
	if _, err := s.flows.Prepare(cfg); err == nil {
		t.Error("the key may be in the store")
	}
}
