// Package flows implements the command "unio flow", which tries the statements of flows without a
// broker.
package flows

import (
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/flow"
	"github.com/uniomq/unio/internal/flow/flowfile"
)

// Command returns the command "unio flow".
func Command() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "flow {eval SQL | test FILE... | check FILE... | import FILE...}",
		Short: "Evaluate, test, check and import flows",
		Long: `Flow runs flow SQL, which selects and transforms messages, without a broker.
Statements use the syntax of AWS IoT or EMQX, so you can also try rules from those.

The broker runs the flows in the file that the option flow_file names.`,
		Args:                  exit.NoArguments,
		DisableFlagsInUseLine: true,
		RunE:                  exit.NoSubcommand,
	}
	for _, sub := range []*cobra.Command{
		evalCommand(), testCommand(), checkCommand(), importCommand(),
	} {
		sub.DisableFlagsInUseLine = true
		cmd.AddCommand(sub)
	}
	return cmd
}

func testCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "test FILE...",
		Short: "Run the test cases in flow files",
		Long: `Test runs the [[case]] tables of TOML files. Each has a message and the expected
result:

  [flow.hot]
  sql = 'SELECT payload.temp AS temp FROM "plant/#" WHERE temp > 30'

  [[case]]
  topic = "plant/1"
  payload = '{"temp": 31.5}'
  want = '{"temp": 31.5}'

For a flow with state, a case has a list of messages with their times instead:

  messages = [{at = "0s", payload = '{"temp": 20}'}, {at = "30s", payload = '{"temp": 22}'}]

The exit status is 0 if all cases passed, 1 if one failed, and 3 if a file is invalid.`,
		Args: exit.AtLeastOne("FILE"),
		RunE: func(cmd *cobra.Command, names []string) error {
			out, failed, all := cmd.OutOrStdout(), 0, 0
			err := each(names, cmd.ErrOrStderr(), func(name string, f *flowfile.File) {
				for _, c := range f.Cases {
					if err := c.Run(); err != nil {
						failed++
						fmt.Fprintf(out, "%s:%d: %s%v\n", name, c.Line, title(c), err)
					}
				}
				all += len(f.Cases)
			})
			switch {
			case err != nil:
				return err
			case all == 0:
				return exit.With(exit.Invalid, errors.New("there is no [[case]] in the files"))
			}
			fmt.Fprintf(out, "%d ok, %d failed\n", all-failed, failed)
			if failed > 0 {
				return exit.Reported(exit.Failure)
			}
			return nil
		},
	}
}

func title(c *flowfile.Case) string {
	if c.Name == "" {
		return ""
	}
	return c.Name + ": "
}

func checkCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "check FILE...",
		Short: "Check flow files for errors",
		Long: `Check reads flow files and reports each error with its line. It warns of a mode that has
no effect with its statement, or on the messages of a test case.
The exit status is 0 if there are no errors, and 3 otherwise.`,
		Args: exit.AtLeastOne("FILE"),
		RunE: func(cmd *cobra.Command, names []string) error {
			return each(names, cmd.ErrOrStderr(), func(name string, f *flowfile.File) {
				fmt.Fprintf(cmd.OutOrStdout(), "%s: no errors in %d flows and %d cases\n", name,
					len(f.Flows), len(f.Cases))
			})
		},
	}
}

// each reads files and calls do for each one without a mistake. It returns the mistakes of all.
func each(names []string, warn io.Writer, do func(name string, f *flowfile.File)) error {
	var errs []error
	for _, name := range names {
		text, err := os.ReadFile(name)
		if err != nil {
			return exit.With(exit.Invalid, err)
		}
		f, err := flowfile.Parse(name, text, flow.Kinds)
		if err != nil {
			errs = append(errs, err)
			continue
		}
		for _, m := range f.Warnings {
			fmt.Fprintln(warn, "Warning:", m)
		}
		for _, c := range f.Cases {
			if hint := c.Hint(); hint != "" {
				fmt.Fprintf(warn, "Warning: %s:%d: %s%s\n", name, c.Line, title(c), hint)
			}
		}
		do(name, f)
		f.Close()
	}
	if errs != nil {
		return exit.With(exit.Invalid, errors.Join(errs...))
	}
	return nil
}

// readAll reads a payload from a file, or from standard input for "-".
func readAll(name string, stdin io.Reader) ([]byte, error) {
	if name == "-" {
		return io.ReadAll(stdin)
	}
	return os.ReadFile(name)
}
