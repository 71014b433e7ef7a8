//go:build e2e

package monitoring

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

const (
	files    = "../../../../contrib/monitoring"
	patience = time.Minute
)

func read(t *testing.T, name string) string {
	t.Helper()
	return string(testenv.ReadFile(t, filepath.Join(files, name)))
}

// prometheus is a running Prometheus.
type prometheus struct {
	t   *testing.T
	url string
}

// startPrometheus starts Debian's Prometheus with the configuration of contrib/monitoring. It reads
// the numbers each second. changes are pairs of a text in that configuration and its replacement.
func startPrometheus(t *testing.T, n *node, changes ...string) *prometheus {
	t.Helper()
	dir, address := t.TempDir(), fmt.Sprintf("127.0.0.1:%d", testenv.FreePort(t))
	conf := strings.NewReplacer(append(changes, "15s", "1s", "localhost:9883", n.admin)...).
		Replace(read(t, "prometheus.yml"))
	servertest.Write(t, filepath.Join(dir, "prometheus.yml"), conf)
	servertest.Write(t, filepath.Join(dir, "alerts.yml"), read(t, "alerts.yml"))
	servertest.Write(t, filepath.Join(dir, "key"), n.key+"\n")
	p := testenv.Start(t, exec.Command(testenv.Program(t, "prometheus", "prometheus"),
		"--config.file", filepath.Join(dir, "prometheus.yml"), "--web.listen-address", address,
		"--storage.tsdb.path", filepath.Join(dir, "data")))
	p.Await("Server is ready to receive web requests")
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(p.Text())
		}
	})
	return &prometheus{t, "http://" + address}
}

// ask sends a request to the API of Prometheus. data gets the answer.
func (p *prometheus) ask(path string, query url.Values, data any) error {
	p.t.Helper()
	answer, err := http.Get(p.url + "/api/v1/" + path + "?" + query.Encode())
	if err != nil {
		p.t.Fatal(err)
	}
	defer answer.Body.Close()
	body := struct {
		Error string
		Data  any
	}{Data: data}
	if err := json.NewDecoder(answer.Body).Decode(&body); err != nil {
		p.t.Fatal(err)
	}
	if body.Error != "" {
		return fmt.Errorf("%s", body.Error)
	}
	return nil
}

// finds reports whether an expression finds anything.
func (p *prometheus) finds(expression string) bool {
	p.t.Helper()
	var data struct{ Result []any }
	if err := p.ask("query", url.Values{"query": {expression}}, &data); err != nil {
		p.t.Fatalf("%s: %v", expression, err)
	}
	return len(data.Result) > 0
}

// await asks until done returns true.
func (p *prometheus) await(what string, done func() bool) {
	p.t.Helper()
	testenv.Until(p.t, "Prometheus finds "+what, done)
}

// expressions returns all expressions of the dashboard, as Grafana sends them.
func expressions(t *testing.T) map[string]string {
	t.Helper()
	var dashboard struct {
		Panels []struct {
			Title   string
			Targets []struct{ Expr string }
		}
	}
	if err := json.Unmarshal([]byte(read(t, "dashboard.json")), &dashboard); err != nil {
		t.Fatal(err)
	}
	all := make(map[string]string)
	for _, p := range dashboard.Panels {
		for i, target := range p.Targets {
			all[fmt.Sprintf("%s %d", p.Title, i+1)] = strings.NewReplacer(
				"$__rate_interval", "10s", "$instance", ".*").Replace(target.Expr)
		}
	}
	if len(all) < 40 {
		t.Errorf("%d expressions in the dashboard", len(all))
	}
	return all
}

// health returns the expressions of the alert rules, and what is wrong with them.
func (p *prometheus) health() (rules map[string]string, problem string) {
	p.t.Helper()
	var data struct {
		Groups []struct {
			Rules []struct{ Name, Query, Health, LastError string }
		}
	}
	if err := p.ask("rules", nil, &data); err != nil {
		p.t.Fatal(err)
	}
	rules = make(map[string]string)
	for _, g := range data.Groups {
		for _, r := range g.Rules {
			rules[r.Name] = r.Query
			if r.Health != "ok" {
				problem = r.Name + ": " + r.Health + " " + r.LastError
			}
		}
	}
	return rules, problem
}

func TestPrometheusFindsWhatTheDashboardAndTheRulesAskFor(t *testing.T) {
	t.Parallel()
	p := startPrometheus(t, startBroker(t))
	for panel, expression := range expressions(t) {
		p.await(panel+": "+expression, func() bool { return p.finds(expression) })
	}
	problem := ""
	p.await("healthy rules", func() bool {
		_, problem = p.health()
		return problem == ""
	})
	rules, _ := p.health()
	if len(rules) < 10 {
		t.Errorf("%d rules", len(rules))
	}
	manual := testenv.ReadFile(t, "../../../../docs/monitoring.md")
	for name, expression := range rules {
		for _, metric := range regexp.MustCompile(`\bunio_\w+`).FindAllString(expression, -1) {
			if !p.finds(metric) {
				t.Errorf("%s: there is no %s", name, metric)
			}
		}
		if !strings.Contains(string(manual), "| `"+name+"` |") {
			t.Errorf("docs/monitoring.md does not say what to do about %s", name)
		}
	}
}

func TestPrometheusAcceptsTheNamesOfAllMetrics(t *testing.T) {
	t.Parallel()
	n := startBroker(t)
	promtool := testenv.Program(t, "promtool", "prometheus")
	for _, page := range []string{"/metrics", "/metrics/clients?prefix="} {
		check := testenv.Command(t, promtool, "check", "metrics")
		check.Stdin = strings.NewReader(n.get(page))
		if out, err := check.CombinedOutput(); err != nil || len(out) > 0 {
			t.Errorf("%s: %v\n%s", page, err, out)
		}
	}
	if out, err := testenv.Command(t, promtool, "check", "rules",
		filepath.Join(files, "alerts.yml")).CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
