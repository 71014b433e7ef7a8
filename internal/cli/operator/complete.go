package operator

import (
	"context"
	"net/http"
	"net/url"
	"time"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio/internal/admin/api"
)

// complete has the shell complete a flag with fixed values.
func complete(cmd *cobra.Command, flag string, values ...string) {
	// an error would say that there is no such flag, which a test of the completion shows
	_ = cmd.RegisterFlagCompletionFunc(flag,
		cobra.FixedCompletions(values, cobra.ShellCompDirectiveNoFileComp))
}

// completeClient has the shell complete one client id.
func (t *target) completeClient(cmd *cobra.Command, args []string, begun string) (
	[]cobra.Completion, cobra.ShellCompDirective,
) {
	if len(args) > 0 {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	return t.completeClients(cmd, args, begun)
}

// completeClients has the shell complete client ids. It asks the broker, and is silent if that
// fails.
func (t *target) completeClients(_ *cobra.Command, _ []string, begun string) (
	ids []cobra.Completion, _ cobra.ShellCompDirective,
) {
	c, err := t.connect()
	if err != nil {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	var page struct{ Items []api.Client }
	err = c.Do(ctx, http.MethodGet, "/clients", url.Values{"q": {begun}}, nil, &page)
	if err != nil {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	for i := range page.Items {
		ids = append(ids, page.Items[i].ID) // the shell leaves out those that begin otherwise
	}
	return ids, cobra.ShellCompDirectiveNoFileComp
}
