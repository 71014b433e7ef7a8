package operator

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/cli/account"
	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/cluster"
	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/lib/terminal"
)

// recoverCluster returns the command "unio cluster recover".
func (t *target) recoverCluster() *cobra.Command {
	var force bool
	cmd := &cobra.Command{
		Use:   "recover -c FILE [--force]",
		Short: "Rebuild a cluster from one node after the majority is lost for good",
		Long: `Recover is for a cluster that has permanently lost the majority of its nodes, or the
quorum of some shards. Stop the broker on this node and keep it running on all other surviving
nodes. Without --force, the command changes nothing: it shows what data they have and what may be
lost.

With --force, this node takes each shard from the best replica and becomes the only node of a new
cluster. Start it, then rejoin the others with 'unio cluster join --force -c FILE TOKEN'.`,
		Args: exit.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if t.configFile == "" {
				return exit.Usage(exit.Invalid,
					errors.New("expected -c with the broker's configuration file"))
			}
			cfg, err := t.load(t.configFile)
			if err != nil {
				return exit.With(exit.OfConfig(err), err)
			}
			return exit.Failed(t.beginAgain(cmd, cfg, force))
		},
	}
	cmd.Flags().BoolVar(&force, "force", false, "recover, and accept the data loss")
	return cmd
}

func (t *target) beginAgain(cmd *cobra.Command, cfg *config.Config, force bool) error {
	r, err := cluster.Survey(cmd.Context(), cfg)
	if err != nil {
		return err
	}
	out := cmd.OutOrStdout()
	if t.asJSON {
		err = writeJSON(out, r)
	} else {
		err = describeRemains(out, r)
	}
	switch {
	case err != nil:
		return err
	case r.Majority():
		return errors.New("a majority of the nodes is running, so the cluster needs no recovery. " +
			"Restart this node, or stop the others before you create a new cluster from this one")
	case !force && !t.asJSON:
		_, err = fmt.Fprintf(out, `
Nothing was changed. Start every node that is not responding but still has its disk, or its data
will not be used. If the rest are lost for good, run:
  unio cluster recover -c %s --force
`, terminal.Quote(t.configFile))
		return err
	case !force:
		return nil
	}
	if err := cluster.Recover(cmd.Context(), cfg, r); err != nil {
		return err
	}
	if err := giveBack(cfg); err != nil {
		return err
	}
	if !t.asJSON {
		_, err = fmt.Fprint(out, `
This node is now the only node of a new cluster. Start the broker, then rejoin the others
with 'unio cluster join --force -c FILE TOKEN'.
`)
	}
	return err
}

// giveBack gives what root has written to the user that the broker runs as.
func giveBack(cfg *config.Config) error {
	user, err := account.Of(cfg)
	if err != nil || user == nil {
		return err
	}
	return errors.Join(files.GiveTree(cfg.ClusterFolder(), user.Owner()),
		files.GiveTree(cfg.StorePath(), user.Owner()))
}

// describeRemains says what a machine has, and what may be lost with the others.
func describeRemains(out io.Writer, r *cluster.Remains) error {
	list := table{names: []string{"ID", "NAME", "ADDRESS", "STATE"}}
	for _, m := range r.Members {
		state := cell{text: "not responding", style: trouble}
		switch {
		case m.ID == r.NodeID:
			state = text("this node")
		case slices.Contains(r.Answering, m.ID):
			state = text("runs")
		}
		list.add(text(strconv.FormatUint(m.ID, 10)), text(r.Name(&m)), text(m.Address), state)
	}
	s := on(out)
	list.write(s)
	if _, err := s.WriteTo(out); err != nil {
		return err
	}
	const each, all = cluster.ShardsPerGroup, cluster.ShardsPerGroup * cluster.Groups
	left := all - each*r.Lost
	_, err := fmt.Fprintf(out, `
Data:        %d of %d shards can be recovered: %d from this node, %d from others
Position:    %d
Last write:  %s

These may be lost:
- data stored only on the nodes that are not responding
`, left, all, left-each*r.Taken, each*r.Taken, r.Position, r.Written.Format("2006-01-02 15:04:05"))
	if r.Lost > 0 && err == nil {
		_, err = fmt.Fprintf(out, "- all sessions and retained messages in %d of %d shards, "+
			"which have no replica here or on a running node\n", each*r.Lost, all)
	}
	if r.Partial > 0 && err == nil {
		_, err = fmt.Fprintf(out, "- part of %d shards, which this node was still receiving from "+
			"another node\n", each*r.Partial)
	}
	return err
}
