package operator

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio/internal/admin/client"
	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/stream/replay"
)

// replayPoll is how often the command asks whether its replay has ended.
const replayPoll = 250 * time.Millisecond

func (t *streamTarget) replay() *cobra.Command {
	var request replay.NewReplay
	var detach bool
	cmd := &cobra.Command{
		Use:   "replay NAME --prefix PREFIX [OPTION...]",
		Short: "Publish the messages of a stream again, below a prefix",
		Long: `Replay has the broker publish the messages again, and waits until it has finished. The
broker goes on if the command is interrupted: 'unio stream cancel ID' ends the replay.`,
		Example: "  unio stream replay plant --prefix test/ --from -1h --speed 10",
		Args:    exit.Arguments("NAME"),
		PreRunE: func(*cobra.Command, []string) error {
			if request.Prefix == "" {
				return exit.Usage(exit.Invalid, errors.New("expected --prefix, such as replay/"))
			}
			return nil
		},
		RunE: t.asks(func(cmd *cobra.Command, c *client.Client, args []string) error {
			request.From = withZone(request.From, time.Local)
			request.To = withZone(request.To, time.Local)
			var r replay.Replay
			path := "/streams/" + url.PathEscape(args[0]) + "/replay"
			err := c.Do(cmd.Context(), http.MethodPost, path, t.query(), &request, &r)
			if !r.CutBefore.IsZero() {
				warnOfCut(cmd, r.CutBefore.Format(time.RFC3339Nano), r.CutQoS)
			}
			if err == nil && !detach {
				fmt.Fprintf(cmd.ErrOrStderr(), "The replay %s has begun.\n", r.ID)
				r, err = t.awaitReplay(cmd, c, r)
			}
			if err != nil {
				return err
			}
			return t.reportReplay(cmd, &r)
		}),
	}
	fs := cmd.Flags()
	fs.SortFlags = false
	fs.StringVar(&request.Prefix, "prefix", "", "put `PREFIX` in front of each topic")
	fs.StringVar(&request.Filter, "filter", "", "only topics that match this `FILTER`")
	fs.StringVar(&request.From, "from", "", "begin at this `TIME`")
	fs.StringVar(&request.To, "to", "", "end at this `TIME`")
	fs.Float64Var(&request.Speed, "speed", 0,
		"keep this `FACTOR` of the original pace; as fast as the subscribers can by default")
	fs.BoolVar(&detach, "detach", false, "do not wait for the end")
	return cmd
}

// awaitReplay returns the status of a replay when it has ended.
func (t *streamTarget) awaitReplay(
	cmd *cobra.Command, c *client.Client, r replay.Replay,
) (replay.Replay, error) {
	for r.State == replay.Running && clock.Sleep(cmd.Context(), replayPoll) {
		var list struct{ Items []replay.Replay }
		err := c.Do(cmd.Context(), http.MethodGet, "/replays", t.query(), nil, &list)
		if err != nil {
			return r, err
		}
		i := slices.IndexFunc(list.Items,
			func(other replay.Replay) bool { return other.ID == r.ID })
		if i < 0 {
			return r, fmt.Errorf("the replay is no longer listed, after at least %s: its node may "+
				"have stopped", messages(r.Published))
		}
		r = list.Items[i]
	}
	return r, nil
}

// reportReplay prints a replay. It returns an error if that has left out messages.
func (t *streamTarget) reportReplay(cmd *cobra.Command, r *replay.Replay) (err error) {
	out := cmd.OutOrStdout()
	switch {
	case t.asJSON:
		err = writeJSON(out, r)
	case r.State == replay.Running:
		_, err = fmt.Fprintf(out, "The replay %s has begun.\n", r.ID)
	case r.Outcome() == replay.Incomplete:
		_, err = fmt.Fprintf(out, "Published %s. The replay is incomplete.\n",
			messages(r.Published))
	default:
		_, err = fmt.Fprintf(out, "Published %s.\n", messages(r.Published))
	}
	switch {
	case err != nil:
		return err
	case r.State == replay.Cancelled:
		return errors.New("the replay was cancelled")
	case r.State == replay.Failed:
		return fmt.Errorf("the replay has failed: %s", printable(r.Error))
	case r.Refused > 0:
		return fmt.Errorf("the broker has refused %s: %s", messages(r.Refused), printable(r.Error))
	case r.Missed > 0:
		return fmt.Errorf("the stream dropped %s before the replay reached them", messages(r.Missed))
	}
	return nil
}

func (t *streamTarget) listReplays() *cobra.Command {
	names := []string{"ID", "STREAM", "PREFIX", "STATE", "AGE", "PUBLISHED", "LEFT OUT", "ERROR"}
	row := func(r *replay.Replay) []cell {
		return []cell{
			text(r.ID), text(r.Stream), text(r.Prefix), text(r.Outcome()), age(r.Began),
			number(count(r.Published)), number(count(r.Refused + r.Missed)), text(r.Error),
		}
	}
	return &cobra.Command{
		Use: "replays", Short: "List the running and the recent replays", Args: exit.NoArguments,
		RunE: t.asks(func(cmd *cobra.Command, c *client.Client, _ []string) error {
			return listPages(t.target, cmd, c, "/replays", t.query(), names, row)
		}),
	}
}

func (t *streamTarget) cancelReplays() *cobra.Command {
	return &cobra.Command{
		Use: "cancel ID...", Short: "Cancel replays", Args: exit.AtLeastOne("ID"),
		RunE: t.asks(func(cmd *cobra.Command, c *client.Client, args []string) error {
			return t.each(cmd, args, "ended", func(id string) error {
				path := "/replays/" + url.PathEscape(id)
				return c.Do(cmd.Context(), http.MethodDelete, path, t.query(), nil, nil)
			})
		}),
	}
}
