package operator

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio/internal/admin/client"
	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/observe/logs"
)

// logPoll is how often --follow asks for new lines.
const logPoll = 500 * time.Millisecond

// logReader is one call of "unio logs".
type logReader struct {
	t      *target
	lines  int
	follow bool
	node   string
}

// logs returns the command "unio logs".
func (t *target) logs() *cobra.Command {
	r := &logReader{t: t}
	cmd := &cobra.Command{
		Use:   "logs [-n N] [-f] [--node NODE]",
		Short: "Print the last lines of a running broker's log",
		Long: `Logs prints the last lines of the log, wherever log_dest sends it. The broker keeps
up to 1,000 lines in memory, so older lines and those from before its start are only at log_dest.
The option log_type decides what is logged.`,
		Example: `  unio logs -n 20
  unio logs --follow  # until Ctrl-C`,
		Args: exit.NoArguments,
		PreRunE: func(*cobra.Command, []string) error {
			if r.lines < 0 || r.lines > logs.MaxRecent {
				return exit.Usage(exit.Invalid, fmt.Errorf("expected --lines to be 0 to %d, "+
					"because the broker keeps no more", logs.MaxRecent))
			}
			return nil
		},
		RunE: t.asks(r.run),
	}
	fs := cmd.Flags()
	fs.SortFlags = false
	fs.IntVarP(&r.lines, "lines", "n", 100, "print the last `N` lines")
	fs.BoolVarP(&r.follow, "follow", "f", false, "then print new lines, until Ctrl-C")
	fs.StringVar(&r.node, "node", "", "print the log of this cluster `NODE`")
	return cmd
}

func (r *logReader) run(cmd *cobra.Command, c *client.Client, _ []string) error {
	ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	// With -n 0, the newest line still tells --follow where to begin.
	lines, err := r.ask(ctx, c, 0, max(r.lines, 1))
	if err != nil {
		return err
	}
	err = r.print(cmd, lines[max(len(lines)-r.lines, 0):])
	if err != nil || !r.follow {
		return err
	}
	var position logPosition
	position.advance(lines)
	for clock.Sleep(ctx, logPoll) {
		err := r.printNews(ctx, cmd, c, &position)
		if err != nil && ctx.Err() == nil {
			return err
		}
	}
	return nil
}

// printNews prints the lines that follow a position, and advances it.
func (r *logReader) printNews(
	ctx context.Context, cmd *cobra.Command, c *client.Client, position *logPosition,
) error {
	lines, err := r.ask(ctx, c, position.after(), logs.MaxRecent)
	if err != nil {
		return err
	}
	if position.isOfEarlierRun(lines) {
		warn(cmd, "the broker has restarted, and its log begins anew.")
		*position = logPosition{}
		return nil
	}
	news, missed := position.advance(lines)
	if missed > 0 {
		warn(cmd, fmt.Sprintf("%d lines are missing, because the broker logs faster than this "+
			"command reads. They are only at log_dest.", missed))
	}
	return r.print(cmd, news)
}

// ask returns the newest lines whose numbers are above after, oldest first.
func (r *logReader) ask(
	ctx context.Context, c *client.Client, after uint64, limit int,
) ([]logs.Line, error) {
	query := url.Values{"after": {strconv.FormatUint(after, 10)}, "limit": {strconv.Itoa(limit)}}
	if r.node != "" {
		query.Set("node", r.node)
	}
	var page struct {
		Items   []logs.Line
		Missing []string
	}
	if err := c.Do(ctx, http.MethodGet, "/logs", query, nil, &page); err != nil {
		return nil, err
	}
	if len(page.Missing) > 0 {
		return nil, errors.New(notResponding(page.Missing...))
	}
	return page.Items, nil
}

func (r *logReader) print(cmd *cobra.Command, lines []logs.Line) error {
	if r.t.asJSON {
		return writeJSON(cmd.OutOrStdout(), lines...)
	}
	for _, line := range lines {
		if _, err := fmt.Fprintln(cmd.OutOrStdout(), readableLine(line)); err != nil {
			return err
		}
	}
	return nil
}

// readableLine returns the text of a line, with the local time in place of a Unix time.
func readableLine(line logs.Line) string {
	const unixDigits = 10
	stamp, rest, _ := strings.Cut(line.Text, ": ")
	seconds, err := strconv.ParseInt(stamp, 10, 64)
	// Another log_timestamp_format may have ten digits, too.
	if err != nil || len(stamp) != unixDigits ||
		line.Time.Sub(time.Unix(seconds, 0)).Abs() > time.Hour {
		return printable(line.Text)
	}
	return time.Unix(seconds, 0).Format(time.DateTime) + ": " + printable(rest)
}

// logPosition is the last line that was read from a log. The zero value is before the first line.
type logPosition struct{ last logs.Line }

// after returns the parameter of the next request. The answer then begins with the last line again,
// which shows that the broker is still the same process.
func (p *logPosition) after() uint64 { return max(p.last.Seq, 1) - 1 }

// isOfEarlierRun reports whether an answer shows that the broker has begun to count its lines anew.
func (p *logPosition) isOfEarlierRun(answer []logs.Line) bool {
	if len(answer) == 0 {
		return p.last.Seq > 0
	}
	return answer[0].Seq == p.last.Seq && !answer[0].Time.Equal(p.last.Time)
}

// advance returns the lines of an answer that are new, and how many the broker no longer had.
func (p *logPosition) advance(answer []logs.Line) (news []logs.Line, missed uint64) {
	for _, line := range answer {
		if line.Seq > p.last.Seq {
			missed += line.Seq - p.last.Seq - 1
			news = append(news, line)
			p.last = line
		}
	}
	return news, missed
}
