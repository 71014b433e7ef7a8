package cli

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/cli/jsonout"
)

// versionCommand returns the command "unio version". It prints the same line as --version.
func versionCommand(version string) *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "version",
		Short: "Print the version",
		Args:  exit.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if asJSON {
				return jsonout.Write(cmd.OutOrStdout(), map[string]string{"version": version})
			}
			_, err := fmt.Fprintf(cmd.OutOrStdout(), "unio version %s\n", version)
			return err
		},
	}
	jsonout.AddFlag(cmd, &asJSON)
	return cmd
}
