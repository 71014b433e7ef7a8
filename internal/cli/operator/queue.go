package operator

import (
	"fmt"
	"net/http"
	"net/url"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio/internal/admin/client"
	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/stream/queue"
)

// queueCommand returns the command "unio queue".
func queueCommand(t *target) *cobra.Command {
	x := &streamTarget{target: t}
	return x.forTenant("queue", "List, look into and purge the queues that keep work",
		"Queue works with the queues that flow_file or the console defines.",
		x.listQueues(), x.peek(), x.purge())
}

func (t *streamTarget) listQueues() *cobra.Command {
	names := []string{
		"NAME", "FILTER", "MESSAGES", "IN FLIGHT", "OLDEST", "MEMBERS", "DEAD LETTERS", "PROBLEM",
	}
	row := func(q *queue.QueueStatus) []cell {
		return []cell{
			text(q.Name), text(q.Definition.Filter), number(count(q.Messages)),
			number(count(q.InFlight)), age(q.Oldest), number(count(q.MemberCount)),
			number(count(q.DeadLetters)), text(q.Problem),
		}
	}
	return &cobra.Command{
		Use: "list", Short: "List the queues with their lengths", Args: exit.NoArguments,
		RunE: t.asks(func(cmd *cobra.Command, c *client.Client, _ []string) error {
			return listPages(t.target, cmd, c, "/queues", t.query(), names, row)
		}),
	}
}

func queueMessagesPath(name string) string {
	return "/queues/" + url.PathEscape(name) + "/messages"
}

func (t *streamTarget) peek() *cobra.Command {
	var wanted uint
	cmd := &cobra.Command{
		Use: "peek NAME", Short: "Show the oldest messages of a queue, without taking them",
		Args: exit.Arguments("NAME"),
		RunE: t.asks(func(cmd *cobra.Command, c *client.Client, args []string) error {
			all, err := oldest(cmd, c, queueMessagesPath(args[0]), t.query(), wanted,
				"the queue has more messages", func(m *queue.PeekedMessage) uint64 { return m.ID })
			if err != nil {
				return err
			}
			if t.asJSON {
				return writeJSON(cmd.OutOrStdout(), all...)
			}
			tab := table{names: []string{"AGE", "TOPIC", "CLIENT", "SIZE", "PAYLOAD"}}
			for _, m := range all {
				tab.add(age(m.Time), text(m.Topic), text(m.Client),
					number(size(int64(len(m.Payload)))), text(fmt.Sprintf("%.200s", m.Payload)))
			}
			return tab.print(cmd)
		}),
	}
	cmd.Flags().UintVarP(&wanted, "count", "n", 10, "show up to `N` messages")
	return cmd
}

// oldest returns the first items of a list whose pages begin after an id. If there are more than
// the wanted ones, it prints a warning that begins with hasMore.
func oldest[T any](
	cmd *cobra.Command, c *client.Client, path string, query url.Values, wanted uint,
	hasMore string, idOf func(*T) uint64,
) (all []T, _ error) {
	for uint(len(all)) <= wanted {
		var page struct{ Items []T }
		err := c.Do(cmd.Context(), http.MethodGet, path, query, nil, &page)
		if err != nil || len(page.Items) == 0 {
			return all, err
		}
		all = append(all, page.Items...)
		query.Set("after", strconv.FormatUint(idOf(&all[len(all)-1]), 10))
	}
	warn(cmd, hasMore+" than are listed. --count N lists more.")
	return all[:wanted], nil
}

func (t *streamTarget) purge() *cobra.Command {
	cmd := &cobra.Command{
		Use: "purge NAME", Short: "Delete the messages that wait in a queue",
		Args: exit.Arguments("NAME"),
		RunE: t.asks(func(cmd *cobra.Command, c *client.Client, args []string) error {
			deleted := 0
			for more := true; more; {
				var result struct {
					Count int
					More  bool
				}
				path := queueMessagesPath(args[0])
				err := c.Do(cmd.Context(), http.MethodDelete, path, t.query(), nil, &result)
				if err != nil {
					return err
				}
				deleted, more = deleted+result.Count, result.More
			}
			if t.asJSON {
				return writeJSON(cmd.OutOrStdout(), map[string]int{"count": deleted})
			}
			_, err := fmt.Fprintf(cmd.OutOrStdout(), "Deleted %s.\n", messages(deleted))
			return err
		}),
	}
	askBeforeDeleting(cmd, func(args []string) string {
		return "Delete all messages that wait in the queue " + args[0] + "?"
	})
	return cmd
}
