package main

import (
	"fmt"
	"os"
	"runtime"
	"strings"
)

// machine returns a description of this machine and of the run, as a list in Markdown.
func (l *lab) machine() string {
	var b strings.Builder
	model := "unknown"
	if info, err := os.ReadFile("/proc/cpuinfo"); err == nil {
		for line := range strings.Lines(string(info)) {
			name, value, ok := strings.Cut(line, ":")
			if ok && strings.TrimSpace(name) == "model name" {
				model = strings.TrimSpace(value)
				break
			}
		}
	}
	// after an error the report shows no version
	kernel, _ := os.ReadFile("/proc/sys/kernel/osrelease")
	fmt.Fprintf(&b, "- %s, %s, %d cores; Linux %s; built with %s\n",
		model, runtime.GOARCH, runtime.NumCPU(), strings.TrimSpace(string(kernel)),
		runtime.Version())
	fmt.Fprintf(&b, "- broker on core %d, load on core %d, over the loopback interface\n",
		l.brokerCore, l.loadCore)
	rounds := fmt.Sprintf("%d rounds", l.rounds)
	if l.rounds == 1 {
		rounds = "one round"
	}
	if l.longRounds < l.rounds && l.before == "" {
		rounds += fmt.Sprintf(" (%d of the long loads)", l.longRounds)
	}
	if l.quick {
		rounds += " of short runs (`-quick`): good to see that everything works, not to compare by"
	}
	fmt.Fprintf(&b, "- %s, on %s\n", rounds, l.results.Began.Format("2 January 2006"))
	return b.String()
}

// cellEscaper keeps a text from ending its cell of a Markdown table, or from being read as HTML.
var cellEscaper = strings.NewReplacer("|", `\|`, "<", "&lt;")

// brokers returns a table of the brokers with their versions and configurations. It also lists the
// missing ones.
func (l *lab) brokers() string {
	var b strings.Builder
	b.WriteString("| broker | version | configuration |\n|---|---|---|\n")
	for _, p := range l.peers {
		fmt.Fprintf(&b, "| %s | %s | %s |\n", p.name, p.version, cellEscaper.Replace(p.setup))
	}
	for _, gone := range l.gone {
		fmt.Fprintf(&b, "\nMissing: %s\n", gone)
	}
	return b.String()
}
