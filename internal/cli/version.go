package cli

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio/internal/cli/exit"
)

// versionCommand returns the command "unio version". It prints the same line as --version.
func versionCommand(version string) *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Print the version",
		Args:  exit.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			_, err := fmt.Fprintf(cmd.OutOrStdout(), "unio version %s\n", version)
			return err
		},
	}
}
