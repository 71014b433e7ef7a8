// Package systemd is the command "unio service" on Linux. It runs a broker as a service in the
// folder where its configuration is.
package systemd

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"strings"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/cli/shell"
	"github.com/uniomq/unio/internal/lib/terminal"
)

const (
	unitName = "unio.service"
	unitPath = "/etc/systemd/system/" + unitName
)

// IsRunning reports whether systemd has booted this host. See sd_booted(3).
func IsRunning() bool {
	_, err := os.Stat("/run/systemd/system")
	return err == nil
}

// Command returns the command "unio service". load reads a configuration.
func Command(load func(file string) (*config.Config, error)) *cobra.Command {
	var configFile string
	cmd := &cobra.Command{
		Use:   "service {install [-c FILE] | uninstall}",
		Short: "Run the broker as a service of systemd",
		Long: `Install starts the broker as the service unio, now and at each boot. It runs as the owner
of the configuration, in its folder. Install copies this program to /usr/local/bin, so run it
again to upgrade the service.

Uninstall stops and removes the service. It leaves the program, the configuration and the data.`,
		Example:   "  sudo unio service install -c unio.conf",
		ValidArgs: []string{"install", "uninstall"},
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) != 1 || cobra.OnlyValidArgs(cmd, args) != nil {
				return exit.Usage(exit.Invalid, errors.New("expected install or uninstall"))
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			again := args[0]
			if cmd.Flags().Changed("config-file") {
				again += " -c " + terminal.Quote(configFile)
			}
			switch {
			case !IsRunning():
				return exit.With(exit.Invalid, errors.New("this host does not run systemd. Let "+
					"its own service manager start 'unio -c FILE'"))
			case os.Geteuid() != 0:
				return exit.Failed(fmt.Errorf("only root may do this: %s service %s",
					shell.ProgramAsRoot(), again))
			case args[0] == "uninstall":
				return exit.Failed(uninstall(cmd.OutOrStdout()))
			}
			return exit.Failed(install(load, configFile, cmd.OutOrStdout()))
		},
		DisableFlagsInUseLine: true,
	}
	cmd.Flags().StringVarP(&configFile, "config-file", "c", "unio.conf",
		"the `FILE` that the service reads its configuration from")
	return cmd
}

// installedUnit returns the text of the unit that Install has written, or "" if there is no unit.
func installedUnit() (string, error) {
	text, err := os.ReadFile(unitPath)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return "", nil
	case err == nil && !strings.HasPrefix(string(text), marker):
		return "", errors.New(unitPath + " is not from this command, so it stays as it is. To " +
			"replace it, first run 'systemctl disable --now unio' and remove the file")
	}
	return string(text), err
}

func uninstall(out io.Writer) error {
	text, err := installedUnit()
	if err != nil {
		return err
	}
	if text == "" {
		return errors.New("'unio service install' has installed no service")
	}
	if err := systemctl("disable", "--now", unitName); err != nil {
		return err
	}
	if err := os.Remove(unitPath); err != nil {
		return err
	}
	fmt.Fprintln(out, "The service is removed. Its configuration and its data are still there.")
	return systemctl("daemon-reload")
}

// is reports whether a unit is in a state, such as active.
func is(state, unit string) bool { return systemctl("is-"+state, "--quiet", unit) == nil }

func systemctl(args ...string) error {
	output, err := exec.Command("systemctl", args...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("systemctl %s: %w: %s", strings.Join(args, " "), err,
			strings.TrimSpace(string(output)))
	}
	return nil
}
