package operator

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/admin/client"
	"github.com/uniomq/unio/internal/cli/exit"
	amounts "github.com/uniomq/unio/internal/lib/amount"
)

// ban returns the command "unio ban".
func (t *target) ban() *cobra.Command {
	var b api.NewBan
	var length string
	var lift bool
	cmd := &cobra.Command{
		Use: "ban [CLIENT... | --user NAME | --address IP] [--for TIME] [--why TEXT]\n" +
			"  unio ban --lift ID...",
		Short: "Ban clients, or list and lift bans",
		Long: `Ban disconnects clients and refuses them until the ban expires. It matches a client
id, a username, or an address or network. If you give several, a client must match all of them.
A ban does not replace a longer one: lift that first.
Clients choose their own id, so banning a user or an address is more effective.

Without arguments it lists all bans, including those for failed logins.`,
		Example: `  unio ban --address 203.0.113.7 --for 7d --why "floods us"
  unio ban sensor-7 --for 1h`,
		PreRunE: func(_ *cobra.Command, args []string) error {
			somebody := len(args) > 0 || b.User != "" || b.Address != ""
			if !somebody && (lift || length != "" || b.Why != "") {
				return exit.Usage(exit.Invalid,
					errors.New("expected a client, user or address to ban, or the ID of a ban to "+
						"lift"))
			}
			d, err := period(length)
			if err != nil {
				return exit.Usage(exit.Invalid, fmt.Errorf("--for: %w", err))
			}
			if d > 0 {
				b.Until = time.Now().Add(d).UTC().Truncate(time.Second)
			}
			return nil
		},
		RunE: t.asks(func(cmd *cobra.Command, c *client.Client, args []string) error {
			switch {
			case lift:
				return t.each(cmd, args, "lifted", func(id string) error {
					path := "/bans/" + url.PathEscape(id)
					return c.Do(cmd.Context(), http.MethodDelete, path, nil, nil, nil)
				})
			case len(args) == 0 && b.User == "" && b.Address == "":
				return t.listBans(cmd, c)
			}
			warnOfListAsName(cmd, args, "client id", "unio ban")
			return t.impose(cmd, c, b, args)
		}),
	}
	fs := cmd.Flags()
	fs.SortFlags = false
	fs.StringVar(&b.User, "user", "", "the user `NAME`")
	fs.StringVar(&b.Address, "address", "", "the `IP` address, or a network such as 10.1.0.0/16")
	fs.StringVar(&length, "for", "", "expire after this `TIME`, such as 30m, 12h or 7d; never by "+
		"default")
	fs.StringVar(&b.Why, "why", "", "the reason, a `TEXT` for the log and other operators")
	fs.BoolVar(&lift, "lift", false, "lift the bans with these ids from the list")
	return cmd
}

// period returns a duration, which may also be in days. It is 0 for an empty text.
func period(text string) (time.Duration, error) {
	if text == "" {
		return 0, nil
	}
	d, err := amounts.ParseDuration(text)
	if days, ok := strings.CutSuffix(text, "d"); ok {
		var n uint64
		n, err = strconv.ParseUint(days, 10, 16)
		d = time.Duration(n) * 24 * time.Hour
	}
	if err != nil || d <= 0 {
		return 0, fmt.Errorf("expected a duration such as 30m, 12h or 7d, not %q", text)
	}
	return d, nil
}

// impose bans each client, or whoever has the user name and the address.
func (t *target) impose(
	cmd *cobra.Command, c *client.Client, b api.NewBan, clients []string,
) error {
	if len(clients) == 0 {
		clients = []string{""}
	}
	var longer []error // A client that is banned already must not save the next ones.
	for _, id := range clients {
		b.Client = id
		var text json.RawMessage
		err := c.Do(cmd.Context(), http.MethodPost, "/bans", nil, &b, &text)
		if problem, ok := errors.AsType[*client.Problem](err); ok && problem.Code == "longer_ban" {
			who := named("client", b.Client, "user", b.User, "address", b.Address)
			longer = append(longer, fmt.Errorf("%s is %w", who, err))
			continue
		}
		if err != nil {
			return err
		}
		if t.asJSON {
			if err := writeJSON(cmd.OutOrStdout(), text); err != nil {
				return err
			}
			continue
		}
		var made struct {
			api.Ban
			Disconnected int
		}
		if err := json.Unmarshal(text, &made); err != nil {
			return err
		}
		_, err = fmt.Fprintf(cmd.OutOrStdout(), "Banned %s%s. 'unio ban --lift %s' lifts the "+
			"ban.\n",
			covered(&made.Ban), unlessZero(", and disconnected %d", made.Disconnected), made.ID)
		if err != nil {
			return err
		}
	}
	return errors.Join(longer...)
}

// covered says whom a ban concerns.
func covered(b *api.Ban) string {
	return named("client", b.Client, "user", b.User, "address", b.Address)
}

// named joins names and values, without the values that are empty.
func named(pairs ...string) string {
	var parts []string
	for i := 0; i < len(pairs); i += 2 {
		if pairs[i+1] != "" {
			parts = append(parts, pairs[i]+" "+printable(pairs[i+1]))
		}
	}
	return strings.Join(parts, ", ")
}

func (t *target) listBans(cmd *cobra.Command, c *client.Client) error {
	return t.listAll(cmd, c, "/bans", []string{"ID", "BANNED", "ENDS IN", "BY", "WHY"},
		func(item json.RawMessage) ([]cell, error) {
			var b api.Ban
			err := json.Unmarshal(item, &b)
			why := b.Why
			if b.By == "" {
				why = fmt.Sprintf("%d failed logins", b.Attempts)
			}
			if b.Admin {
				why += " at the admin listener"
			}
			if b.Cause != "" {
				why += ", the last for " + b.Cause
			}
			return []cell{
				text(b.ID),
				{text: covered(&b)},
				endOf(b.Until), text(cmp.Or(b.By, "the broker")),
				text(why),
			}, err
		})
}
