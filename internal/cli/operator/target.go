package operator

import (
	"cmp"
	"context"
	"net/http"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/admin/client"
	"github.com/uniomq/unio/internal/cli/exit"
)

// Target lets a command of another package ask the admin listener, as those of this one do.
type Target struct {
	t   target
	cmd *cobra.Command // nil unless AddFlags was called
}

// AddFlags adds the flags that name an admin listener.
func (t *Target) AddFlags(cmd *cobra.Command) {
	t.cmd = cmd
	var all cobra.Command
	t.t.prepare(&all)
	for _, name := range []string{"socket", "url", "key", "cafile"} {
		cmd.Flags().AddFlag(all.PersistentFlags().Lookup(name))
	}
}

// Named reports whether the flags name an admin listener.
func (t *Target) Named() bool { return t.t.socket != "" || t.t.url != "" }

// Ask calls fn with a client of the admin listener that the flags name. If they name none, it is
// that of the configuration in file or, if file is empty, one at the usual sockets.
func (t *Target) Ask(
	load func(file string) (*config.Config, error), file string, fn func(*client.Client) error,
) error {
	t.t.load, t.t.configFile = load, file
	if t.cmd != nil {
		warnOfIgnoredKey(t.cmd, &t.t)
	}
	c, err := t.t.connect()
	if err != nil {
		return err
	}
	return t.t.explain(fn(c))
}

// Ready returns why the broker of the configuration in file does not serve clients, or nil.
func Ready(ctx context.Context, load func(file string) (*config.Config, error), file string) error {
	c, err := (&target{load: load, configFile: file}).connect()
	if err != nil {
		return err
	}
	return exit.Failed(c.Ready(ctx))
}

// PID returns the process id of the broker that runs with the configuration in file.
func PID(ctx context.Context, load func(string) (*config.Config, error), file string) (int, error) {
	var nodes struct{ Items []api.Node }
	err := new(Target).Ask(load, file, func(c *client.Client) error {
		return c.Do(ctx, http.MethodGet, "/nodes", nil, nil, &nodes)
	})
	for _, n := range nodes.Items {
		if n.Here {
			return n.PID, nil
		}
	}
	return 0, cmp.Or(err, client.ErrNoBroker)
}
