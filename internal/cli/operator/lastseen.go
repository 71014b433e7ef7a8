package operator

import (
	"fmt"
	"net/http"
	"slices"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/admin/client"
	"github.com/uniomq/unio/internal/observe/reason"
)

// refusals returns the clients that were refused, if -q is the only filter. Unless the list of
// clients has the gone ones, it returns those, too.
func refusals(
	cmd *cobra.Command, c *client.Client, s *selection, goneAreListed bool,
) ([]api.LastSeen, error) {
	q := s.query(cmd)
	q.Del("sort")
	if len(q) != 1 || !q.Has("q") {
		return nil, nil
	}
	if goneAreListed {
		q.Set("event", "refused")
	}
	var found struct{ Items []api.LastSeen }
	err := c.Do(cmd.Context(), http.MethodGet, "/last-seen", q, nil, &found)
	return found.Items, err
}

func printLastSeen(cmd *cobra.Command, all []api.LastSeen) error {
	if len(all) == 0 {
		return nil
	}
	tab := table{names: []string{"CLIENT", "EVENT", "AGO", "USER", "ADDRESS", "REASON"}}
	var advice []string
	title := "Refused:"
	for _, e := range all {
		tab.add(text(e.Client), eventName(&e.Event), age(e.Time), text(e.User), text(e.Address),
			text(e.Reason))
		if e.Event.Event != reason.Refused {
			title = "Refused or gone:"
		}
		if e.Advice != "" && !slices.Contains(advice, e.Advice) {
			advice = append(advice, e.Advice)
		}
	}
	fmt.Fprintln(cmd.OutOrStdout(), "\n"+title)
	err := tab.print(cmd)
	for _, line := range advice {
		fmt.Fprintln(cmd.OutOrStdout(), line)
	}
	return err
}
