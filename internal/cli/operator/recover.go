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
)

// recoverCluster returns the command "unio cluster recover".
func (t *target) recoverCluster() *cobra.Command {
	var force bool
	cmd := &cobra.Command{
		Use:   "recover -c FILE [--force]",
		Short: "Begin again with one machine when most of them are lost for ever",
		Long: `Recover is for a cluster that has lost most of its machines for ever, or most
copies of some shards. Stop the broker on this machine, and let it run on all others that are left.
Without --force, the command changes nothing: it shows what these have, and what may be lost.

With --force this machine takes each shard from the best copy, and becomes the only one of a new
cluster. Start it, and let the others join again by 'unio cluster join --force'.`,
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
	cmd.Flags().BoolVar(&force, "force", false, "do it, and accept what is lost")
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
		return errors.New("most machines of the cluster run, so it needs no recovery. Start this " +
			"one again, or stop the others before you make a new cluster of this one")
	case !force && !t.asJSON:
		_, err = fmt.Fprintf(out, `
Nothing has changed. Start each machine that does not answer but still has its disk, or its data is
not used. If the rest is lost for ever, run this:
  unio cluster recover -c %s --force
`, t.configFile)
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
This machine is the only one of a new cluster now. Start the broker. Others join again by
'unio cluster join --force'.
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
		state := cell{text: "does not answer", style: trouble}
		switch {
		case m.ID == r.Machine:
			state = text("this one")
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
Data:        %d of %d shards can be recovered: %d from this machine, %d from others
Position:    %d
Last write:  %s

These may be lost:
- what only the machines that do not answer have stored
`, left, all, left-each*r.Taken, each*r.Taken, r.Position, r.Written.Format("2006-01-02 15:04:05"))
	if r.Lost > 0 && err == nil {
		_, err = fmt.Fprintf(out, "- all sessions and retained messages in %d of %d shards, which "+
			"have no copy here or on a machine that runs\n", each*r.Lost, all)
	}
	if r.Partial > 0 && err == nil {
		_, err = fmt.Fprintf(out, "- a part of %d shards, which this machine was just getting "+
			"from another one\n", each*r.Partial)
	}
	return err
}
