//go:build !windows

package cli

import (
	"github.com/spf13/cobra"

	"github.com/uniomq/unio/internal/cli/systemd"
)

// serviceCommand returns the command "unio service".
func serviceCommand(Program) *cobra.Command { return systemd.Command(load) }
