package operator

import (
	"errors"
	"fmt"
	"net/http"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio/internal/admin/client"
	"github.com/uniomq/unio/internal/cli/exit"
)

// outcome says what has happened to one of the things that the arguments name.
type outcome struct {
	ID     string `json:"id"`
	Result string `json:"result"` // such as "disconnected", or the code of an error
	Detail string `json:"detail,omitempty"`
}

// each does something to each of the things, and reports it as done. It goes on if one of them does
// not exist, or not in this state.
func (t *target) each(
	cmd *cobra.Command, ids []string, done string, do func(id string) error,
) error {
	var failed error
	for _, id := range ids {
		o := outcome{ID: id, Result: done}
		if err := do(id); err != nil {
			p, ok := errors.AsType[*client.Problem](err)
			if !ok || p.Status != http.StatusNotFound && p.Status != http.StatusConflict {
				return err // it would be the same for all others
			}
			o.Result, o.Detail = p.Code, p.Detail
			failed = exit.Reported(exit.Failure)
		}
		if err := t.report(cmd, &o); err != nil {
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
	_, err := fmt.Fprintf(out, "%s: %s\n", printable(o.ID), result)
	return err
}
