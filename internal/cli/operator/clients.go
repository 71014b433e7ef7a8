package operator

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/admin/client"
	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/cli/jsonout"
	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/observe/reason"
)

// selection says which clients a list has.
type selection struct {
	state   string // unless a flag says it
	sort    string
	limit   int
	columns []column
	// withGone says that the list has clients without a session, too.
	withGone bool
	all      bool // the flag --all
}

// The orders of the list, for the completion of --sort.
var orders = []string{
	"id", "user", "address", "since", "last_seen", "cause", "rate_in", "rate_out", "received",
	"sent", "dropped", "queued", "in_flight", "subscriptions",
}

// clients returns the command "unio clients".
func (t *target) clients() *cobra.Command {
	s := &selection{sort: "id", limit: 100, columns: pick("CLIENT", "STATE", "FOR", machineName,
		"USER", "ADDRESS", issuerName, expiryName, "IN/S", "OUT/S", "QUEUED", "DROPPED",
		whyItLeft), withGone: true}
	var mountPoint string
	cmd := &cobra.Command{
		Use:   "clients [ID] [--state STATE] [--sort ORDER] [-q TEXT] [OPTION...]",
		Short: "List clients, or show the details of one",
		Long: `Clients lists the clients of a running broker: the connected ones, and the offline
ones with their disconnect reason, whether they have a session or not. One-time clients, such as
commands with random ids, are listed only with --all or -q. --json has clients without a session
only with --state offline or --all; --jsonl and --json-array have the rows of the table.

With an ID it shows the details and the last events of that client, even if it has left or was
refused. With -q it also lists the matching clients that were refused. The client of a tenant can
be named as ID@TENANT. DROPPED counts the messages since the broker started.`,
		Example: `  unio clients --sort -rate_in --limit 10  # the top publishers
  unio clients --state offline -q kitchen  # which of these are offline, and why
  unio clients sensor-7                    # the details of one client`,
		Args:    exit.AtMost(1),
		PreRunE: func(*cobra.Command, []string) error { return checkLimit(s.limit) },
		RunE: t.asks(func(cmd *cobra.Command, c *client.Client, args []string) error {
			if len(args) == 0 {
				return t.list(cmd, c, s)
			}
			err := t.showClient(cmd, c, args[0], mountPoint)
			if isUnknownClient(err) && saysList(cmd, args) {
				return t.list(cmd, c, s)
			}
			if err == nil {
				warnOfListAsName(cmd, args, "client id", "unio clients")
			}
			return err
		}),
		ValidArgsFunction: t.completeClient,
	}
	fs := cmd.Flags()
	fs.SortFlags = false
	fs.String("state", "", "only clients in this state: connected, offline or one_time")
	fs.BoolVar(&s.all, "all", false, "also list one-time clients, such as commands with random ids")
	s.addFlags(cmd)
	fs.StringVar(&mountPoint, "mount-point", "",
		"the `PREFIX` of the client ID, if its listener has a mount_point")
	complete(cmd, "state", "connected", "offline", "one_time")
	return cmd
}

// sessions returns the command "unio sessions".
func (t *target) sessions() *cobra.Command {
	s := &selection{state: "offline", sort: "id", limit: 100, columns: pick("CLIENT", "AWAY",
		machineName, "ENDS IN", "SUBSCRIPTIONS", "QUEUED", "SIZE", "DROPPED", whyItLeft)}
	cmd := &cobra.Command{
		Use:   "sessions [list] [--sort ORDER] [-q TEXT] [OPTION...]",
		Short: "List the persistent sessions of offline clients",
		Long: `Sessions lists the offline clients whose sessions a running broker keeps, with their
queued messages, session expiry and disconnect reason. 'unio kick --remove ID' deletes a session.
'unio db list' shows the sessions of a stopped broker. DROPPED counts the messages since the broker
started.`,
		Example: "  unio sessions --sort -queued --limit 10  # the longest queues",
		Args: func(cmd *cobra.Command, args []string) error {
			if saysList(cmd, args) {
				return nil
			}
			return exit.NoArguments(cmd, args)
		},
		PreRunE: func(*cobra.Command, []string) error { return checkLimit(s.limit) },
		RunE: t.asks(func(cmd *cobra.Command, c *client.Client, _ []string) error {
			return t.list(cmd, c, s)
		}),
	}
	cmd.Flags().SortFlags = false
	s.addFlags(cmd)
	return cmd
}

// addFlags adds the flags that all lists have.
func (s *selection) addFlags(cmd *cobra.Command) {
	fs := cmd.Flags()
	fs.StringVar(&s.sort, "sort", s.sort,
		"the sort `ORDER`, descending with a leading -: "+strings.Join(orders, ", "))
	fs.IntVar(&s.limit, "limit", s.limit, "show at most `N`")
	addFilters(cmd)
	var all []string
	for _, o := range orders {
		all = append(all, o, "-"+o)
	}
	complete(cmd, "sort", all...)
}

// addFilters adds the flags that choose clients.
func addFilters(cmd *cobra.Command) {
	fs := cmd.Flags()
	fs.StringP("search", "q", "", "only clients with this `TEXT` in their id or username")
	fs.String("user", "", "only clients with this user `NAME`")
	fs.String("address", "", "only clients from this `IP` address, or a network such as "+
		"10.1.0.0/16")
	fs.String("listener", "", "only clients on this `LISTENER`, such as 0.0.0.0:1883")
	fs.String("mqtt-version", "", "only clients with this MQTT `VERSION`: 3.1, 3.1.1 or 5.0")
	fs.String("cause", "", "only clients that disconnected for this `CAUSE`, such as keep_alive")
	fs.String("node", "", "only clients on this cluster `NODE`")
	fs.String("machine", "", "the same as --node `NODE`")
	complete(cmd, "mqtt-version", "3.1", "3.1.1", "5.0")
	complete(cmd, "cause", disconnectCauses()...)
}

// disconnectCauses returns the values of --cause.
func disconnectCauses() (all []string) {
	for cause := range broker.EndCauses {
		all = append(all, reason.Word(broker.EndCause(cause)))
	}
	return append(all, reason.Crash.Cause, "unknown")
}

// warnOfUnknownCause names a mistake in --cause. It is no error, because scripts may have it, and a
// newer broker may know more causes.
func warnOfUnknownCause(cmd *cobra.Command) {
	cause, valid := cmd.Flag("cause").Value.String(), disconnectCauses()
	if cause != "" && !slices.Contains(valid, cause) {
		warn(cmd, fmt.Sprintf("--cause %q is not a known cause. Expected one of: %s.",
			cause, strings.Join(valid, ", ")))
	}
}

// filters are the flags that choose clients, with the parameters of the API.
var filters = map[string]string{
	"state": "state", "search": "q", "user": "user", "address": "address",
	"listener": "listener", "cause": "cause", "mqtt-version": "version",
	"node": "node", "machine": "node",
}

// chosen calls fn for each filter that the user has set.
func chosen(cmd *cobra.Command, fn func(parameter, value string)) {
	cmd.Flags().Visit(func(f *pflag.Flag) {
		if name := filters[f.Name]; name != "" {
			fn(name, f.Value.String())
		}
	})
}

// query returns the parameters of the API for the flags of a command.
func (s *selection) query(cmd *cobra.Command) url.Values {
	q := url.Values{"sort": {s.sort}}
	if s.state != "" {
		q.Set("state", s.state)
	}
	chosen(cmd, q.Set)
	return q
}

// include returns which clients without a session a list has, as the API's parameter. Scripts rely
// on --json, so it has them only if the flags ask for offline clients, or for all.
func (s *selection) include(query url.Values, plainJSON bool) string {
	switch {
	case !s.withGone:
		return ""
	case s.all, !plainJSON && query.Has("q"):
		return "all"
	case !plainJSON, query.Get("state") == "offline":
		return "gone"
	}
	return ""
}

func checkLimit(limit int) error {
	if limit < 1 {
		return exit.Usage(exit.Invalid, errors.New("expected --limit to be 1 or more"))
	}
	return nil
}

// maxPage is how many rows the broker returns at once.
const maxPage = 500

// list prints the clients of a selection. It asks for one page after the other.
func (t *target) list(cmd *cobra.Command, c *client.Client, s *selection) error {
	warnOfUnknownCause(cmd)
	var all []json.RawMessage
	var missing []string
	query, total := s.query(cmd), 0
	plainJSON := t.asJSON && !jsonout.Reshaped(cmd)
	gone, err := includeGone(cmd.Context(), c, query, s.include(query, plainJSON))
	if err != nil {
		return err
	}
	for more := true; more; {
		query.Set("limit", strconv.Itoa(min(maxPage, s.limit-len(all))))
		var page struct {
			Items   []json.RawMessage
			Next    string
			Total   int
			Missing []string
		}
		err := c.Do(cmd.Context(), http.MethodGet, "/clients", query, nil, &page)
		if err != nil {
			return err
		}
		all, total, missing = append(all, page.Items...), page.Total, page.Missing
		query.Set("cursor", page.Next)
		more = page.Next != "" && len(all) < s.limit
	}
	if len(missing) > 0 {
		fmt.Fprintln(cmd.ErrOrStderr(), silent(missing))
	}
	if gone.Full && query.Get("state") != connected {
		fmt.Fprintln(cmd.ErrOrStderr(), fullNote(gone))
	}
	if t.asJSON {
		warnOfLimit(cmd, len(all), total)
		return writeJSON(cmd.OutOrStdout(), all...)
	}
	refused, err := refusals(cmd, c, s, query.Has("include"))
	if err == nil && (len(all) > 0 || len(refused) == 0) {
		err = s.print(cmd, all, total)
	}
	return cmp.Or(err, printLastSeen(cmd, refused))
}

// warnOfLimit says that --limit has cut a list of clients, for which JSON has no place.
func warnOfLimit(cmd *cobra.Command, listed, total int) {
	if listed < total {
		warn(cmd, fmt.Sprintf("only %d of %d clients are listed. --limit N lists more.",
			listed, total))
	}
}

// silent says which machines of a cluster have not answered.
func silent(missing []string) string {
	if len(missing) > 1 {
		return notResponding(missing...) + ". Data that only these nodes have is missing."
	}
	return notResponding(missing...) + ". Data that only this node has is missing."
}

// notResponding begins a sentence about some missing nodes.
func notResponding(missing ...string) string {
	if len(missing) > 1 {
		return nodeNames(missing...) + " are not responding"
	}
	return nodeNames(missing...) + " is not responding"
}

// nodeNames names missing nodes in a sentence, also for a tenant, who is not told their names.
func nodeNames(missing ...string) string {
	switch {
	case !slices.Contains(missing, fanout.HiddenName):
		return strings.Join(missing, " and ")
	case len(missing) == 1:
		return "a node"
	default:
		return fmt.Sprintf("%d nodes", len(missing))
	}
}

func (s *selection) print(cmd *cobra.Command, all []json.RawMessage, total int) error {
	rows, away := make([]api.Client, len(all)), false
	for i, text := range all {
		if err := json.Unmarshal(text, &rows[i]); err != nil {
			return err
		}
		away = away || rows[i].State != connected
	}
	shown := withOrder(s.columns, strings.TrimPrefix(s.sort, "-"))
	shown = slices.DeleteFunc(slices.Clone(shown), func(c column) bool {
		if c.name == issuerName || c.name == expiryName {
			return !slices.ContainsFunc(rows, hasCertificate)
		}
		return c.name == whyItLeft && !away || c.name == machineName && !hasMachine(rows)
	})
	tab := tableOf(shown, rows)
	err := tab.print(cmd)
	if err == nil && total > len(rows) {
		_, err = fmt.Fprintf(cmd.OutOrStdout(),
			"\n%d of %d. --limit N shows more, and -q TEXT searches.\n", len(rows), total)
	}
	if err == nil && slices.ContainsFunc(rows, hasOfflineQueue) {
		_, err = fmt.Fprintln(cmd.OutOrStdout(), "\nDROPPED counts since the broker started. "+
			"'unio clients ID' also shows earlier drops.")
	}
	return err
}

// hasOfflineQueue reports whether a client is offline and has queued messages. Its queue may have
// overflowed before the broker's last start.
func hasOfflineQueue(c api.Client) bool { return c.State != connected && c.Queued > 0 }
