// Package exit defines the exit statuses of unio, and errors that carry a status from a command to
// the end of the process.
package exit

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio/config/mistake"
)

// The exit statuses. They are the same as those of Mosquitto.
const (
	OK      = 0
	Failure = 1  // cannot listen, or failed while running
	Invalid = 3  // wrong arguments or configuration
	Plugin  = 13 // a plugin that cannot be used
)

// ErrReported stands for an error that was already reported to the user.
var ErrReported = errors.New("reported")

// statusError is an error with its exit status.
type statusError struct {
	status int
	err    error
	usage  bool // see [IsUsage]
}

func (e *statusError) Error() string { return e.err.Error() }
func (e *statusError) Unwrap() error { return e.err }

// ExitCode returns the exit status for the process.
func (e *statusError) ExitCode() int { return e.status }

// With gives an error its status.
func With(status int, err error) error { return &statusError{status: status, err: err} }

// Usage gives the error about a wrong use of a command its status.
func Usage(status int, err error) error {
	return &statusError{status: status, err: err, usage: true}
}

// IsUsage reports whether the help of the command explains what was wrong.
func IsUsage(err error) bool {
	var coded *statusError
	return !errors.As(err, &coded) || coded.usage // cobra's own errors have no status
}

// Reported returns the error for a command that has already reported its error to the user.
func Reported(status int) error { return With(status, ErrReported) }

// Failed gives an error the status [Failure], unless it has a status already. nil stays nil.
func Failed(err error) error {
	var coded *statusError
	if err == nil || errors.As(err, &coded) {
		return err
	}
	return With(Failure, err)
}

// Status returns the exit status for the error of a command.
func Status(err error) int {
	var coded interface{ ExitCode() int }
	switch {
	case err == nil:
		return OK
	case errors.As(err, &coded):
		return coded.ExitCode()
	default: // cobra's own errors: an unknown command, for example
		return Invalid
	}
}

// OfConfig returns the exit status for a configuration that cannot be used. It is [Plugin] if all
// mistakes are about plugins, as in Mosquitto, and otherwise [Invalid].
func OfConfig(err error) int {
	if All(err, ofPlugin) {
		return Plugin
	}
	return Invalid
}

// All reports whether err is a list of mistakes in a configuration, and kind returns true for each
// of them.
func All(err error, kind func(*mistake.Error) bool) bool {
	var mistakes mistake.Errors
	return errors.As(err, &mistakes) &&
		!slices.ContainsFunc(mistakes, func(m *mistake.Error) bool { return !kind(m) })
}

func ofPlugin(m *mistake.Error) bool {
	return strings.Contains(m.Option, "plugin") || strings.HasPrefix(m.Option, "auth_opt_")
}

// InvalidFlag gives the error about a wrong flag the status [Invalid]. It is for
// [cobra.Command.SetFlagErrorFunc].
func InvalidFlag(_ *cobra.Command, err error) error { return Usage(Invalid, err) }

// NoArguments returns an error if the command has arguments that are not flags.
func NoArguments(cmd *cobra.Command, args []string) error { return AtMost(0)(cmd, args) }

// AtMost returns a check that wants no more than n arguments.
func AtMost(n int) cobra.PositionalArgs {
	return func(_ *cobra.Command, args []string) error {
		if len(args) > n {
			return Usage(Invalid, fmt.Errorf("unknown argument %q", args[n]))
		}
		return nil
	}
}

// Arguments returns a check that wants one argument for each of the names.
func Arguments(names ...string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) < len(names) {
			return Usage(Invalid, fmt.Errorf("expected an argument %s", names[len(args)]))
		}
		return AtMost(len(names))(cmd, args)
	}
}

// AtLeastOne returns a check that wants one or more arguments with a name.
func AtLeastOne(name string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		return Arguments(name)(cmd, args[:min(len(args), 1)])
	}
}

// NoSubcommand runs a command that only groups others: it prints the help, and fails.
func NoSubcommand(cmd *cobra.Command, _ []string) error {
	_ = cmd.Help() // an error would be about the terminal; the status reports wrong usage
	return Reported(Invalid)
}
