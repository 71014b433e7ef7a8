package unio

import (
	"fmt"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/metrics"
	"github.com/uniomq/unio/internal/testkit/generated"
)

const manual = "docs/monitoring.md"

// TestManualHasEveryMetric checks the tables of the manual; -update writes them.
func TestManualHasEveryMetric(t *testing.T) {
	features := newFeatures(new(services)).metrics()
	generated.Part(t, manual, "metrics", metricsTable(features))
	generated.Part(t, manual, "clients", clientsTable())
	generated.Part(t, manual, "history", historyTable(features))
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
