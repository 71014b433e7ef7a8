package operator

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/admin/client"
	"github.com/uniomq/unio/internal/cli/ask"
	"github.com/uniomq/unio/internal/cli/exit"
)

// cluster returns the command "unio cluster".
func (t *target) cluster() *cobra.Command {
	return group(
		"cluster",
		"Make one broker of several machines",
		`Cluster is about several machines that are one broker. Init and join set a machine up. Recover
is for a stopped machine. The others ask a running broker, and work on any machine of the cluster.`,
		t.initCluster(),
		t.joinCluster(),
		t.clusterToken(),
		t.clusterStatus(),
		t.drainNode(),
		t.changeNode(
			"resume",
			"Let a machine take part again after drain",
			"takes part again",
			func(id string) (method, path string) {
				return http.MethodPost, "/nodes/" + id + "/resume"
			},
		),
		t.changeNode("remove", "Remove a machine that is lost, or that was drained", "removed",
			func(id string) (method, path string) { return http.MethodDelete, "/nodes/" + id }),
		t.rebalance(),
		t.recoverCluster(),
	)
}

// nodes returns the machines of the cluster.
func nodes(cmd *cobra.Command, c *client.Client) ([]api.Node, error) {
	var all struct{ Items []api.Node }
	err := c.Do(cmd.Context(), http.MethodGet, "/nodes", nil, nil, &all)
	return all.Items, err
}

// clusterStatus returns the command "unio cluster status".
func (t *target) clusterStatus() *cobra.Command {
	return &cobra.Command{
		Use:   "status",
		Short: "Show the machines of the cluster",
		Long: `Status shows each machine: how many clients are connected to it, which part of the stored
sessions it serves, and which part of the data is on its disk. Standard error says what is wrong,
and how many more nodes may fail now.

The exit status is 1 if a machine is lost, is not ready or has no data yet, if a link is broken, or
if shards lack a quorum or copies.`,
		Args: exit.NoArguments,
		RunE: t.asks(func(cmd *cobra.Command, c *client.Client, _ []string) error {
			all, err := nodes(cmd, c)
			if err != nil {
				return err
			}
			bad := false
			for i := range all {
				bad = bad || all[i].State == "lost" || all[i].Problem != ""
			}
			err = t.showNodes(cmd, all)
			for i := range all {
				if h := all[i].Cluster; h != nil { // d502664f does not say it
					t.showHealth(cmd, h)
					bad = bad || len(h.Problems) > 0
				}
			}
			if err == nil && bad {
				err = exit.Reported(exit.Failure)
			}
			return err
		}),
	}
}

// showHealth writes to standard error, because scripts take each line of the table for a node.
func (t *target) showHealth(cmd *cobra.Command, h *api.ClusterHealth) {
	if t.asJSON {
		return
	}
	for _, problem := range h.Problems {
		fmt.Fprintln(cmd.ErrOrStderr(), printable(problem))
	}
	if h.WithoutQuorum == 0 {
		fmt.Fprintln(cmd.ErrOrStderr(), h.Tolerance())
	}
}

func (t *target) showNodes(cmd *cobra.Command, all []api.Node) error {
	if t.asJSON {
		return writeJSON(cmd.OutOrStdout(), all...)
	}
	list := table{names: []string{
		"ID", "NAME", "ADDRESS", "STATE", "CLIENTS", "SESSIONS", "DATA", "VERSION",
	}}
	for i := range all {
		n := &all[i]
		state := cell{text: n.State}
		if n.State == "running" && n.Problem != "" {
			state.text = "impaired"
		}
		if state.text != "running" {
			state.style = trouble
		}
		list.add(text(n.ID), text(n.Name), text(n.Address), state, number(fmt.Sprint(n.Clients)),
			number(fmt.Sprintf("%d%%", n.Sessions)), number(fmt.Sprintf("%d%%", n.Copies)),
			text(n.Version))
	}
	s := on(cmd.OutOrStdout())
	list.write(s)
	for i := range all {
		if n := &all[i]; n.Problem != "" {
			s.WriteString(printable(n.Name+": "+n.Problem) + "\n")
		}
	}
	_, err := s.WriteTo(cmd.OutOrStdout())
	return err
}

// find returns the machine that an argument names: by its ID, or by its name or address.
func find(cmd *cobra.Command, c *client.Client, name string) (*api.Node, error) {
	all, err := nodes(cmd, c)
	if err != nil {
		return nil, err
	}
	var node *api.Node
	var found []string
	for i := range all {
		if n := &all[i]; n.ID == name || n.Name == name || n.Address == name {
			node, found = n, append(found, n.ID)
		}
	}
	switch {
	case len(found) == 1 && found[0] != "":
		return node, nil
	case len(found) > 1:
		return nil, fmt.Errorf("the machines %s are all called %s: use one of these numbers",
			strings.Join(found, " and "), name)
	}
	return nil, fmt.Errorf("the cluster has no machine %s: 'unio cluster status' shows all", name)
}

// changeNode returns a command that does one thing to a machine.
func (t *target) changeNode(
	name, short, done string, request func(id string) (method, path string),
) *cobra.Command {
	return &cobra.Command{
		Use:   name + " MACHINE",
		Short: short,
		Long:  short + ". A machine is named by its ID, its name or its address, as in the status.",
		Args:  exit.Arguments("MACHINE"),
		RunE: t.asks(func(cmd *cobra.Command, c *client.Client, args []string) error {
			n, err := find(cmd, c, args[0])
			if err != nil {
				return err
			}
			method, path := request(n.ID)
			if err := c.Do(cmd.Context(), method, path, nil, nil, nil); err != nil {
				return err
			}
			_, err = fmt.Fprintln(cmd.OutOrStdout(), args[0], done)
			return err
		}),
	}
}

// drainNode returns the command "unio cluster drain".
func (t *target) drainNode() *cobra.Command {
	var over time.Duration
	var yes bool
	cmd := &cobra.Command{
		Use:   "drain MACHINE [--over TIME] [--yes]",
		Short: "Move everything from a machine to others, so that it can be removed",
		Long: `Drain moves the sessions and the data of a machine to others, and disconnects its clients, so
that they connect elsewhere. It waits until this is done. Then the machine can be stopped and
removed. A machine that only starts again needs no drain: stop it, and start it.

If too few nodes would be left for the copies of the data, it warns, and on a terminal it asks
first.`,
		Args: exit.Arguments("MACHINE"),
		RunE: t.asks(func(cmd *cobra.Command, c *client.Client, args []string) error {
			n, err := find(cmd, c, args[0])
			if err != nil {
				return err
			}
			if n.DrainRisk != "" && !yes {
				fmt.Fprintln(cmd.ErrOrStderr(), printable("Warning: "+n.DrainRisk+"."))
				ok, err := ask.Confirm(cmd.InOrStdin(), cmd.ErrOrStderr(), "Drain it anyway?")
				switch {
				case errors.Is(err, ask.ErrNoTerminal): // scripts go on
				case err != nil:
					return err
				case !ok:
					return exit.Reported(exit.Failure) // so that nothing goes on to stop it
				}
			}
			body := map[string]any{"seconds": int(over / time.Second)}
			err = c.Do(cmd.Context(), http.MethodPost, "/nodes/"+n.ID+"/drain", nil, body, nil)
			if err != nil {
				return err
			}
			return awaitDrained(cmd, c, n.ID)
		}),
	}
	cmd.Flags().DurationVar(&over, "over", 10*time.Second,
		"the `TIME` over which its clients are disconnected")
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, "do not ask, even if too few copies are left")
	return cmd
}

// awaitDrained waits until a machine has nothing any more, and says how far it is.
func awaitDrained(cmd *cobra.Command, c *client.Client, id string) error {
	t := time.NewTicker(time.Second)
	defer t.Stop()
	said := ""
	for {
		all, err := nodes(cmd, c)
		if err != nil {
			return err
		}
		now := ""
		for i := range all {
			if n := &all[i]; n.ID == id {
				now = fmt.Sprintf("%s: %d clients, %d%% of the data", n.State, n.Clients, n.Copies)
				switch n.State {
				case "drained":
					_, err := fmt.Fprintln(
						cmd.OutOrStdout(),
						"drained: it can be stopped and removed",
					)
					return err
				case "lost":
					return errors.New("the machine does not answer any more")
				}
			}
		}
		if now != said {
			fmt.Fprintln(cmd.ErrOrStderr(), now)
			said = now
		}
		select {
		case <-t.C:
		case <-cmd.Context().Done():
			return cmd.Context().Err()
		}
	}
}
