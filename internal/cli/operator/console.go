package operator

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/admin/client"
	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/cli/shell"
)

// console returns the command "unio console".
func (t *target) console() *cobra.Command {
	return &cobra.Command{
		Use:   "console [NAME]",
		Short: "Print a link that logs you in to the web console",
		Long: `Console prints a link that logs a browser in as the operator NAME, by default the
first admin. It works once, within 10 minutes. If there is no admin yet, the link creates one.
Run it on the broker's host, as root or as the broker's user.`,
		Example: "  unio console",
		Args:    exit.AtMost(1),
		RunE: t.asks(func(cmd *cobra.Command, c *client.Client, args []string) error {
			link, err := loginLink(cmd.Context(), c, args)
			switch {
			case err != nil:
				return err
			case link.URL == "":
				return errors.New("the broker has no port for browsers: add 'admin_listener " +
					"PORT' with a free port to its configuration, and restart it")
			case t.asJSON:
				return writeJSON(cmd.OutOrStdout(), link)
			}
			_, err = fmt.Fprintln(cmd.OutOrStdout(), link.URL)
			if tunnel := shell.Tunnel(link.URL); tunnel != "" {
				fmt.Fprintln(cmd.ErrOrStderr(), tunnel)
			}
			return err
		}),
	}
}

func loginLink(ctx context.Context, c *client.Client, name []string) (*admin.OneTimeLink, error) {
	link := new(admin.OneTimeLink)
	if len(name) == 0 {
		// Asking for the login link of an admin who does not exist would be audited as a refusal.
		var operators struct{ Items []admin.Account }
		if err := c.Do(ctx, http.MethodGet, "/accounts", nil, nil, &operators); err != nil {
			return nil, err
		}
		hasAdmin := slices.ContainsFunc(operators.Items, func(a admin.Account) bool {
			return accounts.User{Role: a.Role, Tenant: a.Tenant}.ManagesAll()
		})
		if !hasAdmin {
			return link, c.Do(ctx, http.MethodPost, "/setup-link", nil, nil, link)
		}
	}
	return link, c.Do(ctx, http.MethodPost, "/login-link", url.Values{"name": name}, nil, link)
}
