package operator

import (
	"errors"
	"net/http"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio/internal/admin/client"
	"github.com/uniomq/unio/internal/cli/exit"
)

// kick returns the command "unio kick".
func (t *target) kick() *cobra.Command {
	m := &many{t: t, path: "/clients"}
	var remove, forgets bool
	var mountPoint string
	cmd := &cobra.Command{
		Use:   "kick {ID... | -q TEXT | OPTION...} [--remove | --forget]",
		Short: "Disconnect clients",
		Long: `Kick closes client connections. Most clients reconnect immediately; 'unio ban' keeps
them out. With --remove it also deletes their sessions, including subscriptions and queued
messages. With --forget it instead takes clients off the list that have left and have no session,
such as retired devices.

Name clients by ID, or select them with the options. With options, it shows a sample and
asks for confirmation. The exit status is 1 if it failed for any client.`,
		Example: `  unio kick sensor-7
  unio kick --user guest --per-second 50  # all clients of this user, slowly`,
		PreRunE: func(cmd *cobra.Command, args []string) error {
			warnOfUnknownCause(cmd)
			m.selection = map[string]any{}
			chosen(cmd, func(parameter, value string) { m.selection[parameter] = value })
			if (len(args) == 0) == (len(m.selection) == 0) {
				return exit.Usage(exit.Invalid,
					errors.New("expected either the ID of a client, or options that select clients"))
			}
			return nil
		},
		RunE: t.asks(func(cmd *cobra.Command, c *client.Client, args []string) error {
			if forgets && len(args) == 0 {
				return m.forgetAll(cmd, c, mountPoint)
			}
			if forgets {
				return t.each(cmd, args, "forgotten", func(id string) error {
					return forgetOne(cmd, c, id, mountPoint)
				})
			}
			if len(args) == 0 {
				return m.kick(cmd, c, remove)
			}
			method, path, done := http.MethodPost, "/client/disconnect", "disconnected"
			if remove {
				method, path, done = http.MethodDelete, "/client", "removed"
			}
			return t.each(cmd, args, done, func(id string) error {
				err := c.Do(cmd.Context(), method, path, which(id, mountPoint), nil, nil)
				return withTenantHint(err, id)
			})
		}),
		ValidArgsFunction: t.completeClients,
	}
	fs := cmd.Flags()
	fs.SortFlags = false
	fs.BoolVar(&remove, "remove", false, "also delete the sessions and their queued messages")
	fs.BoolVar(&forgets, "forget", false, "forget clients that have left and have no session")
	cmd.MarkFlagsMutuallyExclusive("remove", "forget")
	fs.StringVar(&mountPoint, "mount-point", "",
		"the `PREFIX` of each ID, if the listener has a mount_point")
	addFilters(cmd)
	m.addFlags(cmd)
	return cmd
}

// kick disconnects all clients that the options select.
func (m *many) kick(cmd *cobra.Command, c *client.Client, remove bool) error {
	m.selection["action"], m.done = "disconnect", "disconnected"
	m.question = "Disconnect these %d clients?"
	if remove {
		m.selection["action"], m.done = "remove", "removed"
		m.question = "Delete the sessions of these %d clients, including their queued messages?"
	} else {
		m.selection["state"] = connected
	}
	return m.run(cmd, c)
}
