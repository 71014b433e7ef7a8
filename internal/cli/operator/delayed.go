package operator

import (
	"errors"
	"net/http"
	"net/url"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio/internal/admin/client"
	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/stream/delayed"
)

// delayedCommand returns the command "unio delayed".
func delayedCommand(t *target) *cobra.Command {
	x := &streamTarget{target: t}
	list := &cobra.Command{
		Use: "list", Short: "List the messages that wait, the next one first",
		Args: exit.NoArguments, RunE: t.asks(x.listDelayed),
	}
	list.Flags().StringVar(&x.of, "tenant", "", "only those of the tenant with this `NAME`")
	cancel := &cobra.Command{
		Use: "cancel ID...", Short: "Cancel messages that wait", Args: exit.AtLeastOne("ID"),
		RunE: t.asks(func(cmd *cobra.Command, c *client.Client, args []string) error {
			return t.each(cmd, args, "cancelled", func(id string) error {
				path := "/delayed/" + url.PathEscape(id)
				return c.Do(cmd.Context(), http.MethodDelete, path, nil, nil, nil)
			})
		}),
	}
	return group("delayed", "List and cancel delayed messages",
		"Delayed works with the messages to $delayed/SECONDS/TOPIC that are not due yet.",
		list, cancel)
}

func (t *streamTarget) listDelayed(cmd *cobra.Command, c *client.Client, _ []string) error {
	tab := table{names: []string{"ID", "DUE IN", "TOPIC", "KEY", "CLIENT", "SIZE"}}
	for query := t.query("limit", "1000"); ; {
		var page struct {
			Enabled bool
			Items   []delayed.DelayedMessage
			Next    string
		}
		if err := c.Do(cmd.Context(), http.MethodGet, "/delayed", query, nil, &page); err != nil {
			return err
		}
		if !page.Enabled {
			return errors.New("the broker has no delayed messages: set 'delayed_messages true'")
		}
		if t.asJSON {
			if err := writeJSON(cmd.OutOrStdout(), page.Items...); err != nil || page.Next == "" {
				return err
			}
			page.Items = nil
		}
		for i := range page.Items {
			m := &page.Items[i]
			tab.add(text(m.ID), endOf(m.Due), text(m.Topic), text(m.Key), text(m.Client),
				number(size(m.Size)))
		}
		if page.Next == "" {
			return tab.print(cmd)
		}
		query.Set("cursor", page.Next)
	}
}
