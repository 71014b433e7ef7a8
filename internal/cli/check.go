package cli

import (
	"errors"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/brokerpart"
	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/cli/inspect"
	"github.com/uniomq/unio/internal/cluster"
)

// check tests the configuration, with every file and folder that the broker will need. It writes no
// file. It reports on standard error, whatever log the configuration names.
func check(cmd *cobra.Command, f *flags) error {
	if f.configFile == "" {
		return complain(exit.Invalid, errors.New("--test-config: expected a file as well, -c FILE"))
	}
	var mistakes config.Errors
	cfg, err := config.Check(f.configFile)
	mistakes = mistakes.Add(err, "", 0, "")
	useEnvironment(cfg)
	f.usePortsAndFolder(cfg)
	warnings, err := inspect.Files(cfg, f.configFile)
	mistakes = mistakes.Add(err, "", 0, "")
	older, err := cluster.CheckState(cfg)
	warnings = append(warnings, older...)
	mistakes = mistakes.Add(err, f.configFile, 0, "cluster_name")
	upgrade, err := brokerpart.CheckStore(cfg)
	warnings = append(warnings, upgrade...)
	if mistakes = mistakes.Add(err, "", 0, ""); len(mistakes) > 0 {
		mistakes.Sort()
		return complain(exit.OfConfig(mistakes), mistakes)
	}
	if f.quiet {
		return nil
	}
	to := config.Default().Log
	to.Timestamp, to.TimestampFormat = cfg.Log.Timestamp, cfg.Log.TimestampFormat
	log, err := unio.OpenLog(to)
	if err != nil {
		return complain(exit.Invalid, err)
	}
	defer func() { _ = log.Close() }() // it is standard error
	warn(log.Logger, append(cfg.Warnings, warnings...))
	if f.verbose { // here it shows the configuration and does not change the log
		if _, err := cfg.WriteTo(cmd.OutOrStdout()); err != nil {
			return report(log.Logger, exit.Failure, err)
		}
	}
	log.Info("Configuration file is OK.")
	return nil
}
