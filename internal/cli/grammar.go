package cli

import (
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/uniomq/unio/internal/cli/jsonout"
	"github.com/uniomq/unio/internal/lib/terminal"
)

// applyGrammar gives all commands the rules that they have in common. The tests in grammar_test.go
// check these rules, and name each exception.
func applyGrammar(root *cobra.Command) {
	root.SetGlobalNormalizationFunc(acceptConfig)
	acceptDays(root)
	jsonout.Extend(root)
	translateExamples(root)
}

// translateExamples writes the examples of a command and its subcommands for this system's shell.
func translateExamples(cmd *cobra.Command) {
	cmd.Example = terminal.Examples(cmd.Example)
	for _, sub := range cmd.Commands() {
		translateExamples(sub)
	}
}

// acceptConfig makes --config another spelling of --config-file, which is Mosquitto's name.
func acceptConfig(_ *pflag.FlagSet, name string) pflag.NormalizedName {
	if name == "config" {
		return "config-file"
	}
	return pflag.NormalizedName(name)
}
