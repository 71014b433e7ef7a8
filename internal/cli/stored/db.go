// Package stored implements the commands "unio db" and "unio migrate". They work on the store of a
// broker, which mostly must be stopped; a backup also works while the broker runs.
package stored

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/cli/account"
	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/store/disk"
)

// Load returns the configuration in a file, exactly as the broker would use it.
type Load func(file string) (*config.Config, error)

// Commands returns the commands db and migrate.
func Commands(load Load) []*cobra.Command {
	return []*cobra.Command{dbCommand(load), migrateCommand(load)}
}

// storeFlags are the flags that say where the store is.
type storeFlags struct {
	load       Load
	configFile string
	folder     string
	unmounted  []string // see disk.MountPoints
	mounted    mounted
}

// resolve returns the configuration and the folder of the store. Without a configuration file the
// configuration is nil.
func (f *storeFlags) resolve() (*config.Config, string, error) {
	if f.configFile == "" && f.folder == "" {
		return nil, "", exit.Usage(exit.Invalid, errors.New("which store? Expected -c FILE or "+
			"--store FOLDER"+f.hintAtDefault()))
	}
	if f.configFile == "" {
		return nil, f.folder, nil
	}
	cfg, err := f.load(f.configFile)
	if err != nil {
		return nil, "", exit.With(exit.OfConfig(err), err)
	}
	if f.folder != "" {
		return cfg, f.folder, nil
	}
	return cfg, cfg.StorePath(), nil
}

// hintAtDefault names the store of a broker without a configuration, if there is one. The commands
// do not choose it themselves, because whoever forgets -c would back up the wrong broker.
func (f *storeFlags) hintAtDefault() string {
	cfg, err := f.load("")
	if err != nil || !cfg.Persistence {
		return ""
	}
	if exists, _ := disk.Exists(cfg.StorePath()); !exists {
		return ""
	}
	return ". The broker without a configuration has " + cfg.StorePath()
}

// newFolder returns the options for a new store. They follow the configuration, which may be nil.
// If root creates the store, it then belongs to the user that the broker will run as.
func (f *storeFlags) newFolder(cfg *config.Config) disk.NewFolder {
	if cfg == nil {
		return disk.NewFolder{}
	}
	return disk.NewFolder{Sync: unio.StoreSync(cfg), Finish: func(folder string) error {
		user, err := account.Of(cfg)
		if err != nil || user == nil {
			return err
		}
		return files.GiveTree(folder, user.Owner())
	}}
}

// giveCluster gives what root has written about the cluster to the user that the broker will run
// as.
func (f *storeFlags) giveCluster(cfg *config.Config) error {
	user, err := account.Of(cfg)
	if err != nil || user == nil {
		return err
	}
	return files.GiveTree(cfg.ClusterFolder(), user.Owner())
}

// explain adds to an error what the operator can do about it.
func explain(err error) error {
	hint := ""
	switch {
	case errors.Is(err, disk.ErrInUse):
		hint = "stop the broker first"
	case errors.Is(err, disk.ErrNotEmpty):
		hint = "it was not changed; move it away first"
	}
	if hint == "" {
		return err
	}
	return fmt.Errorf("%w; %s", err, hint)
}

// dbCommand returns the command "unio db" with its subcommands.
func dbCommand(load Load) *cobra.Command {
	f := storeFlags{load: load, mounted: make(mounted)}
	cmd := &cobra.Command{
		Use:   "db COMMAND {-c FILE | --store FOLDER}",
		Short: "Inspect, back up, restore and salvage a broker's store",
		Long: `Db works on the store, the directory in which a broker with persistence keeps
sessions, subscriptions, queued and retained messages, and values. List and dump need a
stopped broker and change nothing. Backup also works while the broker is running.`,
		Args:                  exit.NoArguments,
		DisableFlagsInUseLine: true,
		RunE:                  exit.NoSubcommand,
	}
	flags := cmd.PersistentFlags()
	flags.SortFlags = false
	flags.StringVarP(&f.configFile, "config-file", "c", "", "the broker's configuration `FILE`")
	flags.StringVar(&f.folder, "store", "", "the store's `FOLDER`, if no configuration names it")
	for _, sub := range []*cobra.Command{
		listCommand(&f), dumpCommand(&f), backupCommand(&f), restoreCommand(&f),
		upgradeCommand(&f), salvageCommand(&f),
	} {
		sub.DisableFlagsInUseLine = true
		cmd.AddCommand(sub)
	}
	return cmd
}

// read opens the store for reading, calls fn, and closes the store.
func (f *storeFlags) read(fn func(r *disk.Reader) error) error {
	_, dir, err := f.resolve()
	if err != nil {
		return err
	}
	r, err := disk.OpenReader(dir)
	if errors.Is(err, disk.ErrInUse) {
		err = fmt.Errorf("%w; stop the broker first, or inspect a backup of it", err)
	}
	if err != nil {
		return exit.Failed(err)
	}
	return exit.Failed(errors.Join(fn(r), r.Close()))
}
