package jsonout_test

import (
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio/internal/cli/jsonout"
)

// run runs a command that prints a text as its JSON, byte by byte, and then returns result.
func run(text string, result error, flags string) (string, error) {
	var asJSON bool
	cmd := &cobra.Command{
		SilenceErrors: true, SilenceUsage: true,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if !asJSON {
				return errors.New("the command was not asked for JSON")
			}
			for i := range len(text) {
				if _, err := io.WriteString(cmd.OutOrStdout(), text[i:i+1]); err != nil {
					return err
				}
			}
			return result
		},
	}
	jsonout.AddFlag(cmd, &asJSON)
	cmd.Flags().Bool("csv", false, "")
	jsonout.Extend(cmd)
	var out strings.Builder
	cmd.SetOut(&out)
	cmd.SetArgs(strings.Fields(flags))
	err := cmd.Execute()
	return out.String(), err
}

func TestRecordsKeepTheirTextInEachShape(t *testing.T) {
	t.Parallel()
	const first = `{"z":18446744073709551615,"a":"<ü> \n"}`
	const text = "{\n  \"z\": 18446744073709551615,\n  \"a\": \"<ü> \\n\"\n}\n[1, 2]\n3\n"
	for _, c := range []struct{ text, flags, want string }{
		{text, "--json", text},
		{text, "--jsonl", first + "\n[1,2]\n3\n"},
		{text, "--json-array", "[\n" + first + ",\n[1,2],\n3\n]\n"},
		{"", "--jsonl", ""},
		{"", "--json-array", "[]\n"},
	} {
		if got, err := run(c.text, nil, c.flags); got != c.want || err != nil {
			t.Errorf("%s of %q: got %q, %v; want %q", c.flags, c.text, got, err, c.want)
		}
	}
}

func TestAFailedCommandClosesItsArrayButPrintsNoEmptyOne(t *testing.T) {
	t.Parallel()
	failure := errors.New("unhealthy")
	for text, want := range map[string]string{"": "", "{}\n": "[\n{}\n]\n"} {
		if got, err := run(text, failure, "--json-array"); got != want || err != failure {
			t.Errorf("%q: got %q, %v; want %q", text, got, err, want)
		}
	}
}

func TestOutputThatIsNotJSONIsAnError(t *testing.T) {
	t.Parallel()
	for _, text := range []string{"None.\n", `{"a":`} {
		if got, err := run(text, nil, "--json-array"); got != "" || err == nil {
			t.Errorf("%q: got %q, %v", text, got, err)
		}
	}
}

func TestTwoFormatsAreRefused(t *testing.T) {
	t.Parallel()
	for flags, want := range map[string]string{
		"--jsonl --json-array": "expected only one of --jsonl and --json-array",
		"--json --json-array":  "expected only one of --json and --json-array",
		"--csv --jsonl":        "expected only one of --jsonl and --csv",
	} {
		if got, err := run("{}", nil, flags); got != "" || err == nil || err.Error() != want {
			t.Errorf("%s: got %q, %v", flags, got, err)
		}
	}
}
