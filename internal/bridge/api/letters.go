package api

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/bridge"
	"github.com/uniomq/unio/internal/bridge/deadletter"
	"github.com/uniomq/unio/internal/cluster/fanout"
)

// takeTime is how long one request retries or deletes dead letters.
const takeTime = fanout.Timeout - time.Second

// unknown is the code of the problem of a node that does not run a bridge.
const unknown = "unknown_name"

type bridgeLettersQuery struct {
	Name  string `path:"id" maxLength:"200"`
	After uint64 `query:"after" doc:"last from the previous page"`
}

type bridgeLetters struct {
	Body struct {
		Items []bridge.Letter `json:"items" nullable:"false" doc:"at most 20"`
		Last  uint64          `json:"last"`
	}
}

type someBridgeLetters struct {
	Name string `path:"id" maxLength:"200"`
	ID   uint64 `query:"letter" doc:"only the dead letter with this id"`
}

type takenBridgeLetters struct {
	Body struct {
		Count int `json:"count"`
	}
}

// lettersRequest is a question about dead letters. ID is the one to take, or to list after.
type lettersRequest struct {
	Bridge string `json:"bridge"`
	ID     uint64 `json:"id"`
	Retry  bool   `json:"retry"`
}

// mountLetters adds the operations on the dead letters of a bridge, on any node.
func (f Feature) mountLetters(a *admin.API, m *fanout.Nodes) {
	const path = "/bridges/{id}/dead-letters"
	list := fanout.Add(m, "bridge-letters", f.listLettersHere)
	admin.Add(a, accounts.ReadPayloads, admin.Describe(http.MethodGet, path,
		"list-bridge-dead-letters", tag, "List a bridge's dead letters, oldest first"),
		func(ctx context.Context, in *bridgeLettersQuery) (*bridgeLetters, error) {
			all, _, err := list.Find(ctx, lettersRequest{Bridge: in.Name, ID: in.After}, unknown)
			out := new(bridgeLetters)
			out.Body.Items, out.Body.Last = all, in.After
			if len(all) > 0 {
				out.Body.Last = all[len(all)-1].ID
			}
			return out, err
		})
	take := fanout.Add(m, "bridge-take-letters", f.takeLettersHere)
	addTaker := func(method, path, name, summary string, retry bool) {
		admin.Add(a, accounts.ActOnClients, admin.Describe(method, path, name, tag, summary),
			func(ctx context.Context, in *someBridgeLetters) (*takenBridgeLetters, error) {
				count, _, err := take.Find(ctx, lettersRequest{in.Name, in.ID, retry}, unknown)
				admin.Note(ctx, slog.String("name", in.Name), slog.Int("count", count))
				out := new(takenBridgeLetters)
				out.Body.Count = count
				return out, err
			})
	}
	addTaker(http.MethodPost, path+"/retry", "retry-bridge-dead-letters",
		"Put a bridge's dead letters at the end of its queue", true)
	addTaker(http.MethodDelete, path, "purge-bridge-dead-letters",
		"Delete a bridge's dead letters", false)
}

func (f Feature) listLettersHere(
	_ context.Context, in lettersRequest,
) ([]bridge.Letter, error) {
	all, err := f.Letters(in.Bridge, in.ID)
	return all, lettersProblem(err)
}

func (f Feature) takeLettersHere(ctx context.Context, in lettersRequest) (int, error) {
	ctx, cancel := context.WithTimeout(ctx, takeTime)
	defer cancel()
	count, err := f.TakeLetters(ctx, in.Bridge, in.ID, in.Retry)
	if errors.Is(err, deadletter.ErrUnfinished) {
		return count, admin.NewProblem(http.StatusConflict, "queue_full", fmt.Sprintf(
			"%v, so only %d dead letters were taken: repeat the request for the others", err, count))
	}
	return count, lettersProblem(err)
}

func lettersProblem(err error) error {
	switch {
	case errors.Is(err, bridge.ErrNotHere):
		return admin.NotFound(unknown, err.Error())
	case errors.Is(err, bridge.ErrNoLetters):
		return admin.NewProblem(http.StatusConflict, "clean_session", err.Error())
	case errors.Is(err, deadletter.ErrUnreadable):
		return admin.NewProblem(http.StatusInternalServerError, "unreadable", err.Error())
	case errors.Is(err, broker.ErrLinkClosed):
		return admin.NewProblem(http.StatusServiceUnavailable, "unavailable",
			"the bridge has just been changed, or has moved to another node: repeat the request")
	case err != nil:
		return admin.NewProblem(http.StatusServiceUnavailable, "unavailable", err.Error())
	}
	return nil
}
