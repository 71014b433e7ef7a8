package operator

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/admin/client"
	"github.com/uniomq/unio/internal/cli/exit"
)

// retained returns the command "unio retained".
func (t *target) retained() *cobra.Command {
	m := &many{
		t: t, path: "/retained", done: "deleted",
		question: "Delete the retained messages of these %d topics?",
	}
	var remove, noUndo, deletions bool
	var undo string
	limit := 100
	cmd := &cobra.Command{
		Use: "retained [FILTER] [--limit N]\n" +
			"  unio retained FILTER --delete [--no-undo] [--yes] [--per-second N]\n" +
			"  unio retained {--deletions | --undo ID}",
		Short: "Show, delete and restore retained messages",
		Long: `Retained lists the retained messages that match a topic filter, or all whose topics do
not begin with $. Those of tenants are below '$tenant/#'. With --delete it deletes them after
confirmation. They can be restored for a day. Streams and histories keep their copies
until 'unio stream erase' erases them.`,
		Example: `  unio retained 'home/+/state'
  unio retained 'old/#' --delete`,
		Args: exit.AtMost(1),
		PreRunE: func(_ *cobra.Command, args []string) error {
			if remove && len(args) == 0 {
				return exit.Usage(exit.Invalid, errors.New("expected a FILTER, such as 'old/#'"))
			}
			return checkLimit(limit)
		},
		RunE: t.asks(func(cmd *cobra.Command, c *client.Client, args []string) error {
			switch {
			case deletions:
				return t.listDeletions(cmd, c)
			case undo != "":
				var j api.Job
				path := "/retained/deletions/" + url.PathEscape(undo) + "/undo"
				if err := c.Do(cmd.Context(), http.MethodPost, path, nil, nil, &j); err != nil {
					return err
				}
				return t.finish(cmd, c, j, m.path, "restored")
			case remove:
				m.selection = map[string]any{"filter": args[0]}
				if noUndo {
					m.selection["no_undo"] = true
				}
				if err := m.run(cmd, c); err != nil {
					return err
				}
				t.offerErasure(cmd, c, args[0])
				return nil
			}
			warnOfListAsName(cmd, args, "topic filter", "unio retained")
			return t.listRetained(cmd, c, append(args, "#")[0], limit)
		}),
	}
	fs := cmd.Flags()
	fs.SortFlags = false
	fs.IntVar(&limit, "limit", limit, "show at most `N`")
	fs.BoolVar(&remove, "delete", false, "delete the messages")
	fs.BoolVar(&noUndo, "no-undo", false, "keep no copy for an undo, as a full disk requires")
	m.addFlags(cmd)
	fs.BoolVar(&deletions, "deletions", false, "list the deletions that can be undone")
	fs.StringVar(&undo, "undo", "", "undo the deletion with this `ID`")
	return cmd
}

// listRetained prints retained messages. It asks for one page after the other.
func (t *target) listRetained(
	cmd *cobra.Command, c *client.Client, filter string, limit int,
) error {
	query, all, last := url.Values{"filter": {filter}}, []json.RawMessage{}, api.RetainedMessage{}
	tab := table{names: []string{"TOPIC", "SIZE", "FOR", "CLIENT", "MESSAGE"}}
	for more := true; more; {
		query.Set("limit", strconv.Itoa(min(maxPage, limit-len(all))))
		var page struct{ Items []json.RawMessage }
		if err := c.Do(cmd.Context(), http.MethodGet, "/retained", query, nil, &page); err != nil {
			return err
		}
		for _, text := range page.Items {
			last = api.RetainedMessage{}
			if err := json.Unmarshal(text, &last); err != nil {
				return err
			}
			tab.add(retainedRow(&last)...)
		}
		all = append(all, page.Items...)
		query.Set("after", last.Topic)
		more = len(page.Items) == maxPage && len(all) < limit
	}
	if t.asJSON {
		if len(all) == limit {
			warn(cmd, fmt.Sprintf("the list ends at the limit of %d, and there may be more "+
				"messages. --limit N lists more.", limit))
		}
		return writeJSON(cmd.OutOrStdout(), all...)
	}
	err := tab.print(cmd)
	if err == nil && len(all) == limit {
		_, err = fmt.Fprintln(cmd.OutOrStdout(), "\nThere may be more: see --limit N.")
	}
	return err
}

func retainedRow(r *api.RetainedMessage) []cell {
	from := text(r.Client)
	if r.SourceGone {
		from.text, from.style = from.text+" (gone)", faint
	}
	return []cell{
		text(r.Topic),
		{text: size(r.Size), right: true},
		age(r.Published), from,
		{text: excerpt(r.Payload)},
	}
}

// excerpt returns the begin of a payload.
func excerpt(payload []byte) string {
	const most = 80
	text := printable(string(payload))
	if characters := []rune(text); len(characters) > most {
		return string(characters[:most-1]) + "…"
	}
	return text
}

func (t *target) listDeletions(cmd *cobra.Command, c *client.Client) error {
	return t.listAll(cmd, c, "/retained/deletions",
		[]string{"ID", "FILTER", "MESSAGES", "BY", "DELETED", "RESTORABLE FOR"},
		func(item json.RawMessage) ([]cell, error) {
			var d api.Deletion
			err := json.Unmarshal(item, &d)
			return []cell{
				text(d.ID), text(d.Filter), number(count(d.Messages)), text(d.By),
				{text: d.At.Local().Format(time.DateTime)},
				{text: long(time.Until(d.Expires)), right: true},
			}, err
		})
}
