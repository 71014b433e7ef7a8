package cli

import (
	"slices"

	"github.com/spf13/cobra"
)

// groups are the headings of the commands in the help of unio. Commands in none of them come last.
var groups = []struct {
	title    string
	commands []string
}{
	{"Get started:", []string{"init", "console", "user", "service", "home-assistant"}},
	{"Monitor and manage a running broker:", []string{
		"top", "clients", "sessions", "ask", "kick", "ban", "retained", "trace", "admin", "bridge",
		"tenant", "thing", "cluster", "signal", "health", "status", "reload", "stream", "queue",
		"delayed", "retired", "logs",
	}},
	{"Clients for any broker:", []string{"pub", "sub", "rr", "ctrl", "bench", "test"}},
	{"Test a device:", []string{"advise"}},
	{"Passwords, certificates, rules and stored data:", []string{
		"passwd", "cert", "explain", "rules", "flow", "migrate", "db",
	}},
}

// group puts the commands below their headings.
func group(root *cobra.Command) {
	for _, g := range groups {
		root.AddGroup(&cobra.Group{ID: g.title, Title: g.title})
	}
	for _, cmd := range root.Commands() {
		for _, g := range groups {
			if slices.Contains(g.commands, cmd.Name()) {
				cmd.GroupID = g.title
			}
		}
	}
}
