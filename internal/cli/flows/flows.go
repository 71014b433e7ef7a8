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
	"github.com/uniomq/unio/internal/cli/jsonout"
	"github.com/uniomq/unio/internal/flow"
	"github.com/uniomq/unio/internal/flow/flowfile"
)

// Command returns the command "unio flow". online are its subcommands that ask a running broker.
func Command(online ...*cobra.Command) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "flow {list | eval SQL | test FILE... | check FILE... | import FILE...}",
		Short: "List, evaluate, test, check and import flows",
		Long: `Flow runs flow SQL, which selects and transforms messages, without a broker.
Statements use the syntax of AWS IoT or EMQX, so you can also try rules from those.

The broker runs the flows in the file that the option flow_file names. List shows them.`,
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
	cmd.AddCommand(online...)
	return cmd
}

// caseResult is what "unio flow test" prints for each case as JSON.
type caseResult struct {
	File  string `json:"file"`
	Line  int    `json:"line"`
	Name  string `json:"name,omitempty"`
	OK    bool   `json:"ok"`
	Error string `json:"error,omitempty"`
}

func testCommand() *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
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
		Example: "  unio flow test /etc/unio/flows.toml",
		Args:    exit.AtLeastOne("FILE"),
		RunE: func(cmd *cobra.Command, names []string) error {
			return runCases(cmd, names, asJSON)
		},
	}
	jsonout.AddFlag(cmd, &asJSON)
	return cmd
}

// runCases runs the cases of files. The text names those that fail, and the JSON has all of them.
func runCases(cmd *cobra.Command, names []string, asJSON bool) error {
	out, failed, all := cmd.OutOrStdout(), 0, 0
	err := each(names, cmd.ErrOrStderr(), func(name string, f *flowfile.File) error {
		all += len(f.Cases)
		for _, c := range f.Cases {
			result := caseResult{File: name, Line: c.Line, Name: c.Name, OK: true}
			if err := c.Run(); err != nil {
				failed++
				result.OK, result.Error = false, err.Error()
			}
			if asJSON {
				if err := jsonout.Write(out, result); err != nil {
					return err
				}
			} else if !result.OK {
				fmt.Fprintf(out, "%s:%d: %s%s\n", name, c.Line, title(c), result.Error)
			}
		}
		return nil
	})
	switch {
	case err != nil:
		return err
	case all == 0:
		return exit.With(exit.Invalid, errors.New("there is no [[case]] in the files"))
	case !asJSON:
		fmt.Fprintf(out, "%d ok, %d failed\n", all-failed, failed)
	}
	if failed > 0 {
		return exit.Reported(exit.Failure)
	}
	return nil
}

func title(c *flowfile.Case) string {
	if c.Name == "" {
		return ""
	}
	return c.Name + ": "
}

// checkedFile is what "unio flow check" prints as JSON for each file without errors.
type checkedFile struct {
	File  string `json:"file"`
	Flows int    `json:"flows"`
	Cases int    `json:"cases"`
}

func checkCommand() *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "check FILE...",
		Short: "Check flow files for errors",
		Long: `Check reads flow files and reports each error with its line. It warns of a mode that has
no effect with its statement, or on the messages of a test case.
The exit status is 0 if there are no errors, and 3 otherwise.`,
		Example: "  unio flow check /etc/unio/flows.toml",
		Args:    exit.AtLeastOne("FILE"),
		RunE: func(cmd *cobra.Command, names []string) error {
			return each(names, cmd.ErrOrStderr(), func(name string, f *flowfile.File) error {
				if asJSON {
					checked := checkedFile{File: name, Flows: len(f.Flows), Cases: len(f.Cases)}
					return jsonout.Write(cmd.OutOrStdout(), checked)
				}
				fmt.Fprintf(cmd.OutOrStdout(), "%s: no errors in %d flows and %d cases\n", name,
					len(f.Flows), len(f.Cases))
				return nil
			})
		},
	}
	jsonout.AddFlag(cmd, &asJSON)
	return cmd
}

// each reads files and calls do for each one without a mistake. It returns the mistakes of all.
func each(names []string, warn io.Writer, do func(name string, f *flowfile.File) error) error {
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
		err = do(name, f)
		f.Close()
		if err != nil {
			return exit.Failed(err)
		}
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
