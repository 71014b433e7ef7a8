package operator

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/admin/client"
	"github.com/uniomq/unio/internal/cli/ask"
	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/cli/jsonout"
	"github.com/uniomq/unio/internal/cluster"
)

// cluster returns the command "unio cluster".
func (t *target) cluster() *cobra.Command {
	return group(
		"cluster",
		"Set up and manage a cluster",
		`Cluster manages the nodes of a cluster. Init and join set up a node. Recover and dissolve run
on a stopped node. The other commands talk to a running broker and work on any node.`,
		t.initCluster(),
		t.joinCluster(),
		t.clusterToken(),
		t.listNodes(),
		t.clusterStatus(),
		t.drainNode(),
		t.changeNode(
			"resume",
			"Return a drained node to service",
			"is back in service",
			"resumed",
			func(id string) (method, path string) {
				return http.MethodPost, "/nodes/" + id + "/resume"
			},
		),
		t.changeNode("remove", "Remove a lost or drained node", "removed", "removed",
			func(id string) (method, path string) { return http.MethodDelete, "/nodes/" + id }),
		t.rebalance(),
		t.recoverCluster(),
		t.dissolveCluster(),
	)
}

// nodes returns the machines of the cluster.
func nodes(cmd *cobra.Command, c *client.Client) ([]api.Node, error) {
	var all struct{ Items []api.Node }
	err := c.Do(cmd.Context(), http.MethodGet, "/nodes", nil, nil, &all)
	return all.Items, err
}

// listNodes returns the command "unio cluster list".
func (t *target) listNodes() *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List the nodes of the cluster",
		Long: `List shows the nodes as 'unio cluster status' does, but does not judge the cluster:
the exit status is 0 even if a node is lost.`,
		Args: exit.NoArguments,
		RunE: t.asks(func(cmd *cobra.Command, c *client.Client, _ []string) error {
			all, err := nodes(cmd, c)
			if err != nil {
				return err
			}
			return t.showNodes(cmd, all)
		}),
	}
}

// clusterStatus returns the command "unio cluster status".
func (t *target) clusterStatus() *cobra.Command {
	return &cobra.Command{
		Use:   "status",
		Short: "Show the nodes of the cluster",
		Long: `Status shows each node: its connected clients, its share of the persistent sessions,
and the share of the data on its disk. Problems, how many more nodes can fail, and whether the
cluster survives the loss of each zone go to standard error.

The exit status is 1 if a node is lost, is not ready or has no data yet, if a link is broken, if
shards lack a quorum or replicas, or if the node that is asked was removed.`,
		Example: "  unio cluster status -c /etc/unio/unio.conf",
		Args:    exit.NoArguments,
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
				if h := all[i].Cluster; h != nil { // Only the node that has answered has it.
					t.showHealth(cmd, h)
					bad = bad || len(h.Problems) > 0
				}
			}
			if err == nil && !slices.ContainsFunc(all, func(n api.Node) bool { return n.Here }) {
				err = cluster.ErrRemoved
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
	for _, zone := range h.Zones {
		fmt.Fprintln(cmd.ErrOrStderr(), printable(zone.Tolerance()))
	}
	fmt.Fprintln(cmd.ErrOrStderr(), h.AboutLevel())
}

func (t *target) showNodes(cmd *cobra.Command, all []api.Node) error {
	if t.asJSON {
		return writeJSON(cmd.OutOrStdout(), all...)
	}
	list := table{names: []string{
		"ID", "NAME", "ADDRESS", "STATE", "CLIENTS", "SESSIONS", "DATA", "VERSION",
	}}
	hasZones := slices.ContainsFunc(all, func(n api.Node) bool { return n.Zone != "" })
	if hasZones {
		list.names = append(list.names, "ZONE")
	}
	for i := range all {
		n := &all[i]
		row := []cell{
			text(n.ID), text(n.Name), text(n.Address), stateCell(n), number(fmt.Sprint(n.Clients)),
			number(fmt.Sprintf("%d%%", n.Sessions)), number(fmt.Sprintf("%d%%", n.Copies)),
			text(n.Version),
		}
		if hasZones {
			row = append(row, text(n.Zone))
		}
		list.add(row...)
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

// stateCell returns the column STATE of a node.
func stateCell(n *api.Node) cell {
	state := cluster.State(n.ClusterState)
	switch {
	case n.State != "running":
		return cell{text: n.State, style: trouble}
	case n.Problem != "":
		return cell{text: "impaired", style: trouble}
	case state == cluster.Joining || state == cluster.Copying:
		return cell{text: n.ClusterState, style: trouble}
	}
	return cell{text: n.State}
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
		return nil, fmt.Errorf("the nodes %s are all named %s: use one of these IDs",
			strings.Join(found, " and "), name)
	}
	return nil, fmt.Errorf("the cluster has no node %s: 'unio cluster status' lists the "+
		"nodes", name)
}

// changeNode returns a command that does one thing to a machine. done says so in the text, and
// result in the JSON.
func (t *target) changeNode(
	name, short, done, result string, request func(id string) (method, path string),
) *cobra.Command {
	return &cobra.Command{
		Use:   name + " NODE",
		Short: short,
		Long: short + ". Name the node by its ID, name or address, as 'unio cluster status' " +
			"shows them.",
		Args: exit.Arguments("NODE"),
		RunE: t.asks(func(cmd *cobra.Command, c *client.Client, args []string) error {
			n, err := find(cmd, c, args[0])
			if err != nil {
				return err
			}
			method, path := request(n.ID)
			if err := c.Do(cmd.Context(), method, path, nil, nil, nil); err != nil {
				return err
			}
			if jsonout.Reshaped(cmd) {
				return writeJSON(cmd.OutOrStdout(), outcome{ID: n.ID, Result: result})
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
		Use:   "drain NODE [--over TIME] [--yes]",
		Short: "Move sessions and data off a node so that it can be removed",
		Long: `Drain moves a node's sessions and replicas to other nodes, and disconnects its
clients so that they reconnect elsewhere. It waits until this is done. You can then stop and
remove the node. A restart needs no drain: just stop the node and start it.

If too few nodes would be left for the replicas, it warns, and on a terminal it asks for
confirmation.`,
		Args: exit.Arguments("NODE"),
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
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, "do not ask, even if too few replicas are left")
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
		i := slices.IndexFunc(all, func(n api.Node) bool { return n.ID == id })
		if i < 0 {
			return errors.New("the node was removed meanwhile")
		}
		n := &all[i]
		switch {
		case n.State == "drained" && jsonout.Reshaped(cmd):
			return writeJSON(cmd.OutOrStdout(), outcome{ID: id, Result: n.State})
		case n.State == "drained":
			_, err := fmt.Fprintln(cmd.OutOrStdout(), "drained: it can be stopped and removed")
			return err
		case n.State == "lost":
			return errors.New("the node is no longer responding")
		case n.State == "running" && said != "": // the first answer may be of a node that lags
			return errors.New("the node was resumed meanwhile")
		}
		now := fmt.Sprintf("%s: %d clients, %d%% of the data", n.State, n.Clients, n.Copies)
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
