// Package jsonout gives the JSON of all commands the same two shapes: --jsonl prints one record per
// line, and --json-array prints one array of the records.
//
// A command only has to offer the flag --json, and to write one JSON value per record to its
// standard output. [Extend] does the rest. What --json prints is not changed, because scripts rely
// on it. Where that is not one value per record, the command asks [Reshaped] which one is wanted.
package jsonout

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/lib/errno"
	"github.com/uniomq/unio/internal/lib/terminal"
)

// The names of the flags.
const (
	plainFlag = "json"
	linesFlag = "jsonl"
	arrayFlag = "json-array"
)

// formatFlags are all flags that choose the format of a command's output.
var formatFlags = []string{plainFlag, linesFlag, arrayFlag, "csv", "format", "template"}

// AddFlag adds the flag --json to a command. --jsonl and --json-array set asJSON, too.
func AddFlag(cmd *cobra.Command, asJSON *bool) {
	cmd.Flags().BoolVar(asJSON, plainFlag, false, "print JSON, one object per line")
}

// Extend adds --jsonl and --json-array to each command of a tree that has the flag --json.
func Extend(root *cobra.Command) { extend(root, false) }

func extend(cmd *cobra.Command, inherited bool) {
	flags := cmd.Flags()
	if cmd.PersistentFlags().Lookup(plainFlag) != nil {
		flags, inherited = cmd.PersistentFlags(), true
	}
	declared := flags.Lookup(plainFlag) != nil
	if declared {
		flags.Bool(linesFlag, false, "print JSON lines: one record per line")
		flags.Bool(arrayFlag, false, "print one JSON array of all records")
	}
	// A group prints only its help.
	if (declared || inherited) && cmd.RunE != nil && !cmd.HasSubCommands() {
		run := cmd.RunE
		cmd.RunE = func(cmd *cobra.Command, args []string) error {
			if !Reshaped(cmd) {
				return run(cmd, args)
			}
			return runReshaped(cmd, func() error { return run(cmd, args) })
		}
	}
	for _, below := range cmd.Commands() {
		extend(below, inherited)
	}
}

// Reshaped reports whether the user has given --jsonl or --json-array.
func Reshaped(cmd *cobra.Command) bool { return isOn(cmd, linesFlag) || isOn(cmd, arrayFlag) }

func isOn(cmd *cobra.Command, flag string) bool {
	on, err := cmd.Flags().GetBool(flag)
	return on && err == nil
}

// Write writes a record as one line.
func Write(w io.Writer, record any) error {
	e := json.NewEncoder(terminal.Escaping(w))
	e.SetEscapeHTML(false)
	return e.Encode(record)
}

// CopyToFile copies what a command would print to a file that takes the place of its standard
// output. The file gets the shape that the user has asked for.
func CopyToFile(cmd *cobra.Command, file io.Writer, output io.Reader) error {
	stdout, reshaped := cmd.OutOrStdout().(*reshapedOutput)
	if !reshaped {
		_, err := io.Copy(file, output)
		return err
	}
	stdout.replaced = true
	records := newRecordWriter(file, isOn(cmd, arrayFlag))
	copyErr := records.copyFrom(output)
	return errors.Join(copyErr, records.finish())
}

// reshapedOutput is the standard output of a command whose JSON is reshaped.
type reshapedOutput struct {
	io.Writer
	replaced bool // The records have gone to a file instead.
}

// runReshaped runs a command as with --json, and reshapes its output while it runs.
func runReshaped(cmd *cobra.Command, run func() error) error {
	if err := checkOneFormat(cmd); err != nil {
		return cmd.FlagErrorFunc()(cmd, err)
	}
	if err := cmd.Flags().Set(plainFlag, "true"); err != nil {
		return err
	}
	stdout := cmd.OutOrStdout()
	records := newRecordWriter(stdout, isOn(cmd, arrayFlag))
	reader, writer := io.Pipe()
	copied := make(chan error, 1)
	go func() {
		err := records.copyFrom(reader)
		_ = reader.CloseWithError(err) // The command's next write fails. This call never does.
		copied <- err
	}()
	output := &reshapedOutput{Writer: writer}
	cmd.SetOut(output)
	runErr := run()
	cmd.SetOut(stdout)
	_ = writer.Close() // It never fails.
	outputErr := <-copied

	// After a failure, an empty array would claim that there are no records.
	if records.count > 0 || runErr == nil && outputErr == nil && !output.replaced {
		outputErr = errors.Join(outputErr, records.finish())
	}
	switch {
	case outputErr == nil || errno.Is(outputErr, syscall.EPIPE): // The reader has seen enough.
		return runErr
	case runErr == nil || errors.Is(runErr, exit.ErrReported):
		return exit.Failed(fmt.Errorf("print JSON: %w", outputErr))
	}
	return runErr
}

// checkOneFormat returns an error if the flags ask for more than one format.
func checkOneFormat(cmd *cobra.Command) error {
	var given []string
	for _, name := range formatFlags {
		if cmd.Flags().Changed(name) {
			given = append(given, name)
		}
	}
	if len(given) > 1 {
		return fmt.Errorf("expected only one of --%s and --%s", given[0], given[1])
	}
	return nil
}
