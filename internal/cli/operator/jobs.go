package operator

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/admin/client"
	"github.com/uniomq/unio/internal/cli/ask"
	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/lib/terminal"
)

// many does the same to many things. The broker first says to which ones, and the user agrees.
type many struct {
	t         *target
	path      string         // of the API, such as /retained
	selection map[string]any // what the API wants to know
	question  string         // with %d for how many there are
	done      string         // such as "deleted"
	yes       bool           // do not ask
	perSecond int
}

// addFlags adds the flags that all these commands have.
func (m *many) addFlags(cmd *cobra.Command) {
	cmd.Flags().BoolVarP(&m.yes, "yes", "y", false, "do not ask for confirmation")
	cmd.Flags().IntVar(&m.perSecond, "per-second", 0, "at most `N` per second")
}

// run shows what would happen, asks, and does it.
func (m *many) run(cmd *cobra.Command, c *client.Client) error {
	var p api.Preview
	err := c.Do(cmd.Context(), http.MethodPost, m.path+"/preview", nil, m.selection, &p)
	if err != nil {
		return err
	}
	if p.Count == 0 && !m.t.asJSON {
		_, err := fmt.Fprintln(cmd.OutOrStdout(), "None.")
		return err
	}
	if !m.yes {
		if ok, err := m.agree(cmd, &p); !ok || err != nil {
			return err
		}
	}
	m.selection["token"], m.selection["per_second"] = p.Token, m.perSecond
	var j api.Job
	err = c.Do(cmd.Context(), http.MethodPost, m.path+"/jobs", nil, m.selection, &j)
	if err != nil {
		return err
	}
	return m.t.finish(cmd, c, j, m.path, m.done)
}

// agree shows some examples, and asks the user.
func (m *many) agree(cmd *cobra.Command, p *api.Preview) (bool, error) {
	out := cmd.ErrOrStderr()
	for _, name := range p.Examples {
		fmt.Fprintln(out, "  "+printable(name))
	}
	if more := p.Count - len(p.Examples); more > 0 {
		fmt.Fprintf(out, "  and %d more\n", more)
	}
	ok, err := ask.Confirm(cmd.InOrStdin(), out, fmt.Sprintf(m.question, p.Count))
	if err != nil {
		return false, fmt.Errorf("%w; --yes skips the confirmation", err)
	}
	return ok, nil
}

// finish waits for the end of a job, and says what has come of it. If the user interrupts the
// command, it cancels the job.
func (t *target) finish(
	cmd *cobra.Command, c *client.Client, j api.Job, path, done string,
) error {
	ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	progress := terminal.NewProgress(cmd.ErrOrStderr())
	for j.State == "running" {
		progress.Show(fmt.Sprintf("%d of %d", j.Done, j.Total))
		clock.Sleep(ctx, 100*time.Millisecond)
		if ctx.Err() != nil {
			stop() // a second signal ends the process
			ctx = cmd.Context()
			err := c.Do(cmd.Context(), http.MethodDelete, path+"/jobs/"+j.ID, nil, nil, nil)
			if err != nil {
				return err
			}
		}
		if err := c.Do(cmd.Context(), http.MethodGet, "/jobs/"+j.ID, nil, nil, &j); err != nil {
			return err
		}
	}
	progress.Clear()
	if t.asJSON {
		return errors.Join(writeJSON(cmd.OutOrStdout(), &j), failure(&j))
	}
	for _, e := range j.Errors {
		fmt.Fprintf(cmd.ErrOrStderr(), "%s: %s\n", printable(e.Name), e.Error)
	}
	_, err := fmt.Fprintf(cmd.OutOrStdout(), "%d %s%s%s.\n", j.Done-j.Skipped-j.Failed, done,
		unlessZero(", %d changed or disappeared in the meantime", j.Skipped),
		unlessZero(", %d failed", j.Failed))
	if j.Undo != "" && j.Done > j.Skipped+j.Failed {
		fmt.Fprintf(cmd.OutOrStdout(), "To restore them within a day: unio retained --undo %s\n",
			j.Undo)
	}
	return errors.Join(err, failure(&j))
}

// failure returns an error if a job has not done all of its work.
func failure(j *api.Job) error {
	if j.Error != "" {
		return exit.Failed(errors.New(j.Error))
	}
	if j.Failed > 0 || j.State != "done" {
		return exit.Reported(exit.Failure)
	}
	return nil
}
