package operator

import (
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/admin/client"
)

// lastSeen returns the clients that were refused or have left, if -q is the only filter.
func lastSeen(cmd *cobra.Command, c *client.Client, s *selection) ([]api.LastSeen, error) {
	q := s.query(cmd)
	if q.Del("sort"); len(q) != 1 || !q.Has("q") {
		return nil, nil
	}
	var found struct{ Items []api.LastSeen }
	err := c.Do(cmd.Context(), http.MethodGet, "/last-seen", q, nil, &found)
	if p, ok := errors.AsType[*client.Problem](err); ok && p.Status == http.StatusNotFound {
		return nil, nil // an older broker
	}
	return found.Items, err
}

func printLastSeen(cmd *cobra.Command, all []api.LastSeen) error {
	if len(all) == 0 {
		return nil
	}
	tab := table{names: []string{"CLIENT", "EVENT", "AGO", "USER", "ADDRESS", "REASON"}}
	var advice []string
	for _, e := range all {
		tab.add(text(e.Client), eventName(&e.Event), age(e.Time), text(e.User), text(e.Address),
			text(e.Reason))
		if e.Advice != "" && !slices.Contains(advice, e.Advice) {
			advice = append(advice, e.Advice)
		}
	}
	fmt.Fprintln(cmd.OutOrStdout(), "\nRefused or gone:")
	err := tab.print(cmd)
	for _, line := range advice {
		fmt.Fprintln(cmd.OutOrStdout(), line)
	}
	return err
}
