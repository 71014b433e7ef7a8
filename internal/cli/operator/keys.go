package operator

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/client"
	"github.com/uniomq/unio/internal/cli/exit"
)

func (t *target) addKey() *cobra.Command {
	var scopes []string
	var days int
	var tenant string
	cmd := &cobra.Command{
		Use:   "add NAME [--scope SCOPE]... [--days N] [--tenant TENANT]",
		Short: "Create an API key and print it once",
		Long: `Add prints only the new key to standard output. The broker does not store the key
itself, so it cannot be shown again. NAME describes what the key is for.

The scopes are clients:read, clients:act, payloads:read, retained:write, publish, trace,
access:read, access:write, config:read, config:write, flows:write and audit:read. "access:*"
stands for all scopes with that prefix.`,
		Example: `  export UNIO_KEY=$(unio admin key add laptop --scope clients:read)`,
		Args:    exit.Arguments("NAME"),
		RunE: t.asks(func(cmd *cobra.Command, c *client.Client, args []string) error {
			if days < 0 {
				return exit.Usage(exit.Invalid, errors.New("expected --days to be 1 or more"))
			}
			in := map[string]any{"name": args[0], "scopes": scopes}
			if days > 0 {
				in["expires"] = time.Now().AddDate(0, 0, days).UTC().Truncate(time.Second)
			}
			if cmd.Flags().Changed("tenant") {
				in["tenant"] = tenant
			}
			var answer json.RawMessage
			err := c.Do(cmd.Context(), http.MethodPost, "/keys", nil, in, &answer)
			if err != nil {
				return err
			}
			if t.asJSON {
				return writeJSON(cmd.OutOrStdout(), answer)
			}
			var k admin.Key
			if err := json.Unmarshal(answer, &k); err != nil {
				return err
			}
			_, err = fmt.Fprintln(cmd.OutOrStdout(), k.Secret)
			return err
		}),
	}
	fs := cmd.Flags()
	fs.SortFlags = false
	fs.StringSliceVar(&scopes, "scope", []string{"clients:read"},
		"grant this `SCOPE`; may be repeated")
	fs.IntVar(&days, "days", 0, "the key expires after `N` days; never by default")
	fs.StringVar(&tenant, "tenant", "", "confine the key to this `TENANT`")
	return cmd
}

func (t *target) deleteKeys() *cobra.Command {
	return &cobra.Command{
		Use:   "delete ID...",
		Short: "Delete API keys by their ids from the list",
		Args:  exit.AtLeastOne("ID"),
		RunE: t.asks(func(cmd *cobra.Command, c *client.Client, args []string) error {
			return t.each(cmd, args, "deleted", func(id string) error {
				path := "/keys/" + url.PathEscape(id)
				return c.Do(cmd.Context(), http.MethodDelete, path, nil, nil, nil)
			})
		}),
	}
}

func (t *target) listKeys() *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List the API keys, without their secrets",
		Args:  exit.NoArguments,
		RunE: t.asks(func(cmd *cobra.Command, c *client.Client, _ []string) error {
			return t.listAll(cmd, c, "/keys",
				[]string{"ID", "NAME", "OWNER", "SINCE", "ENDS", "SCOPES", tenantColumn},
				func(item json.RawMessage) ([]cell, error) {
					var k admin.Key
					err := json.Unmarshal(item, &k)
					var scopes []string
					for _, s := range k.Scopes {
						scopes = append(scopes, string(s))
					}
					ends := cell{text: "never", style: faint}
					if !k.Expires.IsZero() {
						ends = day(k.Expires)
					}
					return []cell{
						text(k.ID), text(k.Name), text(k.Owner), day(k.Created), ends,
						text(strings.Join(scopes, " ")), text(k.Tenant),
					}, err
				})
		}),
	}
}
