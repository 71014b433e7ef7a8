package operator

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/cli/standalone"
	"github.com/uniomq/unio/internal/cluster"
	"github.com/uniomq/unio/internal/lib/files"
)

// dissolveCluster returns the command "unio cluster dissolve".
func (t *target) dissolveCluster() *cobra.Command {
	var force bool
	cmd := &cobra.Command{
		Use:   "dissolve -c FILE [--force]",
		Short: "Make a single broker of the last node of a cluster",
		Long: `Dissolve ends a cluster. Drain and remove all other nodes, stop the broker on this one, and
run the command. The broker keeps its sessions and messages, and all users, rules, bans, flows and
other settings of the cluster. The cluster's lines are removed from the configuration FILE.`,
		Example: "  unio cluster dissolve -c /etc/unio/unio.conf",
		Args:    exit.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if t.configFile == "" {
				return exit.Usage(exit.Invalid, errNoFile)
			}
			cfg, err := t.load(t.configFile)
			if err != nil {
				return exit.With(exit.OfConfig(err), err)
			}
			return exit.Failed(t.dissolve(cmd, cfg, force))
		},
	}
	cmd.Flags().BoolVar(&force, "force", false,
		"discard stored wills, and what was changed while an earlier release has run the node alone")
	return cmd
}

func (t *target) dissolve(cmd *cobra.Command, cfg *config.Config, force bool) error {
	wills := cluster.StoredWills(cfg)
	edited, err := cluster.Dissolve(cfg, force, func(texts map[string][]byte) error {
		return standalone.StoreDocuments(cfg.StorePath(), texts)
	})
	if !errors.Is(err, cluster.ErrNoMember) {
		err = errors.Join(err, giveBack(cfg))
	}
	if err != nil {
		return err
	}
	if wills > 0 {
		warn(cmd, fmt.Sprintf("%d stored wills of clean sessions are discarded.", wills))
	}
	for _, path := range edited {
		warn(cmd, path+" has been edited on this node, and stays as it is.")
	}
	if err := t.removeClusterLines(cfg); err != nil {
		return fmt.Errorf("the cluster is dissolved, but remove cluster_name from the "+
			"configuration before you start the broker: %w", err)
	}
	if t.asJSON {
		return writeJSON(cmd.OutOrStdout(), map[string]bool{"dissolved": true})
	}
	_, err = fmt.Fprintln(cmd.OutOrStdout(), "This node is now a single broker. Start it.")
	return err
}

// removeClusterLines removes what init and join have added, from the file that has cluster_name.
func (t *target) removeClusterLines(cfg *config.Config) error {
	if cfg.Cluster.Name == "" {
		return nil
	}
	path := cfg.Origin("cluster_name", -1).File
	text, err := files.Read(path, files.MaxText)
	if err != nil {
		return err
	}
	if err := files.Replace(path, withoutCluster(text)); err != nil {
		return err
	}
	cfg, err = t.load(t.configFile)
	if err == nil && cfg.Cluster.Name != "" {
		err = errors.New("it is also set elsewhere")
	}
	return err
}
