// Command generate writes the files that releases have besides the binary, and that are made from
// the source code: the manual, man pages, shell completions, and the licences of all linked
// modules.
//
//	go run ./packaging/generate -version 0.1.0 -date 2026-03-01T12:00:00Z FOLDER
//
// The working directory must be the root of the module. The same arguments give the same files.
package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio/internal/cli"
)

func main() {
	version := flag.String("version", "", "the `VERSION` of the release")
	date := flag.String("date", "", "the `TIME` of its commit, as in RFC 3339")
	commit := flag.String("commit", "main", "the `COMMIT` for the manual's links to source code")
	flag.Parse()
	if err := generate(*version, *date, *commit, flag.Args()); err != nil {
		fmt.Fprintln(os.Stderr, "generate:", err)
		os.Exit(1)
	}
}

// generate writes all files into the folder that args names.
func generate(version, date, commit string, args []string) error {
	if version == "" || len(args) != 1 {
		return errors.New("expected -version VERSION -date TIME FOLDER")
	}
	day, err := time.Parse(time.RFC3339, date)
	if err != nil {
		return fmt.Errorf("-date: %w", err)
	}
	folder := args[0]
	pages := manual{"unio " + version, day.UTC(), filepath.Join(folder, "man")}
	command := cli.Command(version)
	for _, write := range []func() error{
		func() error { return writeDocs(os.DirFS("."), commit, filepath.Join(folder, "doc")) },
		func() error { return pages.writeCommands(command) },
		func() error { return pages.writeConfiguration("docs/unio.conf.md") },
		func() error { return writeCompletions(command, filepath.Join(folder, "completions")) },
		func() error { return writeLicences(filepath.Join(folder, "THIRD-PARTY-LICENSES")) },
	} {
		if err := write(); err != nil {
			return err
		}
	}
	return nil
}

// writeCompletions writes a file for each shell. Each has the name that the shell expects.
func writeCompletions(command *cobra.Command, folder string) error {
	if err := os.MkdirAll(folder, 0o755); err != nil {
		return err
	}
	return errors.Join(
		command.GenBashCompletionFileV2(filepath.Join(folder, "unio"), true),
		command.GenZshCompletionFile(filepath.Join(folder, "_unio")),
		command.GenFishCompletionFile(filepath.Join(folder, "unio.fish"), true),
		command.GenPowerShellCompletionFileWithDesc(filepath.Join(folder, "unio.ps1")),
	)
}
