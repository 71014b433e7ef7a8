package operator

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/admin/client"
	"github.com/uniomq/unio/internal/cli/exit"
)

// reloaded is the result of a reload.
type reloaded struct {
	Mistakes []struct {
		File, Option, Text string
		Line               int
	}
	Warnings []string
	Removes  []api.Removal
}

// reload returns the command "unio reload".
func (t *target) reload() *cobra.Command {
	return &cobra.Command{
		Use:   "reload",
		Short: "Reload the configuration, the password files and the rules",
		Long: `Reload returns once the new configuration is active, and lists the changes that
are not in force yet, such as those that need a restart. 'unio status' lists them until they are.
If a file has errors, it prints them, and the old configuration stays active.`,
		Example: "  unio reload",
		Args:    exit.NoArguments,
		RunE: t.asks(func(cmd *cobra.Command, c *client.Client, _ []string) error {
			var answer json.RawMessage
			err := c.Do(cmd.Context(), http.MethodPost, "/config/reload", nil, nil, &answer)
			if p, ok := errors.AsType[*client.Problem](err); ok && p.Code == "settings_locked" {
				return fmt.Errorf("%w. Use 'unio signal config-reload'", err)
			}
			var r reloaded
			if err = cmp.Or(err, json.Unmarshal(answer, &r)); err != nil {
				return err
			}
			if err = r.err(); t.asJSON {
				return errors.Join(err, writeJSON(cmd.OutOrStdout(), answer))
			}
			for _, w := range r.Warnings {
				fmt.Fprintln(cmd.ErrOrStderr(), "Warning:", w)
			}
			for _, removal := range r.Removes {
				warnOfRemoval(cmd, removal)
			}
			if err == nil {
				_, err = fmt.Fprintln(cmd.OutOrStdout(), r.verdict())
			}
			return err
		}),
	}
}

func warnOfRemoval(cmd *cobra.Command, r api.Removal) {
	if r.Retired > 0 {
		fmt.Fprintf(cmd.ErrOrStderr(), "Warning: %s %s: %s retired, and kept for a day. Restore "+
			"the definition to get them back.\n", r.Kind, r.Name, messages(r.Retired))
	}
	if r.Deleted > 0 {
		fmt.Fprintf(cmd.ErrOrStderr(), "Warning: %s %s: about %s deleted.\n", r.Kind, r.Name,
			messages(r.Deleted))
	}
	if r.Unusable > 0 {
		fmt.Fprintf(cmd.ErrOrStderr(), "Warning: %s %s: the change cannot use about %d of its queued "+
			"messages, which become dead letters.\n", r.Kind, r.Name, r.Unusable)
	}
}

// verdict says whether all changes of a successful reload are in force.
func (r *reloaded) verdict() string {
	switch pending := len(r.Warnings); pending {
	case 0:
		return "Reloaded."
	case 1:
		return "Reloaded. 1 change is not in force yet."
	default:
		return fmt.Sprintf("Reloaded. %d changes are not in force yet.", pending)
	}
}

func (r *reloaded) err() error {
	if len(r.Mistakes) == 0 {
		return nil
	}
	var all config.Errors
	for _, m := range r.Mistakes {
		all = append(all, &config.Error{File: m.File, Line: m.Line, Option: m.Option, Msg: m.Text})
	}
	return fmt.Errorf("the previous configuration stays active:\n%w", all)
}
