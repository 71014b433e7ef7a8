package operator

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/signal"
	"strconv"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio/internal/admin/client"
	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/cli/jsonout"
	"github.com/uniomq/unio/internal/lib/errno"
	"github.com/uniomq/unio/internal/lib/terminal"
	"github.com/uniomq/unio/internal/observe/trace"
)

// tracing is one call of "unio trace".
type tracing struct {
	t       *target
	request trace.Request
	length  time.Duration
	format  string
	file    string
	list    bool
	id      int // of a trace that exists; 0: begin one
}

// trace returns the command "unio trace".
func (t *target) trace() *cobra.Command {
	r := &tracing{t: t}
	cmd := &cobra.Command{
		Use: "trace [CLIENT] [--topic FILTER] [--payload BYTES] [--format FORMAT] [-o FILE]\n" +
			"  unio trace {--list | --read TRACE} [--format FORMAT] [-o FILE]",
		Short: "Follow what clients send and receive, packet by packet",
		Long: `Trace shows each packet of a client, what the rules deny, what is dropped, and why
connections end. Without CLIENT or options it traces all clients. It stops after 10 minutes,
or with Ctrl-C. Passwords are never shown, and payloads only with --payload.

With --topic it also says for each message who got it, or that nobody has subscribed. It then names
the nearest filters.`,
		Example: `  unio trace sensor-7 --payload 100
  unio trace --address 10.1.0.0/16 --format pcapng -o trace.pcapng
  unio trace sensor-7 --format pcapng | wireshark -k -i -`,
		Args: exit.AtMost(1),
		RunE: t.asks(func(cmd *cobra.Command, c *client.Client, args []string) error {
			warnOfListAsName(cmd, args, "client id", "unio trace --list")
			if len(args) > 0 {
				r.request.Client = args[0]
			}
			return r.run(cmd, c)
		}),
		ValidArgsFunction: t.completeClient,
	}
	fs, q := cmd.Flags(), &r.request
	fs.SortFlags = false
	fs.StringVar(&q.User, "user", "", "only clients with this user `NAME`")
	fs.StringVar(&q.Address, "address", "", "only clients from this `IP` address or network")
	fs.StringVar(&q.Topic, "topic", "",
		"only messages whose topics match this `FILTER`, and no other packets")
	fs.IntVar(&q.Payload, "payload", 0, "show the first `BYTES` of payloads; -1: all")
	fs.DurationVar(&r.length, "for", trace.DefaultSeconds*time.Second, "stop after this `TIME`")
	fs.IntVarP(&q.MaxPackets, "packets", "n", 0, "stop after `N` packets")
	fs.StringVar(&r.format, "format", string(trace.Text),
		"the `FORMAT`: text, json, or pcapng for Wireshark")
	fs.StringVarP(&r.file, "output", "o", "", "write to this `FILE` instead of standard output")
	fs.BoolVar(&r.list, "list", false, "list the broker's traces, including those of other "+
		"operators")
	fs.IntVar(&r.id, "read", 0, "show the `TRACE` with this number in the list")
	complete(cmd, "format", string(trace.Text), string(trace.JSON), string(trace.PcapNG))
	return cmd
}

func (r *tracing) run(cmd *cobra.Command, c *client.Client) error {
	if r.list {
		return r.printList(cmd, c)
	}
	if r.t.asJSON {
		r.format = string(trace.JSON)
	}
	if r.file == "" && r.format == string(trace.PcapNG) && terminal.Is(cmd.OutOrStdout()) {
		return exit.Usage(exit.Invalid, errors.New("a terminal cannot show pcapng: use -o FILE"))
	}
	// A closed pipe, as of 'unio trace | head', must not end the process before the trace.
	ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP,
		syscall.SIGPIPE)
	defer stop()
	if r.id != 0 {
		return r.write(ctx, cmd, c)
	}
	r.request.MaxSeconds = int(max(r.length, time.Second) / time.Second)
	var info trace.Info
	if err := c.Do(ctx, http.MethodPost, "/traces", nil, &r.request, &info); err != nil {
		return err
	}
	r.id = info.ID
	return errors.Join(r.write(ctx, cmd, c),
		c.Do(cmd.Context(), http.MethodDelete, "/traces/"+strconv.Itoa(r.id), nil, nil, nil))
}

// write writes the records of the trace until it or ctx ends.
func (r *tracing) write(ctx context.Context, cmd *cobra.Command, c *client.Client) error {
	err := r.copy(ctx, cmd, c)
	if ctx.Err() != nil || errno.Is(err, syscall.EPIPE) {
		return nil // the user has seen enough
	}
	return err
}

func (r *tracing) copy(ctx context.Context, cmd *cobra.Command, c *client.Client) error {
	q := url.Values{"format": {r.format}, "follow": {"true"}}
	records, err := c.Open(ctx, http.MethodGet, "/traces/"+strconv.Itoa(r.id)+"/records", q, nil)
	if err != nil {
		return err
	}
	defer records.Close()
	if r.file == "" {
		_, err = io.Copy(terminal.Escaping(cmd.OutOrStdout()), records)
		return err
	}
	f, err := os.OpenFile(r.file, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600) // others' data
	if err != nil {
		return err
	}
	err = jsonout.CopyToFile(cmd, f, records)
	return errors.Join(err, f.Close())
}

func (r *tracing) printList(cmd *cobra.Command, c *client.Client) error {
	return r.t.listAll(cmd, c, "/traces",
		[]string{"TRACE", "BEGAN", "STATE", "PACKETS", "SIZE", "OF"},
		func(item json.RawMessage) ([]cell, error) {
			var i trace.Info
			err := json.Unmarshal(item, &i)
			state := "goes on"
			if !i.Ended.IsZero() {
				state = "ended by " + string(i.End)
			}
			return []cell{
				{text: strconv.Itoa(i.ID), right: true},
				{text: i.Began.Local().Format(time.DateTime)},
				{text: state},
				number(count(i.Packets)), number(size(i.Bytes)), selected(&i.Request),
			}, err
		})
}

// selected says what a trace is about.
func selected(q *trace.Request) cell {
	what := named("client", q.Client, "user", q.User, "address", q.Address, "topic", q.Topic)
	return cell{text: cmp.Or(what, "all clients")}
}
