// Package cli implements the command unio: its flags, its exit statuses, and what turns a server
// into a process, such as signals and the file with the process id. Without a subcommand, unio is
// the broker and behaves like mosquitto(8).
//
// The package keeps no state and never exits by itself: [Main] returns the status.
package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path/filepath"

	"github.com/spf13/cobra"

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

// Program has what package main adds to the command.
type Program struct {
	Version string
	// Manual returns the manual that the broker serves. It may be nil.
	Manual func() http.Handler
}

// Command returns the command unio with all its subcommands. Its man pages are made from it.
func Command(version string) *cobra.Command { return Program{Version: version}.command() }

func (p Program) command() *cobra.Command {
	version := p.Version
	root := newRoot(p)
	root.AddCommand(testCommand(), passwd.Command(placesOfUser), cert.Command(),
		explainCommand(), signalCommand(), serviceCommand(p))
	root.AddCommand(topics()...)
	root.SetHelpCommand(helpCommand())
	root.AddCommand(versionCommand(version), healthCommand(), advise.Command())
	root.AddCommand(clients.Commands(version)...)
	root.AddCommand(stored.Commands(load)...)
	root.AddCommand(bridges.Command(load), flows.Command(operator.FlowList(load)), setup.Command())
	root.AddCommand(operator.Commands(load)...)
	serveApp := func(c *cobra.Command, file string, problems []string, ready func()) error {
		return serve(c.Context(), c, p, &flags{configFile: file, problems: problems}, ready)
	}
	root.AddCommand(homeassistant.Command(load, serveApp))
	group(root)
	applyGrammar(root)
	return root
}

// placesOfUser looks for the configuration of a password file's broker in the file's folder, in the
// one above it, and in the current one.
func placesOfUser(ctx context.Context, passwordFile, name string) string {
	const conf = "unio.conf"
	folder := filepath.Dir(passwordFile)
	return operator.PlacesOfUser(ctx, load, name, filepath.Join(folder, conf),
		filepath.Join(folder, "..", conf), conf, "")
}

// Main runs the command and returns its exit status. The arguments are those that follow the
// command's name, see [Arguments]. The flag --version prints the version.
func Main(version string, args []string, stdout, stderr io.Writer) int {
	return Program{Version: version}.Main(args, stdout, stderr)
}

// Main is like the function [Main].
func (p Program) Main(args []string, stdout, stderr io.Writer) int {
	root := p.command()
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
