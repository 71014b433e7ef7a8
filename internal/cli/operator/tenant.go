package operator

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio/internal/access/removal"
	"github.com/uniomq/unio/internal/admin/client"
	"github.com/uniomq/unio/internal/cli/ask"
	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/tenant"
)

// tenant returns the command "unio tenant".
func (t *target) tenant() *cobra.Command {
	users := group("user", "Set, delete and list the users of a tenant",
		"User manages the MQTT users of a tenant.",
		t.setTenantUser(), t.deleteTenantUsers(), t.listTenantUsers())
	suspend, resume := map[string]string{"state": "suspended"}, map[string]string{"state": "active"}
	return group("tenant", "Manage tenants, their users and their usage",
		`Tenant manages tenants. Each has its own topics, client ids, users, rules and limits. A
listener needs tenant_from to accept their clients.`,
		t.forTenants("add", "Create tenants", "created",
			func(name string) (string, string, any) {
				return http.MethodPost, "/tenants", map[string]string{"name": name}
			}),
		t.listTenants(),
		t.forTenants("suspend", "Disconnect and refuse the clients of tenants, and keep their data",
			"suspended", func(name string) (string, string, any) {
				return http.MethodPatch, tenantPath(name), suspend
			}),
		t.forTenants("resume", "Accept the clients of suspended tenants again", "resumed",
			func(name string) (string, string, any) {
				return http.MethodPatch, tenantPath(name), resume
			}),
		t.deleteTenants(),
		t.tenantText("limits", http.MethodPatch, "",
			func(x *tenant.Tenant) string { return x.Limits }),
		t.tenantText("rules", http.MethodPut, "/rules",
			func(x *tenant.Tenant) string { return x.Rules }),
		users, t.usage())
}

func tenantPath(name string) string { return "/tenants/" + url.PathEscape(name) }

// forTenants returns a command that sends one request for each name.
func (t *target) forTenants(
	name, short, done string, request func(name string) (method, path string, body any),
) *cobra.Command {
	return &cobra.Command{
		Use: name + " NAME...", Short: short, Args: exit.AtLeastOne("NAME"),
		RunE: t.asks(func(cmd *cobra.Command, c *client.Client, args []string) error {
			return t.each(cmd, args, done, func(name string) error {
				method, path, body := request(name)
				return c.Do(cmd.Context(), method, path, nil, body, nil)
			})
		}),
	}
}

func (t *target) deleteTenants() *cobra.Command {
	cmd := t.forTenants("delete", "Delete tenants with all their data", "being deleted",
		func(name string) (string, string, any) { return http.MethodDelete, tenantPath(name), nil })
	askBeforeDeleting(cmd, func(args []string) string {
		return fmt.Sprintf("Delete %d tenants with their users, sessions, messages and flows?",
			len(args))
	})
	return cmd
}

// askBeforeDeleting makes a command ask a question first, unless it gets the flag --yes.
func askBeforeDeleting(cmd *cobra.Command, question func(args []string) string) {
	yes := cmd.Flags().BoolP("yes", "y", false, "do not ask for confirmation")
	cmd.PreRunE = func(cmd *cobra.Command, args []string) (err error) {
		if !*yes {
			*yes, err = ask.Confirm(cmd.InOrStdin(), cmd.ErrOrStderr(), question(args))
		}
		switch {
		case err != nil:
			return exit.Usage(exit.Invalid, fmt.Errorf("%w; --yes deletes without asking", err))
		case !*yes:
			return exit.Failed(errors.New("nothing is deleted"))
		}
		return nil
	}
}

func (t *target) listTenants() *cobra.Command {
	return &cobra.Command{
		Use: "list [PREFIX]", Short: "List the tenants", Args: cobra.MaximumNArgs(1),
		RunE: t.asks(func(cmd *cobra.Command, c *client.Client, args []string) error {
			return listPages(t, cmd, c, "/tenants", url.Values{"prefix": args, "limit": {"1000"}},
				[]string{"NAME", "STATE", "KIND", "SINCE"}, func(x *tenant.Tenant) []cell {
					kind := map[bool]string{false: "tenant", true: "room"}[x.Room]
					return []cell{text(x.Name), text(x.State), text(kind), day(x.Created)}
				})
		}),
	}
}

// readPages returns a list that the broker may send in pages. It warns of nodes that are missing.
func readPages[T any](
	cmd *cobra.Command, c *client.Client, path string, query url.Values,
) (all []T, _ error) {
	for {
		var page struct {
			Items   []T
			Next    string
			Missing []string
		}
		if err := c.Do(cmd.Context(), http.MethodGet, path, query, nil, &page); err != nil {
			return nil, err
		}
		if len(page.Missing) > 0 {
			fmt.Fprintln(cmd.ErrOrStderr(), silent(page.Missing))
		}
		if all = append(all, page.Items...); page.Next == "" {
			return all, nil
		}
		query.Set("after", page.Next)
	}
}

// listPages prints the result of readPages.
func listPages[T any](
	t *target, cmd *cobra.Command, c *client.Client, path string, query url.Values, names []string,
	row func(*T) []cell,
) error {
	all, err := readPages[T](cmd, c, path, query)
	if err != nil {
		return err
	}
	if t.asJSON {
		return writeJSON(cmd.OutOrStdout(), all...)
	}
	tab := table{names: names}
	for i := range all {
		tab.add(row(&all[i])...)
	}
	return tab.print(cmd)
}

// tenantText returns the command that prints or replaces the limits or the rules of a tenant.
func (t *target) tenantText(
	field, method, path string, of func(*tenant.Tenant) string,
) *cobra.Command {
	return &cobra.Command{
		Use:   field + " NAME [FILE]",
		Short: "Print the " + field + " of a tenant, or replace them by a FILE (- is standard input)",
		Args:  cobra.RangeArgs(1, 2),
		RunE: t.asks(func(cmd *cobra.Command, c *client.Client, args []string) error {
			var x tenant.Tenant
			if len(args) == 1 {
				err := c.Do(cmd.Context(), http.MethodGet, tenantPath(args[0]), nil, nil, &x)
				if err != nil {
					return err
				}
				if t.asJSON {
					return writeJSON(cmd.OutOrStdout(), x)
				}
				_, err = io.WriteString(cmd.OutOrStdout(), of(&x))
				return err
			}
			content, err := readText(cmd, args[1])
			if err != nil {
				return err
			}
			return t.each(cmd, args[:1], field+" replaced", func(name string) error {
				body := map[string]string{field: content}
				err := c.Do(cmd.Context(), method, tenantPath(name)+path, nil, body, &x)
				for _, w := range x.Warnings {
					fmt.Fprintln(cmd.ErrOrStderr(), "Warning:", printable(w))
				}
				return err
			})
		}),
	}
}

// maxText is more than the broker accepts, which tells its limit.
const maxText = 128 << 10

func readText(cmd *cobra.Command, file string) (string, error) {
	in := cmd.InOrStdin()
	if file != "-" {
		f, err := os.Open(file)
		if err != nil {
			return "", err
		}
		defer f.Close()
		in = f
	}
	content, err := io.ReadAll(io.LimitReader(in, maxText))
	if err == nil && len(content) < maxText && !utf8.Valid(content) {
		err = fmt.Errorf("%s: expected text in UTF-8", file)
	}
	return string(content), err
}

func userPath(tenant, user string) string {
	return tenantPath(tenant) + "/users/" + url.PathEscape(user)
}

func (t *target) setTenantUser() *cobra.Command {
	return &cobra.Command{
		Use:   "set TENANT USER",
		Short: "Add a user, or change the password",
		Long:  "Set asks for the password. If standard input is not a terminal, its first line is the password.",
		Args:  exit.Arguments("TENANT", "USER"),
		RunE: t.asks(func(cmd *cobra.Command, c *client.Client, args []string) error {
			password, err := ask.Password(cmd.InOrStdin(), cmd.ErrOrStderr())
			if err != nil {
				return err
			}
			return t.each(cmd, args[1:], "set", func(user string) error {
				body := map[string]string{"password": string(password)}
				return c.Do(cmd.Context(), http.MethodPut, userPath(args[0], user), nil, body, nil)
			})
		}),
	}
}

func (t *target) deleteTenantUsers() *cobra.Command {
	return &cobra.Command{
		Use: "delete TENANT USER...", Short: "Delete users, with their sessions and delayed messages",
		Args: cobra.MinimumNArgs(2),
		RunE: t.asks(func(cmd *cobra.Command, c *client.Client, args []string) error {
			remove := func(user string, e *removal.Ended) error {
				return c.Do(cmd.Context(), http.MethodDelete, userPath(args[0], user), nil, nil, e)
			}
			return t.eachEnding(cmd, args[1:], "deleted", remove)
		}),
	}
}

func (t *target) listTenantUsers() *cobra.Command {
	return &cobra.Command{
		Use: "list TENANT", Short: "List the users of a tenant", Args: exit.Arguments("TENANT"),
		RunE: t.asks(func(cmd *cobra.Command, c *client.Client, args []string) error {
			return listPages(t, cmd, c, tenantPath(args[0])+"/users", url.Values{"limit": {"1000"}},
				[]string{"NAME"}, func(u *tenant.UserOfTenant) []cell {
					return []cell{text(u.Name)}
				})
		}),
	}
}
