package api

import (
	"context"
	"errors"
	"log/slog"
	"net/http"

	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/bridge"
	"github.com/uniomq/unio/internal/cluster/fanout"
)

type queuedMessage struct {
	Name    string `path:"id" maxLength:"200"`
	Message uint64 `path:"message" doc:"oldest.id in the status of the bridge"`
}

// mountDrop adds the operation that drops the oldest message of a bridge, on any node.
func (f Feature) mountDrop(a *admin.API, m *fanout.Nodes) {
	drop := fanout.Add(m, "bridge-drop", func(ctx context.Context, in queuedMessage) (bool, error) {
		switch err := f.DropOldest(ctx, in.Name, in.Message); {
		case errors.Is(err, bridge.ErrNotHere):
			return false, admin.NotFound(unknown, err.Error())
		case errors.Is(err, bridge.ErrNotOldest):
			return false, admin.NewProblem(http.StatusConflict, "not_oldest", err.Error())
		default:
			return err == nil, err
		}
	})
	admin.Add(a, accounts.ActOnClients, admin.Describe(http.MethodDelete,
		"/bridges/{id}/messages/{message}", "drop-bridge-message", tag,
		"Drop the oldest message of a bridge, so that the others can follow"),
		func(ctx context.Context, in *queuedMessage) (*struct{}, error) {
			admin.Note(ctx, slog.String("name", in.Name), slog.Uint64("message", in.Message))
			_, _, err := drop.Find(ctx, *in, unknown)
			return nil, err
		})
}
