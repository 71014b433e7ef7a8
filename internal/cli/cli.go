// Package cli implements the command unio: its flags, its exit statuses, and what turns a server
// into a process, such as signals and the file with the process id. Without a subcommand, unio is
// the broker and behaves like mosquitto(8).
//
// The package keeps no state and never exits by itself: [Main] returns the status.
package cli

import (
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio/internal/admin/client"
	"github.com/uniomq/unio/internal/cli/advise"
	"github.com/uniomq/unio/internal/cli/bridges"
	"github.com/uniomq/unio/internal/cli/cert"
	"github.com/uniomq/unio/internal/cli/clients"
	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/cli/flows"
	"github.com/uniomq/unio/internal/cli/homeassistant"
	"github.com/uniomq/unio/internal/cli/operator"
	"github.com/uniomq/unio/internal/cli/passwd"
	"github.com/uniomq/unio/internal/cli/setup"
	"github.com/uniomq/unio/internal/cli/stored"
)

// Command returns the command unio with all its subcommands. Its man pages are made from it.
func Command(version string) *cobra.Command {
	root := newRoot(version)
	root.AddCommand(testCommand(), passwd.Command(), cert.Command(), explainCommand(),
		signalCommand(), serviceCommand(version))
	root.AddCommand(topics()...)
	root.SetHelpCommand(helpCommand())
	root.AddCommand(versionCommand(version), healthCommand(), advise.Command())
	root.AddCommand(clients.Commands(version)...)
	root.AddCommand(stored.Commands(load)...)
	root.AddCommand(bridges.Command(load), flows.Command(), setup.Command())
	root.AddCommand(operator.Commands(load)...)
	root.AddCommand(homeassistant.Command(func(c *cobra.Command, file string, ready func()) error {
		f := &flags{configFile: file, adminSocket: sync.OnceValues(client.DefaultSocket)}
		return serve(c.Context(), c, version, f, ready)
	}))
	group(root)
	return root
}

// Main runs the command and returns its exit status. The arguments are those that follow the
// command's name, see [Arguments]. The flag --version prints the version.
func Main(version string, args []string, stdout, stderr io.Writer) int {
	root := Command(version)
	root.SetArgs(args)
	root.SetOut(stdout)
	root.SetErr(stderr)
	cmd, err := root.ExecuteC()
	if err != nil && !errors.Is(err, exit.ErrReported) {
		fmt.Fprintf(stderr, "Error: %v\n", err)
		if exit.IsUsage(err) {
			fmt.Fprintf(stderr, "See '%s --help'.\n", cmd.CommandPath())
		}
	}
	return exit.Status(err)
}
