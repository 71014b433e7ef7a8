package operator

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/admin/client"
	"github.com/uniomq/unio/internal/cli/ask"
	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/cli/shell"
)

// admin returns the command "unio admin".
func (t *target) admin() *cobra.Command {
	users := group("user", "Add, change, delete and list operators",
		`User manages operators: the people who may use the admin listener. They are separate
from MQTT users. The roles are:

  viewer    read-only, without message payloads
  operator  also manages clients and messages
  admin     also manages settings, access rules, operators and keys`,
		t.addUser(), t.changeUser(), t.deleteUsers(), t.listUsers())
	keys := group("key", "Add, delete and list API keys",
		`Key manages the API keys that programs use for the admin listener. Set UNIO_KEY for
commands with --url, or send the header "Authorization: Bearer KEY".`,
		t.addKey(), t.deleteKeys(), t.listKeys())
	return group("admin", "Manage operators and API keys",
		`Admin manages access to the admin listener: the web console, the API and the operator
commands. On the broker's host, root and the broker's own user need no account. API keys cannot
manage accounts.`,
		t.setup(), users, keys)
}

// group returns a command that only has other commands.
func group(name, short, long string, subs ...*cobra.Command) *cobra.Command {
	cmd := &cobra.Command{
		Use: name, Short: short, Long: long, DisableFlagsInUseLine: true,
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				return exit.Usage(exit.Invalid, fmt.Errorf("unknown command %q", args[0]))
			}
			return nil
		},
		RunE: exit.NoSubcommand,
	}
	cmd.AddCommand(subs...)
	return cmd
}

// setup returns the command "unio admin setup".
func (t *target) setup() *cobra.Command {
	return &cobra.Command{
		Use:   "setup",
		Short: "Print a link that creates the first admin",
		Long: `Setup prints a link for a browser. Whoever opens it within an hour chooses a name and a
password, and becomes an admin. It works once.`,
		Args: exit.NoArguments,
		RunE: t.asks(func(cmd *cobra.Command, c *client.Client, _ []string) error {
			var link admin.SetupLink
			err := c.Do(cmd.Context(), http.MethodPost, "/setup-link", nil, nil, &link)
			if err != nil {
				return err
			}
			if link.URL == "" {
				return errors.New("the broker has no port for browsers. Create an admin with " +
					"'unio admin user add NAME --role admin', or open a port with " +
					"'admin_listener 9883' in the configuration")
			}
			if t.asJSON {
				return writeJSON(cmd.OutOrStdout(), link)
			}
			if _, err := fmt.Fprintln(cmd.OutOrStdout(), link.URL); err != nil {
				return err
			}
			if tunnel := shell.Tunnel(link.URL); tunnel != "" && os.Getenv("SSH_CONNECTION") != "" {
				fmt.Fprintln(cmd.ErrOrStderr(), tunnel)
			}
			return nil
		}),
	}
}

func addRole(cmd *cobra.Command, role *string, preset, usage string) {
	cmd.Flags().StringVar(role, "role", preset, usage)
	complete(cmd, "role", "viewer", "operator", "admin")
}

func (t *target) addUser() *cobra.Command {
	var role, tenant string
	cmd := &cobra.Command{
		Use:   "add NAME [--role ROLE] [--tenant TENANT]",
		Short: "Add an operator",
		Long: `Add asks for a password of at least 8 characters. If standard input is not a
terminal, its first line is the password.

A system user on the broker's host with the same name as an operator needs no password there.`,
		Example: "  echo 'a long password' | unio admin user add eve --role viewer",
		Args:    exit.Arguments("NAME"),
		RunE: t.asks(func(cmd *cobra.Command, c *client.Client, args []string) error {
			password, err := ask.Password(cmd.InOrStdin(), cmd.ErrOrStderr())
			if err != nil {
				return err
			}
			in := map[string]any{"name": args[0], "password": string(password), "role": role}
			if cmd.Flags().Changed("tenant") {
				in["tenant"] = tenant
			}
			if err := c.Do(cmd.Context(), http.MethodPost, "/accounts", nil, in, nil); err != nil {
				return err
			}
			return t.report(cmd, &outcome{ID: args[0], Result: "added"})
		}),
	}
	addRole(cmd, &role, string(accounts.Viewer), "the `ROLE`: viewer, operator or admin")
	cmd.Flags().StringVar(&tenant, "tenant", "", "confine the operator to this `TENANT`")
	return cmd
}

func (t *target) changeUser() *cobra.Command {
	var role string
	cmd := &cobra.Command{
		Use:   "change NAME [--role ROLE]",
		Short: "Change the role or the password of an operator",
		Long: `Change sets an operator's role or, without --role, a new password, which it prompts
for as "unio admin user add" does. The operator must log in again.`,
		Args: exit.Arguments("NAME"),
		RunE: t.asks(func(cmd *cobra.Command, c *client.Client, args []string) error {
			change := map[string]string{"role": role}
			if role == "" {
				password, err := ask.Password(cmd.InOrStdin(), cmd.ErrOrStderr())
				if err != nil {
					return err
				}
				change = map[string]string{"password": string(password)}
			}
			err := c.Do(cmd.Context(), http.MethodPatch, "/accounts", url.Values{"name": args},
				change, nil)
			if err != nil {
				return err
			}
			return t.report(cmd, &outcome{ID: args[0], Result: "changed"})
		}),
	}
	addRole(cmd, &role, "", "the new `ROLE`: viewer, operator or admin")
	return cmd
}

func (t *target) deleteUsers() *cobra.Command {
	return &cobra.Command{
		Use:   "delete NAME...",
		Short: "Delete operators and their API keys",
		Args:  exit.AtLeastOne("NAME"),
		RunE: t.asks(func(cmd *cobra.Command, c *client.Client, args []string) error {
			return t.each(cmd, args, "deleted", func(name string) error {
				return c.Do(cmd.Context(), http.MethodDelete, "/accounts",
					url.Values{"name": {name}}, nil, nil)
			})
		}),
	}
}

func (t *target) listUsers() *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List the operators",
		Args:  exit.NoArguments,
		RunE: t.asks(func(cmd *cobra.Command, c *client.Client, _ []string) error {
			return t.listAll(cmd, c, "/accounts", []string{"NAME", "ROLE", "SINCE", tenantColumn},
				func(item json.RawMessage) ([]cell, error) {
					var a admin.Account
					err := json.Unmarshal(item, &a)
					return []cell{
						text(a.Name), text(string(a.Role)), day(a.Created), text(a.Tenant),
					}, err
				})
		}),
	}
}

// day returns a cell for a date.
func day(t time.Time) cell { return text(t.Local().Format(time.DateOnly)) }

// tenantColumn is the last column of a list that listAll leaves out while it is empty.
const tenantColumn = "TENANT"

// listAll prints a short list, which the broker sends as a whole.
func (t *target) listAll(
	cmd *cobra.Command, c *client.Client, path string, names []string,
	row func(item json.RawMessage) ([]cell, error),
) error {
	var all struct {
		Items   []json.RawMessage
		Missing []string
	}
	if err := c.Do(cmd.Context(), http.MethodGet, path, nil, nil, &all); err != nil {
		return err
	}
	if len(all.Missing) > 0 {
		fmt.Fprintln(cmd.ErrOrStderr(), silent(all.Missing))
	}
	if t.asJSON {
		return writeJSON(cmd.OutOrStdout(), all.Items...)
	}
	rows, last, tenants := make([][]cell, len(all.Items)), len(names)-1, false
	for i, item := range all.Items {
		var err error
		if rows[i], err = row(item); err != nil {
			return err
		}
		tenants = tenants || rows[i][last] != text("")
	}
	if names[last] == tenantColumn && !tenants {
		names = names[:last]
	}
	tab := table{names: names}
	for _, cells := range rows {
		tab.add(cells[:len(names)]...)
	}
	return tab.print(cmd)
}
