package operator

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/admin/client"
)

// countGone counts the clients that have left and have no session. The result is zero if the key
// may not read clients.
func countGone(ctx context.Context, c *client.Client) (gone api.GoneClients, err error) {
	err = c.Do(ctx, http.MethodGet, "/clients/gone", nil, nil, &gone)
	p, ok := errors.AsType[*client.Problem](err)
	if ok && p.Status == http.StatusForbidden {
		return api.GoneClients{}, nil
	}
	return gone, err
}

// includeGone sets the parameter include of a query for clients, unless its value is empty. It
// returns the counts of the gone clients if it has set it.
func includeGone(
	ctx context.Context, c *client.Client, query url.Values, include string,
) (api.GoneClients, error) {
	if include == "" {
		return api.GoneClients{}, nil
	}
	query.Set("include", include)
	return countGone(ctx, c)
}

// offlineCount returns the number of all offline clients, as text.
func offlineCount(sessions float64, gone api.GoneClients) string {
	n := count(sessions + float64(gone.Offline))
	if gone.Full {
		return "at least " + n
	}
	return n
}

func fullNote(gone api.GoneClients) string {
	return fmt.Sprintf("Some offline clients are missing: a broker remembers at most %d without "+
		"a session. 'unio kick --forget' makes room.", gone.Limit)
}

// forget has the broker forget the gone clients that a selection has. It warns of the nodes that
// have not answered.
func forget(
	cmd *cobra.Command, c *client.Client, selection any,
) (result api.ForgottenClients, err error) {
	err = c.Do(cmd.Context(), http.MethodPost, "/clients/forget", nil, selection, &result)
	for _, node := range result.Missing {
		fmt.Fprintf(cmd.ErrOrStderr(), "Warning: %s. If it lists a client again when it is "+
			"back, repeat this command.\n", notResponding(node))
	}
	return result, err
}

// forgetOne forgets the gone client with an id.
func forgetOne(cmd *cobra.Command, c *client.Client, id, mountPoint string) error {
	tenant, _ := broker.SplitTenant(mountPoint)
	result, err := forget(cmd, c, api.ForgetRequest{
		ClientFilter: api.ClientFilter{IDs: []string{id}, Tenant: tenant}, MountPoint: mountPoint,
	})
	if err != nil || result.Forgotten > 0 {
		return err
	}
	var found api.Client
	err = c.Do(cmd.Context(), http.MethodGet, "/client", which(id, mountPoint), nil, &found)
	if err == nil && found.State == connected {
		return fmt.Errorf("%s is connected; only a client that has left can be forgotten",
			printable(id))
	}
	return errors.New("no client with this id has left without a session; " +
		"--remove deletes a session, and --mount-point names the mount point of its listener")
}

// forgetAll forgets the gone clients that the options select.
func (m *many) forgetAll(cmd *cobra.Command, c *client.Client, mountPoint string) error {
	if !m.yes {
		return errors.New("--forget with options needs --yes; 'unio clients --all' with the " +
			"same options shows the clients first")
	}
	m.selection["all"], m.selection["mount_point"] = true, mountPoint
	result, err := forget(cmd, c, m.selection)
	if err != nil {
		return err
	}
	if m.t.asJSON {
		return writeJSON(cmd.OutOrStdout(), result)
	}
	_, err = fmt.Fprintf(cmd.OutOrStdout(), "%d forgotten.\n", result.Forgotten)
	return err
}
