package stored

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/admin/client"
	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/cli/operator"
	"github.com/uniomq/unio/internal/cli/standalone"
	"github.com/uniomq/unio/internal/cluster"
	"github.com/uniomq/unio/internal/cluster/documents"
	"github.com/uniomq/unio/internal/things/shadow"
	"github.com/uniomq/unio/store/disk"
)

func backupCommand(f *storeFlags) *cobra.Command {
	return &cobra.Command{
		Use:   "backup [-c FILE | --store FOLDER] BACKUP",
		Short: "Write a consistent backup of the store to one file",
		Long: `Backup writes the whole store to the file BACKUP, or - for standard output. A running
broker keeps running, and everything it acknowledged beforehand is in the backup. BACKUP is a tar
file with checksums, and appears under its name only when complete. In a cluster, any node backs up
the whole cluster, including its users, rules, operators, bans and flows. Without a flag, it backs
up the broker that runs on this host.

BACKUP does not contain flow_key_file, which decrypts the secrets of connectors, bridges and access
keys. Keep a copy of that file elsewhere.`,
		Example: "  unio db backup -c /etc/unio/unio.conf unio.backup",
		Args:    exit.Arguments("BACKUP"),
		RunE: func(cmd *cobra.Command, args []string) error {
			write := func(w io.Writer) error { return f.backUp(cmd, w) }
			if args[0] == "-" {
				return exit.Failed(write(cmd.OutOrStdout()))
			}
			return exit.Failed(writeWhole(args[0], write))
		},
	}
}

// backUp writes a backup of the store that the flags name, or else of the running broker.
func (f *storeFlags) backUp(cmd *cobra.Command, w io.Writer) error {
	if f.configFile == "" && f.folder == "" {
		return new(operator.Target).Ask(f.load, "", func(c *client.Client) error {
			r, err := c.Backup(cmd.Context())
			if err != nil {
				return err
			}
			_, err = io.Copy(w, r)
			if err == nil { // the API does not tell whether there is such a file
				noteKeyFile(cmd.ErrOrStderr(), "the broker's flow_key_file, if it has one")
			}
			return errors.Join(err, r.Close())
		})
	}
	cfg, dir, err := f.resolve()
	if err != nil {
		return err
	}
	runs, err := backUp(w, cfg, dir)
	if err == nil && !runs && cfg != nil && cfg.Cluster.Name != "" {
		fmt.Fprintln(cmd.ErrOrStderr(), "Warning: the broker is not running, so the "+
			"backup contains only this node's part of the cluster.")
	}
	if keyFile := keyFileOf(cfg, dir); err == nil && mayHaveKeys(keyFile) {
		noteKeyFile(cmd.ErrOrStderr(), keyFile)
	}
	return err
}

// backUp writes a backup of a store to w. If a broker has the store open, backUp asks that broker
// for the backup. It reports whether one has.
func backUp(w io.Writer, cfg *config.Config, dir string) (runs bool, err error) {
	var shared map[string][]byte
	if cfg != nil && dir == cfg.StorePath() {
		if shared, err = documents.Saved(cfg); err != nil {
			return false, err
		}
	}
	b := bufio.NewWriterSize(w, 1<<16)
	err = disk.BackupFolderWith(b, dir, shared)
	if runs = errors.Is(err, disk.ErrInUse); runs {
		_, err = disk.AskBackup(b, dir)
	}
	if err != nil {
		return runs, err
	}
	return runs, b.Flush()
}

// writeWhole writes a file under a temporary name, and renames it to path only when it is complete
// and on the disk.
func writeWhole(path string, fill func(io.Writer) error) (err error) {
	f, err := os.CreateTemp(filepath.Dir(path), filepath.Base(path)+".new-")
	if err != nil {
		return err
	}
	defer func() {
		if err != nil {
			_ = f.Close() // it may be closed already
			err = errors.Join(err, os.Remove(f.Name()))
		}
	}()
	if err := fill(f); err != nil {
		return err
	}
	if err := f.Sync(); err != nil {
		return err
	}
	if err := f.Close(); err != nil {
		return err
	}
	if err := os.Rename(f.Name(), path); err != nil {
		return err
	}
	d, err := os.Open(filepath.Dir(path))
	if err != nil {
		return nil //nolint:nilerr // the file is complete; on Windows a folder cannot be opened and synced
	}
	_ = d.Sync()
	return d.Close()
}

func restoreCommand(f *storeFlags) *cobra.Command {
	var force bool
	var raise int64
	cmd := &cobra.Command{
		Use:   "restore {-c FILE | --store FOLDER} [--force] [--unmounted CLIENT]... BACKUP",
		Short: "Restore a store from a backup",
		Long: `Restore creates a store from the file BACKUP, or - for standard input, checks that it
is complete, and then moves it into place. The broker must be stopped. A store that is not empty
is replaced only with --force. A backup in an earlier format is converted.

If the configuration has cluster_name, this node starts a new cluster from the backup, and other
nodes join it with 'unio cluster join --force -c FILE TOKEN'.`,
		Example: "  unio db restore -c /etc/unio/unio.conf --force unio.backup",
		Args:    exit.Arguments("BACKUP"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if raise < 0 || raise > shadow.MaxRaise {
				return exit.Usage(exit.Invalid,
					fmt.Errorf("--raise-shadow-versions: expected 0 to %d", shadow.MaxRaise))
			}
			return exit.Failed(f.restore(cmd, args[0], force, raise))
		},
	}
	cmd.Flags().BoolVar(&force, "force", false, "replace a store that is not empty")
	cmd.Flags().Int64Var(&raise, "raise-shadow-versions", 0,
		"add `N` to the version of each shadow, so that running devices accept its next deltas")
	f.addUnmounted(cmd)
	return cmd
}

func (f *storeFlags) restore(cmd *cobra.Command, path string, force bool, raise int64) error {
	cfg, dir, err := f.resolve()
	if err != nil {
		return err
	}
	in := cmd.InOrStdin()
	if path != "-" {
		file, err := os.Open(path)
		if err != nil {
			return err
		}
		defer func() { _ = file.Close() }() // it was only read
		in = file
	}
	o := f.converting(cmd, cfg)
	o.Replace = force
	begins := cfg != nil && cfg.Cluster.Name != "" && dir == cfg.StorePath()
	var shared map[string][]byte // the documents of a cluster
	var unused []string
	var raised int
	finish := o.Finish
	o.Finish = func(folder string) (err error) { // before the store has its name
		shared, err = disk.TakeAttachments(folder)
		if err == nil && !begins {
			err = standalone.StoreDocuments(folder, shared)
		}
		if err == nil && raise > 0 {
			raised, err = raiseShadowVersions(folder, raise)
		}
		if unused = slices.Sorted(maps.Keys(shared)); err == nil && finish != nil {
			err = finish(folder)
		}
		if err == nil && begins {
			unused, err = f.beginCluster(cfg, shared)
		}
		return err
	}
	m, err := disk.Restore(dir, bufio.NewReaderSize(in, 1<<16), o)
	switch {
	case errors.Is(err, disk.ErrNotEmpty) && !force:
		return fmt.Errorf("%w; it was not changed; --force replaces it", err)
	case errors.Is(err, disk.ErrBackup) && path != "-":
		return fmt.Errorf("%s: %w", path, err)
	case err != nil:
		return explain(err)
	}
	if cfg != nil && !begins && dir == cfg.StorePath() { // Those logs were of another store.
		if err := cluster.ForgetCluster(cfg); err != nil {
			return err
		}
	}
	fmt.Fprintf(cmd.OutOrStdout(), "%s is now as it was at %s.\n",
		dir, m.Created.Format(time.RFC3339))
	if raise > 0 {
		fmt.Fprintf(cmd.OutOrStdout(), "The versions of %d shadows are raised by %d.\n", raised, raise)
	}
	warnOfLockedSecrets(cmd.ErrOrStderr(), cfg, dir, shared)
	if len(unused) > 0 {
		fmt.Fprintf(cmd.ErrOrStderr(), "Warning: these parts of the backup are not restored: %s. "+
			"They need a configuration with cluster_name and their options; 'tar xf' unpacks them "+
			"as store/attached-*.\n", strings.Join(unused, ", "))
	}
	if begins && len(shared) == 0 {
		fmt.Fprintln(cmd.ErrOrStderr(), "Warning: the backup has no users, rules or operators. "+
			"If it is from a cluster of 0.2.0, it has no bans and flows either. This node "+
			"keeps its own: add the rest again.")
	}
	if begins {
		fmt.Fprintln(cmd.OutOrStdout(), "This node starts a new cluster from it. Others join "+
			"with 'unio cluster join --force -c FILE TOKEN'.")
	}
	return nil
}

// beginCluster makes the machine the first one of a cluster with some documents. Without any, as
// from an earlier release, it keeps its own. It returns those that it has no use for.
func (f *storeFlags) beginCluster(
	cfg *config.Config, shared map[string][]byte,
) (unused []string, err error) {
	if err = cluster.Begin(cfg); err == nil && len(shared) > 0 {
		unused, err = documents.Restore(cfg, shared)
	}
	if err != nil {
		return nil, err
	}
	return unused, f.giveCluster(cfg)
}
