package operator

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio/internal/admin/client"
	"github.com/uniomq/unio/internal/cli/exit"
	things "github.com/uniomq/unio/internal/things/api"
)

// thingTarget is a broker, and the tenant whose things a command is about.
type thingTarget struct {
	*target
	of string
}

func (t *thingTarget) query() url.Values { return url.Values{"tenant": {t.of}} }

// thing returns the command "unio thing".
func (t *target) thing() *cobra.Command {
	x := &thingTarget{target: t}
	keys := group("key", "Add, delete and list the access keys for AWS's clients",
		"Key manages the access keys with which the aws CLI and the SDKs sign their requests.",
		x.addKey(), x.deleteEach("ID", "/thing-keys/", "Delete access keys"), x.listKeys())
	cmd := group("thing", "Show things with their shadows and jobs, and manage access keys",
		`Thing works with the device services, which need 'things true'. Use the aws CLI for
certificates, policies, groups and new jobs.`,
		x.list(), x.show(), x.add(), x.deleteEach("NAME", "/things/", "Delete things"), x.shadow(),
		x.jobs(), keys)
	cmd.PersistentFlags().StringVar(&x.of, "tenant", "", "the `NAME` of the things' tenant")
	return cmd
}

func (t *thingTarget) list() *cobra.Command {
	return &cobra.Command{
		Use: "list [QUERY]", Short: "List or search the things", Args: cobra.MaximumNArgs(1),
		Example: "  unio thing list 'attributes.floor:3 AND connectivity.connected:false'",
		RunE: t.asks(func(cmd *cobra.Command, c *client.Client, args []string) error {
			query := t.query()
			query["query"], query["limit"] = args, []string{"250"}
			return listPages(t.target, cmd, c, "/things", query,
				[]string{"NAME", "TYPE", "CONNECTED", "SHADOW", "GROUPS"},
				func(x *things.Thing) []cell {
					delta := map[bool]string{true: "has a delta"}[x.HasDelta]
					return []cell{
						text(x.Name), text(x.Type), age(x.Since), text(delta),
						text(strings.Join(x.Groups, " ")),
					}
				})
		}),
	}
}

func pairs[V any](m map[string]V) string {
	var all []string
	for _, name := range slices.Sorted(maps.Keys(m)) {
		all = append(all, fmt.Sprint(name, "=", m[name]))
	}
	return strings.Join(all, " ")
}

func (t *thingTarget) show() *cobra.Command {
	return &cobra.Command{
		Use: "show NAME", Short: "Show a thing with its certificates, policies, shadows and jobs",
		Args: exit.Arguments("NAME"),
		RunE: t.asks(func(cmd *cobra.Command, c *client.Client, args []string) error {
			var x things.ThingDetails
			path := "/things/" + url.PathEscape(args[0])
			if err := c.Do(cmd.Context(), http.MethodGet, path, t.query(), nil, &x); err != nil {
				return err
			}
			if t.asJSON {
				return writeJSON(cmd.OutOrStdout(), x)
			}
			tab := table{names: []string{"THING", printable(x.Name)}}
			line := func(name, value string) { tab.add(text(name), text(value)) }
			line("registered", fmt.Sprint(x.Registered))
			line("connected", fmt.Sprint(x.Connected))
			line("type", x.Type)
			line("groups", strings.Join(x.Groups, " "))
			line("attributes", pairs(x.Attributes))
			for _, p := range x.Principals {
				line("principal", p.Status+" "+p.ID)
			}
			for _, p := range x.Policies {
				line("policy", p.Name)
			}
			for _, name := range x.Shadows {
				line("shadow", map[bool]string{true: "(classic)", false: name}[name == ""])
			}
			for _, e := range x.Jobs {
				line("job", e.Job+" "+e.Status)
			}
			return tab.print(cmd)
		}),
	}
}

func (t *thingTarget) add() *cobra.Command {
	var kind string
	var attributes map[string]string
	cmd := &cobra.Command{
		Use: "add NAME...", Short: "Register things", Args: exit.AtLeastOne("NAME"),
		RunE: t.asks(func(cmd *cobra.Command, c *client.Client, args []string) error {
			return t.each(cmd, args, "registered", func(name string) error {
				body := map[string]any{"name": name, "type": kind, "attributes": attributes}
				return c.Do(cmd.Context(), http.MethodPost, "/things", t.query(), body, nil)
			})
		}),
	}
	cmd.Flags().StringVar(&kind, "type", "", "the `NAME` of their type")
	cmd.Flags().StringToStringVar(&attributes, "attribute", map[string]string{},
		"an attribute as `NAME=VALUE`")
	return cmd
}

func (t *thingTarget) deleteEach(argument, path, short string) *cobra.Command {
	return &cobra.Command{
		Use: "delete " + argument + "...", Short: short, Args: exit.AtLeastOne(argument),
		RunE: t.asks(func(cmd *cobra.Command, c *client.Client, args []string) error {
			return t.each(cmd, args, "deleted", func(name string) error {
				if strings.Trim(name, ".") == "" { // it would be a part of the path
					return errors.New("expected another name")
				}
				return c.Do(cmd.Context(), http.MethodDelete, path+url.PathEscape(name), t.query(),
					nil, nil)
			})
		}),
	}
}

func (t *thingTarget) shadow() *cobra.Command {
	var name string
	var remove bool
	cmd := &cobra.Command{
		Use: "shadow NAME [UPDATE]", Short: "Print, update or delete a shadow of a thing",
		Example: `  unio thing shadow lamp '{"state": {"desired": {"on": true}}}'`,
		Args:    cobra.RangeArgs(1, 2),
		RunE: t.asks(func(cmd *cobra.Command, c *client.Client, args []string) error {
			method, body, query := http.MethodGet, any(nil), t.query()
			switch query.Set("shadow", name); {
			case len(args) == 2 && (remove || !json.Valid([]byte(args[1]))):
				return exit.Usage(exit.Invalid,
					errors.New("expected an UPDATE in JSON, or --delete"))
			case len(args) == 2:
				method, body = http.MethodPost, json.RawMessage(args[1])
			case remove:
				method = http.MethodDelete
			}
			var document json.RawMessage
			path := "/things/" + url.PathEscape(args[0]) + "/shadow"
			if err := c.Do(cmd.Context(), method, path, query, body, &document); err != nil {
				return err
			}
			return writeJSON(cmd.OutOrStdout(), document)
		}),
	}
	cmd.Flags().StringVar(&name, "name", "", "the `NAME` of a named shadow")
	cmd.Flags().BoolVar(&remove, "delete", false, "delete the shadow")
	return cmd
}

func (t *thingTarget) jobs() *cobra.Command {
	return &cobra.Command{
		Use: "jobs [ID]", Short: "List the jobs with their progress, or the things of one",
		Args: cobra.MaximumNArgs(1),
		RunE: t.asks(func(cmd *cobra.Command, c *client.Client, args []string) error {
			if len(args) == 0 {
				return listPages(t.target, cmd, c, "/thing-jobs", t.query(),
					[]string{"ID", "STATUS", "SINCE", "THINGS"}, func(x *things.ThingJob) []cell {
						return []cell{
							text(x.ID), text(x.Status), day(x.Created),
							text(pairs(x.Counts)),
						}
					})
			}
			return listPages(t.target, cmd, c, "/thing-jobs/"+url.PathEscape(args[0])+"/executions",
				t.query(), []string{"THING", "STATUS", "DETAILS"},
				func(x *things.JobExecution) []cell {
					return []cell{text(x.Thing), text(x.Status), text(pairs(x.Details))}
				})
		}),
	}
}

func (t *thingTarget) addKey() *cobra.Command {
	var admin bool
	var policies []string
	cmd := &cobra.Command{
		Use: "add NAME", Short: "Create an access key, and print it as commands for a shell",
		Example: `  eval "$(unio thing key add laptop --admin)"`, Args: exit.Arguments("NAME"),
		RunE: t.asks(func(cmd *cobra.Command, c *client.Client, args []string) error {
			var k things.AccessKey
			body := map[string]any{"name": args[0], "admin": admin, "policies": policies}
			err := c.Do(cmd.Context(), http.MethodPost, "/thing-keys", t.query(), body, &k)
			if err != nil {
				return err
			}
			if t.asJSON {
				return writeJSON(cmd.OutOrStdout(), k)
			}
			_, err = fmt.Fprintf(cmd.OutOrStdout(),
				"export AWS_ACCESS_KEY_ID=%s\nexport AWS_SECRET_ACCESS_KEY=%s\n", k.ID, k.Secret)
			return err
		}),
	}
	cmd.Flags().BoolVar(&admin, "admin", false, "allow it all that no policy denies")
	cmd.Flags().StringArrayVar(&policies, "policy", []string{}, "attach the policy `NAME`")
	return cmd
}

func (t *thingTarget) listKeys() *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List the access keys", Args: cobra.NoArgs,
		RunE: t.asks(func(cmd *cobra.Command, c *client.Client, _ []string) error {
			return listPages(t.target, cmd, c, "/thing-keys", t.query(),
				[]string{"ID", "NAME", "ADMIN", "POLICIES", "SINCE"},
				func(x *things.AccessKey) []cell {
					return []cell{
						text(x.ID), text(x.Name), text(fmt.Sprint(x.Admin)),
						text(strings.Join(x.Policies, " ")), day(x.Created),
					}
				})
		}),
	}
}
