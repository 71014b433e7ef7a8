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
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/admin/client"
	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/cli/jsonout"
	"github.com/uniomq/unio/internal/lib/terminal"
)

// firstWait is the time between the first two readings. Only then there are rates.
const firstWait = time.Second

// top returns the command "unio top".
func (t *target) top() *cobra.Command {
	s := &selection{state: "connected", sort: "-rate_in", limit: 20}
	v, delay := &view{}, 0.0
	cmd := &cobra.Command{
		Use:   "top [--sort ORDER] [-q TEXT] [-d SECONDS] [OPTION...]",
		Short: "Show live metrics and the busiest clients of a running broker",
		Long: `Top shows the messages, connections, queues and drops of a running broker, and below
them its clients. Keys:

  q          quit
  < and >    sort by the column to the left or to the right; the arrow keys do the same
  r          reverse the order
  up, down   scroll; so do page up and page down
  space      refresh now

Memory is the resident memory of the process, as in the console. The heap is the part of it that
memory_limit limits. If standard output is not a terminal, top prints this once.`,
		Example: "  unio top --sort -queued  # the longest queues first",
		Args:    exit.NoArguments,
		PreRunE: func(*cobra.Command, []string) error {
			if delay < 0.1 || delay > 3600 {
				return exit.Usage(exit.Invalid, errors.New("expected --delay to be 0.1 to 3600"))
			}
			if v.delay = time.Duration(delay * float64(time.Second)); !v.sortBy(s.sort) {
				return exit.Usage(exit.Invalid, fmt.Errorf("cannot sort by %q", s.sort))
			}
			return checkLimit(s.limit)
		},
		RunE: t.asks(func(cmd *cobra.Command, c *client.Client, _ []string) error {
			warnOfUnknownCause(cmd)
			w := &watch{c: c, query: s.query(cmd), view: v}
			out, ok := cmd.OutOrStdout().(*os.File)
			if !ok || t.asJSON || !terminal.Obeys(out) || !terminal.Is(os.Stdin) {
				return w.once(cmd, s.limit, t.asJSON)
			}
			return w.live(out)
		}),
	}
	cmd.Flags().SortFlags = false
	cmd.Flags().Float64VarP(&delay, "delay", "d", 2, "the refresh interval in `SECONDS`")
	s.addFlags(cmd)
	return cmd
}

// watch asks the broker again and again.
type watch struct {
	c     *client.Client
	query url.Values // which clients
	view  *view
	due   time.Time // when the broker wants to be asked for the clients again
}

// an answer has what the broker has said at one moment.
type answer struct {
	reading *reading
	clients *page // nil: as before
	err     error
}

// page is a page of clients.
type page struct {
	Items   []api.Client
	Total   int
	Refresh int `json:"refresh_after_ms"`
	Missing []string
}

// ask asks for the numbers, and for the clients if there is a query.
func (w *watch) ask(ctx context.Context, query url.Values) (a answer) {
	if a.reading, a.err = read(ctx, w.c); a.err != nil || query == nil {
		return a
	}
	a.clients = &page{}
	a.err = w.c.Do(ctx, http.MethodGet, "/clients", query, nil, a.clients)
	return a
}

// next returns the query for the clients that the screen shows.
func (w *watch) next(rows int) url.Values {
	w.query.Set("sort", w.view.order())
	w.query.Set("offset", strconv.Itoa(w.view.offset))
	w.query.Set("limit", strconv.Itoa(min(rows, maxPage)))
	return w.query
}

// once prints one view.
func (w *watch) once(cmd *cobra.Command, rows int, asJSON bool) error {
	first := w.ask(cmd.Context(), nil)
	if first.err != nil {
		return first.err
	}
	time.Sleep(firstWait)
	second := w.ask(cmd.Context(), w.next(rows))
	if second.err != nil {
		return second.err
	}
	w.view.take(first)
	w.view.take(second)
	if asJSON {
		if listed, total := len(second.clients.Items), second.clients.Total; listed < maxPage {
			warnOfLimit(cmd, listed, total)
		} else if listed < total {
			warn(cmd, fmt.Sprintf("top lists at most %d clients. 'unio clients --limit %d' lists "+
				"all.", maxPage, total))
		}
		if !jsonout.Reshaped(cmd) {
			// The object of --json keeps the fields that it has had.
			w.view.figures.Resident, w.view.figures.Gone = 0, api.GoneClients{}
		}
		return writeJSON(cmd.OutOrStdout(), struct {
			Broker  *figures     `json:"broker"`
			Clients []api.Client `json:"clients"`
		}{w.view.figures, second.clients.Items})
	}
	out := on(cmd.OutOrStdout())
	w.view.write(out)
	_, err := out.WriteTo(cmd.OutOrStdout())
	return err
}

// live shows the view on a terminal until the user quits.
func (w *watch) live(out *os.File) (err error) {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM,
		syscall.SIGHUP)
	defer stop()
	context.AfterFunc(ctx, stop) // a second signal ends the process, also if the terminal hangs
	s, err := terminal.Open(os.Stdin, out)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	resized := make(chan os.Signal, 1)
	terminal.Resized(resized)
	defer signal.Stop(resized)
	w.view.hint = keys
	return w.loop(ctx, s, out, resized)
}

func (w *watch) loop(
	ctx context.Context, s *terminal.Screen, out *os.File, resized <-chan os.Signal,
) error {
	answers, asking, due := make(chan answer, 1), false, true
	again := time.NewTimer(time.Hour)
	for {
		if due && !asking {
			var query url.Values
			if time.Now().After(w.due) {
				query = w.next(room(out))
			}
			asking, due = true, false
			go func() { answers <- w.ask(ctx, query) }()
		}
		sheet := on(out)
		w.view.write(sheet)
		if err := s.Draw(sheet.Bytes()); err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return nil
		case key, ok := <-s.Keys():
			if !ok || !w.view.press(key, room(out)) {
				return nil
			}
			w.due, due = time.Time{}, true
		case <-resized:
			w.due, due = time.Time{}, true
		case <-again.C:
			due = true
		case a := <-answers:
			if ctx.Err() != nil { // A signal has ended the request.
				return nil
			}
			if a.err != nil && w.view.last == nil {
				return a.err // it has never worked
			}
			asking = false
			again.Reset(w.take(a))
		}
	}
}

// room returns how many clients fit on a terminal.
func room(out *os.File) int {
	const usual = 24 // lines, if the terminal does not say it
	_, height := terminal.Size(out)
	if height == 0 {
		height = usual
	}
	return max(height-headerLines, 1)
}

// take takes an answer, and returns when to ask again.
func (w *watch) take(a answer) time.Duration {
	if a.clients != nil && a.err == nil {
		w.due = time.Now().Add(time.Duration(a.clients.Refresh) * time.Millisecond)
	}
	w.view.take(a)
	if w.view.figures == nil {
		return min(firstWait, w.view.delay)
	}
	return w.view.delay
}
