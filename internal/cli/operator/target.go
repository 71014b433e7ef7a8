package operator

import (
	"context"
	"net/http"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/cli/exit"
)

// Target lets a command of another package ask the admin listener, as those of this one do.
type Target struct{ t target }

// AddFlags adds the flags that name an admin listener.
func (t *Target) AddFlags(cmd *cobra.Command) {
	var all cobra.Command
	t.t.prepare(&all)
	for _, name := range []string{"socket", "url", "key", "cafile"} {
		cmd.Flags().AddFlag(all.PersistentFlags().Lookup(name))
	}
}

// Named reports whether the flags name an admin listener.
func (t *Target) Named() bool { return t.t.socket != "" || t.t.url != "" }

// Get decodes the answer for a path of the API into out. If the flags name no admin listener, it
// asks that of the configuration in file or, if file is empty, one at the usual sockets.
func (t *Target) Get(
	ctx context.Context, load func(file string) (*config.Config, error), file, path string, out any,
) error {
	t.t.load, t.t.configFile = load, file
	c, err := t.t.connect()
	if err != nil {
		return err
	}
	return t.t.explain(c.Do(ctx, http.MethodGet, path, nil, nil, out))
}

// Ready returns why the broker of the configuration in file does not serve clients, or nil.
func Ready(ctx context.Context, load func(file string) (*config.Config, error), file string) error {
	c, err := (&target{load: load, configFile: file}).connect()
	if err != nil {
		return err
	}
	return exit.Failed(c.Ready(ctx))
}
