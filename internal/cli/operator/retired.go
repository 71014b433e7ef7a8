package operator

import (
	"net/http"
	"net/url"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio/internal/admin/client"
	"github.com/uniomq/unio/internal/cli/exit"
	retired "github.com/uniomq/unio/internal/retired/api"
)

// retiredCommand returns the command "unio retired".
func retiredCommand(t *target) *cobra.Command {
	row := func(item *retired.RetiredItem) []cell {
		return []cell{
			text(item.Kind), text(item.Name), number(count(item.Messages)), endOf(item.Until),
		}
	}
	list := &cobra.Command{
		Use: "list", Short: "List what is retired, with its messages", Args: exit.NoArguments,
		RunE: t.asks(func(cmd *cobra.Command, c *client.Client, _ []string) error {
			names := []string{"KIND", "NAME", "MESSAGES", "DELETED IN"}
			return listPages(t, cmd, c, "/retired", url.Values{}, names, row)
		}),
	}
	remove := &cobra.Command{
		Use: "delete KIND NAME", Short: "Delete the messages of something that is retired",
		Args: exit.Arguments("KIND", "NAME"),
		RunE: t.asks(func(cmd *cobra.Command, c *client.Client, args []string) error {
			return t.each(cmd, args[1:], "deleted", func(name string) error {
				path := "/retired/" + url.PathEscape(args[0]) + "/" + url.PathEscape(name)
				return c.Do(cmd.Context(), http.MethodDelete, path, nil, nil, nil)
			})
		}),
	}
	return group("retired", "List and delete the messages of what has left a file",
		`A stream, a queue, a flow or a bridge that disappears from its file is retired. Its
messages are kept for a day, and come back with its definition.`, list, remove)
}
