package operator

import (
	"fmt"
	"net/http"
	"net/url"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/admin/client"
	"github.com/uniomq/unio/internal/bridge"
	"github.com/uniomq/unio/internal/cli/exit"
)

// BridgeLetters returns the commands of "unio bridge" that work with dead letters. load is as for
// [Commands].
func BridgeLetters(load func(file string) (*config.Config, error)) []*cobra.Command {
	t := &target{load: load}
	retry := &cobra.Command{
		Use: "retry NAME", Short: "Send the dead letters of a bridge again",
		Long: `Retry puts the messages that the remote broker has refused at the end of the bridge's
queue, in their order. Those that it refuses again become dead letters again.`,
		Args: exit.Arguments("NAME"),
		RunE: t.takeBridgeLetters(http.MethodPost, "/retry", "Queued %s again.\n"),
	}
	discard := &cobra.Command{
		Use: "discard NAME", Short: "Delete the dead letters of a bridge",
		Args: exit.Arguments("NAME"),
		RunE: t.takeBridgeLetters(http.MethodDelete, "", "Deleted %s.\n"),
	}
	askBeforeDeleting(discard, func(args []string) string {
		return "Delete all dead letters of the bridge " + args[0] + "?"
	})
	all := []*cobra.Command{t.listBridgeLetters(), retry, discard}
	for _, cmd := range all {
		t.prepare(cmd)
	}
	return all
}

func bridgeLettersPath(name string) string {
	return "/bridges/" + url.PathEscape(name) + "/dead-letters"
}

func (t *target) listBridgeLetters() *cobra.Command {
	var wanted uint
	cmd := &cobra.Command{
		Use: "letters NAME", Short: "Show the oldest messages that the remote broker has refused",
		Args: exit.Arguments("NAME"),
		RunE: t.asks(func(cmd *cobra.Command, c *client.Client, args []string) error {
			all, err := oldest(cmd, c, bridgeLettersPath(args[0]), url.Values{}, wanted,
				"the bridge has more dead letters",
				func(l *bridge.Letter) uint64 { return l.ID })
			if err != nil {
				return err
			}
			if t.asJSON {
				return writeJSON(cmd.OutOrStdout(), all...)
			}
			tab := table{names: []string{"AGE", "TOPIC", "CAUSE", "SIZE", "PAYLOAD"}}
			for _, l := range all {
				tab.add(age(l.Time), text(l.Topic), text(l.Cause),
					number(size(int64(len(l.Payload)))), text(fmt.Sprintf("%.200s", l.Payload)))
			}
			return tab.print(cmd)
		}),
	}
	cmd.Flags().UintVarP(&wanted, "count", "n", 10, "show up to `N` dead letters")
	return cmd
}

// takeBridgeLetters returns the function of a command that retries or deletes dead letters. done is
// its output, with a verb for their number.
func (t *target) takeBridgeLetters(
	method, suffix, done string,
) func(*cobra.Command, []string) error {
	return t.asks(func(cmd *cobra.Command, c *client.Client, args []string) error {
		var result struct {
			Count int `json:"count"`
		}
		err := c.Do(cmd.Context(), method, bridgeLettersPath(args[0])+suffix, nil, nil, &result)
		if err != nil {
			return err
		}
		if t.asJSON {
			return writeJSON(cmd.OutOrStdout(), result)
		}
		_, err = fmt.Fprintf(cmd.OutOrStdout(), done, messages(result.Count))
		return err
	})
}
