package cli

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio/internal/cli/exit"
)

// helpCommand returns the command "unio help". Other than cobra's own, it completes topics, too,
// and it does not print the help of unio if there is no such command or topic.
func helpCommand() *cobra.Command {
	return &cobra.Command{
		Use:                   "help [COMMAND | TOPIC]",
		Short:                 "Show help for a command or topic",
		DisableFlagsInUseLine: true,
		ValidArgsFunction: func(cmd *cobra.Command, args []string, begun string) (
			[]cobra.Completion, cobra.ShellCompDirective,
		) {
			var names []cobra.Completion
			about, rest, err := cmd.Root().Find(args)
			if err != nil || len(rest) > 0 {
				return nil, cobra.ShellCompDirectiveNoFileComp
			}
			for _, c := range about.Commands() {
				if !c.Hidden && strings.HasPrefix(c.Name(), begun) {
					names = append(names, cobra.CompletionWithDesc(c.Name(), c.Short))
				}
			}
			return names, cobra.ShellCompDirectiveNoFileComp
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			about, rest, err := cmd.Root().Find(args)
			if err != nil || len(rest) > 0 {
				return exit.With(exit.Invalid, fmt.Errorf(
					"no command or topic %q: 'unio help' lists them", strings.Join(args, " ")))
			}
			about.InitDefaultHelpFlag()
			about.InitDefaultVersionFlag()
			return about.Help()
		},
	}
}
