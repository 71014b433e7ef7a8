//go:build !windows

package cli

import (
	"errors"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio/internal/cli/exit"
)

// serviceCommand returns the command "unio service". On this system it only says that the system's
// service manager starts unio.
func serviceCommand(Program) *cobra.Command {
	return &cobra.Command{
		Use:    "service",
		Short:  "Run the broker as a Windows service",
		Hidden: true,
		RunE: func(*cobra.Command, []string) error {
			return exit.With(exit.Invalid,
				errors.New("unio service is for Windows; elsewhere the system's service manager starts unio, see docs/listeners.md"))
		},
	}
}
