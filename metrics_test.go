package unio

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/metrics"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

var update = flag.Bool("update", false, "write the tables of the manual")

const manual = "docs/monitoring.md"

// TestManualHasEveryMetric checks the tables of the manual; -update writes them.
func TestManualHasEveryMetric(t *testing.T) {
	text := testenv.ReadFile(t, manual)
	page, features := string(text), featureMetrics(newFeatures(new(services)))
	for name, table := range map[string]string{
		"metrics": metricsTable(features), "clients": clientsTable(),
		"history": historyTable(features),
	} {
		marker := "<!-- " + name + " -->\n"
		before, rest, found := strings.Cut(page, marker)
		_, after, ended := strings.Cut(rest, "<!-- end -->")
		if !found || !ended {
			t.Fatalf("%s has no part %q", manual, name)
		}
		page = before + marker + table + "<!-- end -->" + after
	}
	if *update {
		if err := os.WriteFile(manual, []byte(page), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if page != string(text) {
		t.Errorf("the tables of %s are old: run go test . -run Manual -update", manual)
	}
}

func metricsTable(features []metrics.Metric) string {
	var b strings.Builder
	b.WriteString("| Metric | Kind | | Below `$SYS/broker/` |\n|---|---|---|---|\n")
	for _, m := range metrics.Table(features...) {
		var topics []string
		for _, t := range m.Topics() {
			topics = append(topics, "`"+t+"`")
		}
		if n := len(topics); n > 5 { // one for each cause
			prefix := m.Topics()[0]
			topics = []string{"`" + prefix[:strings.LastIndex(prefix, "/")+1] + "...`"}
		}
		fmt.Fprintf(&b, "| %s | %s | %s | %s |\n", name(&m), m.Kind, m.Help,
			strings.Join(topics, ", "))
	}
	return b.String()
}

func name(m *metrics.Metric) string {
	if len(m.Labels) == 0 {
		return "`" + m.Name + "`"
	}
	return fmt.Sprintf("`%s{%s}`", m.Name, strings.Join(m.Labels, ","))
}

func clientsTable() string {
	var b strings.Builder
	b.WriteString("| Metric | Kind | |\n|---|---|---|\n")
	for _, m := range metrics.ClientTable() {
		fmt.Fprintf(&b, "| %s | %s | %s |\n", name(&m), m.Kind, m.Help)
	}
	return b.String()
}

func historyTable(features []metrics.Metric) string {
	var b strings.Builder
	b.WriteString("| Series | Shows |\n|---|---|\n")
	for _, t := range metrics.Tracks(features...) {
		shows := "`" + t.Metric + "`"
		if t.Of != "" {
			shows += ", only `" + t.Of + "`"
		}
		if t.Quantile > 0 {
			shows += fmt.Sprintf(", quantile %g", t.Quantile)
		}
		fmt.Fprintf(&b, "| `%s` | %s |\n", t.Name, shows)
	}
	return b.String()
}
