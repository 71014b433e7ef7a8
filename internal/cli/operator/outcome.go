package operator

import (
	"errors"
	"fmt"
	"net/http"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio/internal/access/removal"
	"github.com/uniomq/unio/internal/admin/client"
	"github.com/uniomq/unio/internal/cli/exit"
)

// outcome says what has happened to one of the things that the arguments name.
type outcome struct {
	ID     string `json:"id"`
	Result string `json:"result"` // such as "disconnected", or the code of an error
	Detail string `json:"detail,omitempty"`
	// Ended is what has ended with a removed user, if there was anything.
	Ended *removal.Ended `json:"ended,omitempty"`
}

// each does something to each of the things, and reports it as done. It goes on if one of them does
// not exist, or not in this state.
func (t *target) each(
	cmd *cobra.Command, ids []string, done string, do func(id string) error,
) error {
	return t.eachEnding(cmd, ids, done, func(id string, _ *removal.Ended) error { return do(id) })
}

// eachEnding is each for users, and also reports what has ended with them.
func (t *target) eachEnding(
	cmd *cobra.Command, ids []string, done string, do func(id string, ended *removal.Ended) error,
) error {
	var failed error
	for _, id := range ids {
		o, ended := outcome{ID: id, Result: done}, new(removal.Ended)
		if err := do(id, ended); err != nil {
			p, ok := errors.AsType[*client.Problem](err)
			if !ok || p.Status != http.StatusNotFound && p.Status != http.StatusConflict {
				return err // it would be the same for all others
			}
			o.Result, o.Detail = p.Code, p.Detail
			failed = exit.Reported(exit.Failure)
		}
		if err := t.reportEnded(cmd, &o, *ended); err != nil {
			return err
		}
	}
	return failed
}

func (t *target) report(cmd *cobra.Command, o *outcome) error {
	if t.asJSON {
		return writeJSON(cmd.OutOrStdout(), o)
	}
	out, result := cmd.OutOrStdout(), o.Result
	if o.Detail != "" {
		out, result = cmd.ErrOrStderr(), o.Detail
	}
	if e := o.Ended; e != nil {
		result += fmt.Sprintf(" (sessions ended: %d, delayed messages cancelled: %d)",
			e.Sessions, e.Delayed)
	}
	_, err := fmt.Fprintf(out, "%s: %s\n", printable(o.ID), result)
	return err
}
