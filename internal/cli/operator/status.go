package operator

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/admin/client"
	"github.com/uniomq/unio/internal/cli/exit"
)

// summary is what "unio status" prints.
type summary struct {
	Verdict   string          `json:"verdict"`
	Version   string          `json:"version"`
	Uptime    float64         `json:"uptime_seconds"`
	Connected float64         `json:"connected"`
	Offline   float64         `json:"offline"` // Only these offline clients have a session.
	Gone      api.GoneClients `json:"gone"`
	Listeners []api.Listener  `json:"listeners"`
	Problems  []api.Finding   `json:"problems"`
	// Versions has the version of each node that responds. It is empty without a cluster.
	Versions map[string]string `json:"versions,omitempty"`
}

const unhealthy = "unhealthy"

// status returns the command "unio status".
func (t *target) status() *cobra.Command {
	var history bool
	var dismiss string
	status := &cobra.Command{
		Use:   "status",
		Short: "Say whether a running broker is healthy, and list its problems",
		Long: `Status prints a verdict, the listeners, and the problems of the broker, its cluster,
bridges, flows and clients. The exit status is 1 if no broker responds or a problem is an error,
such as a bridge that is down or a full queue. Warnings leave it at 0.`,
		Example: `  unio status
  unio status --history  # also the problems that are over`,
		Args: exit.NoArguments,
		RunE: t.asks(func(cmd *cobra.Command, c *client.Client, _ []string) error {
			if dismiss != "" {
				return c.Do(cmd.Context(), http.MethodPut, "/problems/dismissed/anonymous",
					url.Values{"listener": {dismiss}}, nil, nil)
			}
			if history {
				return t.printProblemHistory(cmd, c)
			}
			s, err := summarize(cmd.Context(), c)
			switch {
			case err != nil:
			case t.asJSON:
				err = writeJSON(cmd.OutOrStdout(), s)
			default:
				err = s.print(cmd)
			}
			if err == nil && s.Verdict == unhealthy {
				return exit.Reported(exit.Failure)
			}
			return err
		}),
	}
	status.Flags().BoolVar(&history, "history", false,
		"list when problems were raised and resolved, the newest first")
	status.Flags().StringVar(&dismiss, "dismiss", "",
		"accept that this `LISTENER` is open to anonymous clients, and hide that problem")
	status.MarkFlagsMutuallyExclusive("history", "dismiss")
	return status
}

func summarize(ctx context.Context, c *client.Client) (*summary, error) {
	var listeners struct{ Items []api.Listener }
	var problems struct{ Items []api.Finding }
	var nodes struct{ Items []api.Node }
	r, err := read(ctx, c)
	if err == nil {
		err = cmp.Or(c.Do(ctx, http.MethodGet, "/listeners", nil, nil, &listeners),
			c.Do(ctx, http.MethodGet, "/problems", nil, nil, &problems))
	}
	if err != nil {
		return nil, err
	}
	_ = c.Do(ctx, http.MethodGet, "/nodes", nil, nil, &nodes) // Not every caller may list them.
	versions := make(map[string]string)
	for i := range nodes.Items {
		if n := &nodes.Items[i]; n.ID != "" && n.Version != "" {
			versions[n.Name] = n.Version
		}
	}
	f, verdict := between(r, r), "healthy"
	if all := problems.Items; len(all) > 0 && all[0].Severity != api.SeverityInfo {
		if verdict = "needs attention"; all[0].Severity == api.SeverityError {
			verdict = unhealthy
		}
	}
	return &summary{
		verdict, f.Version, f.Uptime, f.Connected, f.Offline, f.Gone,
		listeners.Items, problems.Items, versions,
	}, nil
}

// nodesLine returns the line with the version of each node, or nothing without a cluster.
func (s *summary) nodesLine() string {
	var all []string
	for _, name := range slices.Sorted(maps.Keys(s.Versions)) {
		all = append(all, name+" "+s.Versions[name])
	}
	if len(all) == 0 {
		return ""
	}
	return "Nodes:     " + printable(strings.Join(all, ", ")) + "\n"
}

func (s *summary) print(cmd *cobra.Command) error {
	var places []string
	for _, l := range s.Listeners {
		if l.TLS {
			l.Protocol += ", TLS"
		}
		places = append(places, l.Name+" ("+l.Protocol+")")
	}
	_, err := fmt.Fprintf(cmd.OutOrStdout(),
		"Status:    %s\nVersion:   %s, up %s\n%sListeners: %s\nClients:   %s connected, %s offline\n",
		s.Verdict, s.Version, long(time.Duration(s.Uptime)*time.Second), s.nodesLine(),
		strings.Join(places, ", "), count(s.Connected), offlineCount(s.Offline, s.Gone))
	for _, node := range s.Gone.Missing {
		warn(cmd, notResponding(node)+", so the count of offline clients may be wrong.")
	}
	if err == nil && s.Gone.Full {
		_, err = fmt.Fprintln(cmd.OutOrStdout(), fullNote(s.Gone))
	}
	if err != nil || len(s.Problems) == 0 {
		return err
	}
	fmt.Fprintln(cmd.OutOrStdout())
	return problemTable(s.Problems).print(cmd)
}
