package operator

import (
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio/internal/admin/client"
	"github.com/uniomq/unio/internal/cli/exit"
)

// rebalance returns the command "unio cluster rebalance".
func (t *target) rebalance() *cobra.Command {
	return &cobra.Command{
		Use:   "rebalance",
		Short: "Spread the sessions evenly across the nodes now",
		Long: `Rebalance spreads the sessions evenly across the nodes and waits until this is done.
The cluster does the same automatically some time after a node joins or leaves. Clients whose
session moves are disconnected and reconnect.`,
		Args: exit.NoArguments,
		RunE: t.asks(func(cmd *cobra.Command, c *client.Client, _ []string) error {
			err := c.Do(cmd.Context(), http.MethodPost, "/nodes/rebalance", nil, nil, nil)
			if err != nil {
				return err
			}
			return t.awaitBalance(cmd, c)
		}),
	}
}

// awaitBalance waits until nothing moves any more, and says how far it is.
func (t *target) awaitBalance(cmd *cobra.Command, c *client.Client) error {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	said := ""
	for {
		all, err := nodes(cmd, c)
		if err != nil {
			return err
		}
		moving, served, lost := 0, 0, false
		for i := range all {
			moving, served = moving+all[i].Moving, served+all[i].Sessions
			lost = lost || all[i].State == "lost"
		}
		// each machine has rounded its percentages
		if moving == 0 && served >= 100-len(all) && !lost {
			return t.showNodes(cmd, all)
		}
		state := []string{fmt.Sprintf("%d%% of the sessions or their data are moving", moving)}
		if served < 100-len(all) {
			state = append(state, fmt.Sprintf("%d%% currently have no node", 100-served))
		}
		for i := range all {
			if all[i].State == "lost" {
				state = append(state, all[i].Address+" is not responding")
			}
		}
		if now := strings.Join(state, "; "); now != said {
			fmt.Fprintln(cmd.ErrOrStderr(), now)
			said = now
		}
		select {
		case <-tick.C:
		case <-cmd.Context().Done():
			return cmd.Context().Err()
		}
	}
}
