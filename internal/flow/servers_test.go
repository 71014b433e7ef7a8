//go:build e2e

package flow_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/flow"
	"github.com/uniomq/unio/internal/testkit/servers"
	"github.com/uniomq/unio/internal/testkit/servertest"
)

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

func TestInfluxDBGetsHostileValuesUnchanged(t *testing.T) {
	t.Parallel()
	at := servers.InfluxDB(t)
	query := func(q string) string { return ask(t, at+"/query?db=t&q="+url.QueryEscape(q), "") }
	query("CREATE USER mqtt WITH PASSWORD '" + servers.Password + "' WITH ALL PRIVILEGES")
	query("CREATE DATABASE t")
	password := filepath.Join(t.TempDir(), "password")
	servertest.Write(t, password, servers.Password)
	s := begin(t, t.TempDir(), flowTo("type = 'http'\nformat = 'influxdb'\nusername = 'mqtt'\n"+
		"url = 'http://"+at+"/write?db=t'\npassword_file = '"+password+"'",
		`body = 'h,tag=${v} text="${v}"'`))
	defer s.end()
	var want [][]any
	for _, v := range hostile {
		s.publish("a", string(payloadOf(v)))
		if !strings.Contains(v, "\n") && !strings.Contains(v+",", `\,`) && v != `a\=b` {
			want = append(want, []any{v, v})
		}
	}
	s.until(func(a flow.ActionStatus, dead int) bool { return int(a.Sent)+dead == len(hostile) })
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
		s.until(func(a flow.ActionStatus, dead int) bool { return int(a.Sent)+dead == n })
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
	s.until(func(a flow.ActionStatus, _ int) bool { return strings.Contains(a.Cause, "socks") })
	s.load(file(servers.Password))
	expect(t, to.got, `{"payload":"x"}`)
}
