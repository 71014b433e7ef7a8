package operator

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio/internal/admin/client"
	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/lib/terminal"
	streams "github.com/uniomq/unio/internal/stream/api"
)

// streamTarget is a broker, and the tenant whose streams, queues or delayed messages a command is
// about.
type streamTarget struct {
	*target
	of string
}

// forTenant returns a command with subcommands and the flag --tenant.
func (t *streamTarget) forTenant(name, short, long string, subs ...*cobra.Command) *cobra.Command {
	cmd := group(name, short, long, subs...)
	cmd.PersistentFlags().StringVar(&t.of, "tenant", "",
		"only those of the tenant with this `NAME`")
	return cmd
}

// query returns the tenant and some pairs of a name and a value, without the empty values.
func (t *streamTarget) query(pairs ...string) url.Values {
	query := make(url.Values)
	pairs = append(pairs, "tenant", t.of)
	for i := 0; i < len(pairs); i += 2 {
		if pairs[i+1] != "" {
			query.Set(pairs[i], pairs[i+1])
		}
	}
	return query
}

// streamCommand returns the command "unio stream".
func streamCommand(t *target) *cobra.Command {
	x := &streamTarget{target: t}
	return x.forTenant("stream", "List streams, and read, replay or erase their messages",
		`Stream works with the streams and histories that flow_file or the console defines. A TIME
is in RFC 3339, such as 2026-01-31T03:12:00Z, or before now, such as -15m or -7d. It can
also be a local date or time, such as 2026-01-31 or '2026-01-31 03:12'. A date is the
beginning of its day.`,
		x.listStreams(), x.read(), x.replay(), x.listReplays(), x.cancelReplays(), x.erase())
}

func (t *streamTarget) listStreams() *cobra.Command {
	names := []string{"NAME", "FILTERS", "KEEP", "MESSAGES", "SIZE", "OLDEST", "READERS", "PROBLEM"}
	row := func(s *streams.Stream) []cell {
		return []cell{
			text(s.Name), text(strings.Join(s.Definition.Filters, " ")),
			number(count(s.Definition.Keep)), number(count(s.Messages)), number(size(s.Bytes)),
			age(s.Oldest), number(count(s.AllReaders)), text(s.Problem),
		}
	}
	return &cobra.Command{
		Use: "list", Short: "List the streams with their sizes", Args: exit.NoArguments,
		RunE: t.asks(func(cmd *cobra.Command, c *client.Client, _ []string) error {
			return listPages(t.target, cmd, c, "/streams", t.query(), names, row)
		}),
	}
}

// readFlags are those of "unio stream read".
type readFlags struct {
	filter, client, from, to, sql string
	last, perTopic                uint
	csv                           bool
}

func (t *streamTarget) read() *cobra.Command {
	var f readFlags
	cmd := &cobra.Command{
		Use:   "read NAME [OPTION...]",
		Short: "Print the messages of a stream, oldest first, as JSON lines or CSV",
		Example: `  unio stream read plant --filter 'plant/+/temp' --from -8h --csv
  unio stream read plant --sql "SELECT topic FROM 'plant/#' WHERE payload.temp > 30"
  unio stream read plant --from -7d --csv --sql \
    "SELECT avg(payload.temp) FROM 'plant/#' GROUP BY topic, time_bucket('1d')"`,
		Args: exit.Arguments("NAME"),
		PreRunE: func(*cobra.Command, []string) error {
			if f.csv && t.asJSON {
				return exit.Usage(exit.Invalid, errors.New("expected only one of --csv and --json"))
			}
			return nil
		},
		RunE: t.asks(func(cmd *cobra.Command, c *client.Client, args []string) error {
			query := t.query("filter", f.filter, "client", f.client,
				"from", withZone(f.from, time.Local), "to", withZone(f.to, time.Local),
				"sql", f.sql, "last", unlessZero("%d", int(f.last)),
				"per_topic", unlessZero("%d", int(f.perTopic)), "limit", "10000")
			if f.csv {
				query.Set("format", "csv")
			}
			return copyPages(cmd, c, "/streams/"+url.PathEscape(args[0])+"/messages", query)
		}),
	}
	fs := cmd.Flags()
	fs.SortFlags = false
	fs.StringVar(&f.filter, "filter", "", "only topics that match this `FILTER`")
	fs.StringVar(&f.client, "client", "", "only what the client with this `ID` has published")
	fs.StringVar(&f.from, "from", "", "begin at this `TIME`")
	fs.StringVar(&f.to, "to", "", "end at this `TIME`")
	fs.UintVar(&f.last, "last", 0, "only the newest `N` messages")
	fs.UintVar(&f.perTopic, "per-topic", 0, "only the last `N` messages of each topic of a history")
	fs.StringVar(&f.sql, "sql", "",
		"print the results of this `STATEMENT`, as in a flow, or its count, min, max, avg and sum")
	fs.BoolVar(&f.csv, "csv", false, "print CSV")
	return cmd
}

// withZone returns a date, or a time without a zone, in RFC 3339, because the broker does not know
// the zone of the command. It leaves any other text to the broker.
func withZone(text string, zone *time.Location) string {
	if at, ok := streams.ParseDate(text, zone); ok {
		return at.UTC().Format(time.RFC3339Nano)
	}
	return text
}

// warnOfCut says from which time on a stream is complete, unless that is "".
func warnOfCut(cmd *cobra.Command, at, qos string) {
	if at == "" {
		return
	}
	lacking := "messages"
	if qos == "0" {
		lacking = "messages at QoS 0"
	}
	fmt.Fprintf(cmd.ErrOrStderr(), "Warning: the stream may lack %s from before %s, "+
		"so the range is complete only from then on.\n", lacking, printable(at))
}

// warnOfOmissions says what the aggregates of a statement have left out.
func warnOfOmissions(cmd *cobra.Command, header http.Header) {
	if n, _ := strconv.Atoi(header.Get("Unio-Skipped")); n > 0 {
		fmt.Fprintf(cmd.ErrOrStderr(), "Warning: min, max, avg and sum have left out values that "+
			"are not numbers: %d.\n", n)
	}
	if n, _ := strconv.Atoi(header.Get("Unio-Failed")); n > 0 {
		first, _ := url.PathUnescape(header.Get("Unio-Failure")) // The broker has escaped it.
		fmt.Fprintf(cmd.ErrOrStderr(), "Warning: the aggregates leave out %s for which the "+
			"statement has failed, first on %s\n", messages(n), printable(first))
	}
}

// copyPages prints all pages of a stream's messages. It fails at the end if some were missed.
func copyPages(cmd *cobra.Command, c *client.Client, path string, query url.Values) error {
	missed := 0
	for {
		answer, err := c.Send(cmd.Context(), http.MethodGet, path, query, nil)
		if err != nil {
			return err
		}
		_, err = io.Copy(terminal.Escaping(cmd.OutOrStdout()), answer.Body)
		if err := errors.Join(err, answer.Body.Close()); err != nil {
			return err
		}
		n, _ := strconv.Atoi(answer.Header.Get("Unio-Missed")) // It may be absent.
		missed += n
		warnOfCut(cmd, answer.Header.Get("Unio-Cut-Before"), answer.Header.Get("Unio-Cut-Qos"))
		warnOfOmissions(cmd, answer.Header)
		cursor := answer.Header.Get("Unio-Cursor")
		if cursor == "" {
			break
		}
		query.Set("cursor", cursor)
	}
	if missed > 0 {
		return fmt.Errorf("the output has gaps: the stream dropped %s before they were read",
			messages(missed))
	}
	return nil
}
