package operator

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/admin/client"
	"github.com/uniomq/unio/internal/cli/ask"
	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/lib/terminal"
	"github.com/uniomq/unio/internal/stream"
	streams "github.com/uniomq/unio/internal/stream/api"
)

const erasePath, previewErasurePath = "/erasures", "/erasures/preview"

// erase returns the command "unio stream erase".
func (t *streamTarget) erase() *cobra.Command {
	var yes, dryRun bool
	cmd := &cobra.Command{
		Use:   "erase FILTER [--yes | --dry-run]",
		Short: "Erase the messages of a topic filter from all streams and histories",
		Long: `Erase shows which streams and histories have messages of a topic filter, and erases them
after confirmation. It also erases the copies with which 'unio retained --undo' would restore
them. That cannot be undone. Retained messages and queued messages stay.`,
		Example: `  unio stream erase 'home/door/code'
  unio stream erase 'customers/4711/#' --yes`,
		Args: exit.Arguments("FILTER"),
		RunE: t.asks(func(cmd *cobra.Command, c *client.Client, args []string) error {
			if dryRun {
				return t.reportErasure(cmd, c, previewErasurePath, args[0])
			}
			if !yes {
				if ok, err := t.agreeToErasure(cmd, c, args[0]); !ok || err != nil {
					return err
				}
			}
			return t.reportErasure(cmd, c, erasePath, args[0])
		}),
	}
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, "do not ask for confirmation")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "only show what it would erase")
	return cmd
}

// erasureSum is the sum of the pages of an erasure or of its preview.
type erasureSum struct {
	Messages int64 `json:"messages"`
	streams.Erasure
}

func (sum *erasureSum) add(page *streams.Erasure) {
	for _, h := range page.Holders {
		sum.Messages += h.Messages
		i := slices.IndexFunc(sum.Holders, func(other streams.ErasureHolder) bool {
			return other.Kind == h.Kind && other.Name == h.Name
		})
		if i < 0 {
			sum.Holders = append(sum.Holders, h)
			continue
		}
		sum.Holders[i].Messages += h.Messages
		sum.Holders[i].Error = cmp.Or(h.Error, sum.Holders[i].Error)
	}
	for _, name := range page.Topics {
		if len(sum.Topics) < stream.MaxErasedTopics && !slices.Contains(sum.Topics, name) {
			sum.Topics = append(sum.Topics, name)
		}
	}
	sum.Retained, sum.Cursor = page.Retained, page.Cursor
}

func (sum *erasureSum) hasFailures() bool {
	hasFailed := func(h streams.ErasureHolder) bool { return h.Error != "" }
	return slices.ContainsFunc(sum.Holders, hasFailed)
}

// print lists the holders and some topics.
func (sum *erasureSum) print(w io.Writer) {
	for _, h := range sum.Holders {
		name := "stream " + printable(h.Name)
		if h.Kind == "undo" {
			name = "undo of the deletion " + printable(h.Name)
		}
		fmt.Fprintf(w, "%s: %s\n", name, messages(h.Messages))
		if h.Error != "" {
			fmt.Fprintf(w, "  It may have more: %s\n", printable(h.Error))
		}
	}
	if len(sum.Topics) == 0 {
		return
	}
	heading := "Topics:"
	if len(sum.Topics) == stream.MaxErasedTopics {
		heading = "The first topics:"
	}
	fmt.Fprintln(w, heading)
	for _, name := range sum.Topics {
		fmt.Fprintln(w, "  "+printable(name))
	}
}

// followErasure sends the requests for all pages, or until isEnough, which may be nil, is true.
func (t *streamTarget) followErasure(
	cmd *cobra.Command, c *client.Client, path, filter string, isEnough func(*erasureSum) bool,
) (*erasureSum, error) {
	sum := &erasureSum{
		Erasure: streams.Erasure{Holders: []streams.ErasureHolder{}, Topics: []string{}},
	}
	progress := terminal.NewProgress(cmd.ErrOrStderr())
	defer progress.Clear()
	for {
		var page streams.Erasure
		in := streams.ErasureRequest{Filter: filter, Cursor: sum.Cursor}
		if err := c.Do(cmd.Context(), http.MethodPost, path, t.query(), in, &page); err != nil {
			return sum, err
		}
		sum.add(&page)
		if sum.Cursor == "" || isEnough != nil && isEnough(sum) {
			return sum, nil
		}
		progress.Show(messages(sum.Messages) + " so far")
	}
}

// agreeToErasure shows the preview, and asks the user.
func (t *streamTarget) agreeToErasure(
	cmd *cobra.Command, c *client.Client, filter string,
) (bool, error) {
	sum, err := t.followErasure(cmd, c, previewErasurePath, filter, nil)
	if err != nil {
		return false, err
	}
	if sum.Messages == 0 {
		return false, t.printErasure(cmd, sum, "None.", filter)
	}
	sum.print(cmd.ErrOrStderr())
	ok, err := ask.Confirm(cmd.InOrStdin(), cmd.ErrOrStderr(),
		fmt.Sprintf("Erase %s? That cannot be undone.", messages(sum.Messages)))
	if err != nil {
		return false, fmt.Errorf("%w; --yes skips the confirmation", err)
	}
	return ok, nil
}

// reportErasure goes through an erasure or its preview, and prints the result.
func (t *streamTarget) reportErasure(
	cmd *cobra.Command, c *client.Client, path, filter string,
) error {
	sum, err := t.followErasure(cmd, c, path, filter, nil)
	switch {
	case err != nil && path == erasePath && sum.Cursor != "":
		return fmt.Errorf("the erasure has stopped after %s, so repeat the command: %w",
			messages(sum.Messages), err)
	case err != nil:
		return err
	case path == erasePath:
		sum.Topics = sum.Topics[:0]
		return t.printErasure(cmd, sum, "Erased "+messages(sum.Messages)+".", filter)
	}
	return t.printErasure(cmd, sum, "It would erase "+messages(sum.Messages)+".", filter)
}

// printErasure prints a result, and fails if a holder has.
func (t *streamTarget) printErasure(
	cmd *cobra.Command, sum *erasureSum, lastLine, filter string,
) (err error) {
	if t.asJSON {
		err = writeJSON(cmd.OutOrStdout(), sum)
	} else {
		sum.print(cmd.OutOrStdout())
		_, err = fmt.Fprintln(cmd.OutOrStdout(), lastLine)
	}
	if sum.Retained {
		warn(cmd, "the filter also matches retained messages, which stay. To delete them: "+
			"unio retained "+shellWord(broker.TenantPrefix(t.of)+filter)+" --delete --no-undo")
	}
	if sum.hasFailures() {
		return errors.Join(err, errors.New("not all streams could be searched to their end"))
	}
	return err
}

// offerPatience is how long offerErasure searches the streams.
const offerPatience = 3 * time.Second

// offerErasure says so if streams still have messages of a filter whose retained ones are deleted.
func (t *target) offerErasure(cmd *cobra.Command, c *client.Client, filter string) {
	inStream := func(h streams.ErasureHolder) bool { return h.Kind == "stream" && h.Messages > 0 }
	began := time.Now()
	sum, err := (&streamTarget{target: t}).followErasure(cmd, c, previewErasurePath, filter,
		func(sum *erasureSum) bool {
			return slices.ContainsFunc(sum.Holders, inStream) || time.Since(began) > offerPatience
		})
	if p, ok := errors.AsType[*client.Problem](err); ok && p.Status == http.StatusNotFound {
		return // The broker is of an earlier release.
	}
	finding := "A stream or a history may still have messages of this filter."
	if i := slices.IndexFunc(sum.Holders, inStream); i >= 0 {
		finding = "The stream " + printable(sum.Holders[i].Name) +
			" still has messages of this filter."
	} else if err == nil && sum.Cursor == "" && !sum.hasFailures() {
		return
	}
	fmt.Fprintf(cmd.ErrOrStderr(), "%s To erase them from all streams: unio stream erase %s\n",
		finding, shellWord(filter))
}

// shellWord returns a filter as one word of a shell's command.
func shellWord(filter string) string {
	return "'" + strings.ReplaceAll(printable(filter), "'", `'\''`) + "'"
}
