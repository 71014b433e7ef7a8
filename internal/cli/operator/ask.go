package operator

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/admin/client"
	"github.com/uniomq/unio/internal/admin/direct"
	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/lib/terminal"
)

// askCommand returns the command "unio ask".
func askCommand(t *target) *cobra.Command {
	var m api.DirectMessage
	var mountPoint string
	timeout := direct.DefaultTimeout
	cmd := &cobra.Command{
		Use:   "ask ID TOPIC [PAYLOAD]",
		Short: "Send a message to one client, and wait for it",
		Long: `Ask sends a message to one connected client, which need not have subscribed. It waits for
the acknowledgement, or with --answer for the client's next message to that topic, whose payload it
prints. A client of MQTT 5.0 gets that topic as the Response Topic.

The exit status is 1 if the client is not connected, may not receive the topic, or has not
acknowledged or answered in time.

For a device that sleeps, use "unio rr -q 1". Its request waits in the device's stored session.`,
		Example: `  unio ask lamp-3 lamps/3/set on
  unio ask lamp-3 lamps/3/get --answer lamps/3/state`,
		Args: cobra.RangeArgs(2, 3),
		RunE: t.asks(func(cmd *cobra.Command, c *client.Client, args []string) error {
			if timeout <= 0 || timeout > direct.MaxTimeout {
				return exit.Usage(exit.Invalid,
					fmt.Errorf("--timeout: expected more than 0, and at most %v", direct.MaxTimeout))
			}
			if cmd.Flags().Changed("answer") && m.AnswerTopic == "" {
				return exit.Usage(exit.Invalid, errors.New("--answer: expected a topic"))
			}
			m.Topic, m.Timeout = args[1], timeout.Seconds()
			if len(args) > 2 {
				m.Payload = []byte(args[2])
			}
			var result api.DirectResult
			to := which(args[0], mountPoint)
			err := c.Do(cmd.Context(), http.MethodPost, "/client/message", to, m, &result)
			if errors.Is(err, io.EOF) {
				return fmt.Errorf("%w; the client may have got the message", err)
			}
			if err != nil {
				return err
			}
			if result.Result == direct.NotConnected {
				result.Reason += tenantHint(args[0])
			}
			return printDirectResult(cmd.OutOrStdout(), &result, t.asJSON)
		}),
		ValidArgsFunction: t.completeClients,
	}
	fs := cmd.Flags()
	fs.SortFlags = false
	fs.StringVar(&m.AnswerTopic, "answer", "", "wait for the client's next message to this `TOPIC`")
	fs.Uint8Var(&m.QoS, "qos", 1, "the `QOS`; at 0 there is no acknowledgement")
	fs.DurationVar(&timeout, "timeout", timeout, "how long to wait, at most 15s")
	fs.StringVar(&mountPoint, "mount-point", "",
		"the `PREFIX` of the client, if its listener has a mount_point")
	return cmd
}

// printDirectResult prints the answer, or else a result that is a success. It returns an error for
// any other.
func printDirectResult(w io.Writer, r *api.DirectResult, asJSON bool) error {
	var failure, err error
	if r.Reason != "" {
		failure = fmt.Errorf("%s: %s", strings.ReplaceAll(string(r.Result), "_", " "), r.Reason)
	}
	switch {
	case asJSON:
		err = writeJSON(w, r)
	case r.Answer != nil:
		_, err = fmt.Fprintf(terminal.Escaping(w), "%s\n", r.Answer.Payload)
	case failure == nil:
		_, err = fmt.Fprintln(w, r.Result)
	}
	if err != nil {
		return err
	}
	return failure
}
