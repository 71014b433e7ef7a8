package bridges

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio/internal/admin/client"
	"github.com/uniomq/unio/internal/bridge"
	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/cli/jsonout"
)

func (f *flags) drop() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "drop NAME [-c FILE | --socket PATH | --url URL]",
		Short: "Drop the oldest message of a bridge that is stuck",
		Long: `Drop removes the one message that a blocked or disconnected bridge would send next,
and prints its topic. The other messages stay. It needs the admin listener.`,
		Args: exit.Arguments("NAME"),
		RunE: func(cmd *cobra.Command, args []string) error {
			file := ""
			if f.hasFile(cmd) {
				file = f.configFile
			}
			return f.admin.Ask(f.load, file, func(c *client.Client) error {
				m, err := dropOldest(cmd.Context(), c, args[0])
				if err != nil {
					return err
				}
				if f.asJSON {
					return jsonout.Write(cmd.OutOrStdout(), m)
				}
				fmt.Fprintf(cmd.OutOrStdout(), "Dropped the message on %q with %d bytes.\n",
					m.Topic, m.Bytes)
				return nil
			})
		},
	}
	jsonout.AddFlag(cmd, &f.asJSON)
	f.admin.AddFlags(cmd)
	return cmd
}

func dropOldest(ctx context.Context, c *client.Client, name string) (*bridge.OldestMessage, error) {
	var list struct{ Items []bridge.Status }
	if err := c.Do(ctx, http.MethodGet, "/bridges", nil, nil, &list); err != nil {
		return nil, err
	}
	i := slices.IndexFunc(list.Items, func(b bridge.Status) bool { return b.Name == name })
	if i < 0 {
		return nil, fmt.Errorf("there is no bridge %s: 'unio bridge list' shows the names", name)
	}
	m := list.Items[i].Oldest
	if m == nil {
		return nil, fmt.Errorf("no message holds up the bridge %s, so none was dropped", name)
	}
	path := fmt.Sprintf("/bridges/%s/messages/%d", url.PathEscape(name), m.ID)
	return m, c.Do(ctx, http.MethodDelete, path, nil, nil, nil)
}
