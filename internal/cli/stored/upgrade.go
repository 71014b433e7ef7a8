package stored

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/brokerpart"
	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/store/disk"
)

func upgradeCommand(f *storeFlags) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "upgrade {-c FILE | --store FOLDER} [--unmounted CLIENT]...",
		Short: "Convert a store of an earlier format",
		Long: `Upgrade converts a store in an earlier format, as the broker does at startup. The
broker must be stopped. The new store replaces the old one once it is complete and checked.`,
		Args: exit.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			cfg, dir, err := f.resolve()
			if err != nil {
				return err
			}
			n, err := disk.Upgrade(dir, f.converting(cmd, cfg))
			if errors.Is(err, disk.ErrNotOld) {
				fmt.Fprintf(cmd.OutOrStdout(), "%s needs no upgrade.\n", dir)
				return nil
			}
			if err != nil {
				return exit.Failed(explain(err))
			}
			fmt.Fprintf(cmd.OutOrStdout(), "%s has the new format: %s.\n", dir, counted(n))
			return nil
		},
	}
	f.addUnmounted(cmd)
	return cmd
}

func (f *storeFlags) addUnmounted(cmd *cobra.Command) {
	cmd.Flags().StringArrayVar(&f.unmounted, "unmounted", nil,
		"in a store of format 1, the session of this `CLIENT` id belongs to no mount point")
	cmd.Flags().Var(f.mounted, "mounted",
		"in a store of format 1, a session belongs to a mount point: `CLIENT=POINT`")
}

// mounted is the flag --mounted.
type mounted map[string]string

func (mounted) String() string { return "" }
func (mounted) Type() string   { return "" }

func (m mounted) Set(text string) error {
	i := strings.LastIndexByte(text, '=')
	if i < 1 || i == len(text)-1 {
		return errors.New("expected CLIENT=POINT")
	}
	m[text[:i]] = text[i+1:]
	return nil
}

// converting is newFolder for a command that may convert a store.
func (f *storeFlags) converting(cmd *cobra.Command, cfg *config.Config) disk.NewFolder {
	o := f.newFolder(cfg)
	o.Tables = format.Tables()
	o.Log = slog.New(plainLog{cmd.ErrOrStderr()})
	if cfg != nil {
		o.MountPoints = brokerpart.MountPoints(cfg)
	}
	o.MountPoints.Unmounted, o.MountPoints.Mounted = f.unmounted, f.mounted
	return o
}

// plainLog is a slog.Handler that prints only messages.
type plainLog struct{ io.Writer }

func (plainLog) Enabled(context.Context, slog.Level) bool { return true }
func (l plainLog) WithAttrs([]slog.Attr) slog.Handler     { return l }
func (l plainLog) WithGroup(string) slog.Handler          { return l }

func (l plainLog) Handle(_ context.Context, r slog.Record) error {
	_, err := fmt.Fprintln(l, r.Message)
	return err
}
