// Package advise is the command "unio advise". It plays the server for one device, and runs tests
// of AWS IoT Device Advisor against it. It needs no broker.
//
// The tests run one after another on the caller's goroutine, each on connections of its own. One
// more goroutine accepts. A test is a function of a trial, which answers the device as a broker
// does, with shadows and jobs, except for what the test withholds.
package advise

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/cli/jsonout"
	"github.com/uniomq/unio/internal/lib/lazyregexp"
	"github.com/uniomq/unio/topic"
)

// options are the flags of the command.
type options struct {
	listen, dir, junit   string
	names                []string
	timeout, hold        time.Duration
	topic, thing, shadow string
	desired, jobDocument string // JSON objects
	list, asJSON         bool
}

// Command returns the command "unio advise".
func Command() *cobra.Command {
	var o options
	cmd := &cobra.Command{
		Use:   "advise [TEST...]",
		Short: "Test a device, as AWS IoT Device Advisor does",
		Long: `Advise listens for one device, and tests how it uses TLS, MQTT, shadows and jobs. It
needs no broker. Without arguments all tests run. Each test ends its connection, so the
device must connect again for the next one.

The device must trust ca.crt in the directory --dir. If there is no CA, one is created.

The exit status is 0 if no test has failed, 1 if one has, and 3 for a wrong argument.`,
		Example: `  unio advise --list
  unio advise TLS_Connect TLS_Expired_Server_Cert
  unio advise --listen 192.168.1.10:8883 --junit report.xml`,
		ValidArgs: ids(),
		Args:      cobra.ArbitraryArgs,
		RunE: func(cmd *cobra.Command, args []string) error {
			chosen, err := choose(args)
			if err = cmp.Or(err, o.check()); err != nil {
				return exit.Usage(exit.Invalid, err)
			}
			if o.list {
				return exit.Failed(list(cmd.OutOrStdout(), chosen, o.asJSON))
			}
			ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGTERM)
			defer stop()
			return exit.Failed(o.run(ctx, chosen, cmd.OutOrStdout(), cmd.ErrOrStderr()))
		},
	}
	f := cmd.Flags()
	f.BoolVar(&o.list, "list", false, "list the tests")
	f.StringVar(&o.listen, "listen", "127.0.0.1:8883", "listen on `HOST:PORT`")
	f.StringArrayVar(&o.names, "name", nil,
		"a host `NAME` or IP address that the device connects to; repeatable")
	f.StringVarP(&o.dir, "dir", "d", "certs", "the `FOLDER` with ca.crt and ca.key")
	f.StringVar(&o.junit, "junit", "", "also write a JUnit report to `FILE`")
	f.DurationVar(&o.timeout, "timeout", 5*time.Minute, "fail a test after this `TIME`")
	f.DurationVar(&o.hold, "hold", 35*time.Second,
		"the `TIME` that the device gets to repeat a packet, or to reset its backoff")
	f.StringVar(&o.topic, "topic", "",
		"publish to `TOPIC` (default: the device's first subscription with QoS 1)")
	f.StringVar(&o.thing, "thing", "", "the thing's `NAME` (default: the client id)")
	f.StringVar(&o.shadow, "shadow", "", "the shadow's `NAME` (default: the classic shadow)")
	f.StringVar(&o.desired, "desired", `{"power":"on"}`, "the desired state, as `JSON`")
	f.StringVar(&o.jobDocument, "job-document", `{"operation":"test"}`, "the job's document, as `JSON`")
	jsonout.AddFlag(cmd, &o.asJSON)
	return cmd
}

var (
	thingName = lazyregexp.New(`^[a-zA-Z0-9:_-]*$`)
	hostName  = lazyregexp.New(`^[a-zA-Z0-9._-]+$`)
)

// check returns the first mistake in the flags.
func (o *options) check() error {
	host, _, err := net.SplitHostPort(o.listen)
	switch {
	case err != nil:
		return fmt.Errorf("--listen: expected HOST:PORT, not %q", o.listen)
	case everywhere(host) && len(o.names) == 0:
		return errors.New("--listen names no host for the certificate: add --name with the " +
			"name or address that the device connects to")
	case o.hold <= 0 || o.timeout <= o.hold:
		return fmt.Errorf("expected --hold (%v) above 0, and --timeout (%v) above --hold",
			o.hold, o.timeout)
	case o.topic != "" && topic.ValidName(o.topic) != nil:
		return fmt.Errorf("--topic: expected a topic name without wildcards, not %q", o.topic)
	case !thingName.MatchString(o.thing + o.shadow):
		return errors.New("--thing and --shadow: expected letters, digits and the characters : _ -")
	case len(object(o.desired)) == 0 || len(o.desired) > maxState/2:
		return fmt.Errorf(`--desired: expected a JSON object such as {"power":"on"}, of at most `+
			"%d bytes, not %.80q", maxState/2, o.desired)
	case len(merge(nil, object(o.desired))) == 0:
		return errors.New("--desired: expected a value other than null, which removes a key")
	case object(o.jobDocument) == nil:
		return fmt.Errorf("--job-document: expected a JSON object, not %.80q", o.jobDocument)
	}
	for _, name := range o.names {
		if net.ParseIP(name) == nil && !hostName.MatchString(name) {
			return fmt.Errorf("--name: expected a host name or an IP address, not %q", name)
		}
	}
	return nil
}

// everywhere reports whether the host of an address stands for all interfaces.
func everywhere(host string) bool { return host == "" || net.ParseIP(host).IsUnspecified() }

// object returns the JSON object in text, or nil if there is none.
func object(text string) map[string]any {
	var o map[string]any
	if json.Unmarshal([]byte(text), &o) != nil {
		return nil
	}
	return o
}

// run runs the tests. The report goes to out, and the progress to errOut.
func (o *options) run(ctx context.Context, chosen []test, out, errOut io.Writer) error {
	ca, err := authority(o.dir, errOut)
	if err != nil {
		return exit.With(exit.Invalid, err)
	}
	names := slices.Concat(o.names, []string{"localhost", "127.0.0.1", "::1"})
	if host, _, _ := net.SplitHostPort(o.listen); !everywhere(host) &&
		!slices.Contains(names, host) {
		names = slices.Insert(names, 0, host)
	}
	certs, err := issue(ca, names)
	if err != nil {
		return err
	}
	l, err := net.Listen("tcp", o.listen)
	if err != nil {
		return fmt.Errorf("%w: choose another address with --listen", err)
	}
	defer l.Close()
	if o.junit != "" { // no old report stays, and a wrong path is found before the tests
		if err := os.WriteFile(o.junit, nil, 0o666); err != nil {
			return exit.With(exit.Invalid, fmt.Errorf("--junit: %w", err))
		}
	}
	fmt.Fprintf(errOut, "Listening on %s as %s. The device must trust %s.\n",
		l.Addr(), strings.Join(names, ", "), caFile(o.dir, "crt"))
	a := advisor{options: o, certs: certs}
	results := a.run(ctx, l, chosen, out, errOut)
	if !o.asJSON {
		fmt.Fprintln(out, summary(results))
	}
	if o.junit != "" {
		if err := writeJUnit(o.junit, results); err != nil {
			return fmt.Errorf("--junit: %w", err)
		}
	}
	if count(results, failed) > 0 {
		return exit.Reported(exit.Failure)
	}
	return nil
}
