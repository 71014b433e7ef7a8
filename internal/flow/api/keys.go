package api

import (
	"context"
	"encoding/base64"
	"log/slog"
	"net/http"
	"strings"

	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/flow"
)

type keysQuery struct {
	Owned
	State  string `query:"state" enum:"active,silent" doc:"only the keys in this state"`
	Limit  int    `query:"limit" minimum:"1" maximum:"1000" default:"100"`
	Cursor string `query:"cursor" maxLength:"2048" doc:"next from the previous page"`
}

type keyPage struct {
	Body struct {
		Items []flow.KeyStatus `json:"items"`
		Next  string           `json:"next,omitempty" doc:"the cursor of the next page, if there is one"`
	}
}

type keyPath struct {
	Owned
	Key string `path:"key" maxLength:"1024" doc:"escaped for a path, so / is %2F"`
}

// cursorMark begins a cursor, which would otherwise be empty after the empty key.
const cursorMark = "k"

func (s *routes) mountKeys(a *admin.API) {
	const path = "/flows/{id}/keys"
	addOwned(a, accounts.ReadPayloads, admin.Describe(http.MethodGet, path, "list-flow-keys",
		flowsTag, "List the keys that a flow with a mode remembers"),
		atOwner(s, "flow-keys", keysElsewhere, s.listKeys))
	deleteKey := atOwner(s, "delete-flow-key", keysElsewhere,
		func(ctx context.Context, in *keyPath, _ *struct{}) error {
			return s.Flows.DeleteKey(ctx, in.Name, in.Key)
		})
	addOwned(a, accounts.ActOnClients, admin.Describe(http.MethodDelete, path+"/{key}",
		"delete-flow-key", flowsTag, "Make a flow forget a key and its state"),
		func(ctx context.Context, in *keyPath) (*struct{}, error) {
			admin.Note(ctx, slog.String("name", in.Name), slog.String("key", in.Key))
			_, err := deleteKey(ctx, in)
			return nil, err
		})
}

func (s *routes) listKeys(_ context.Context, in *keysQuery, out *keyPage) error {
	q := flow.KeyQuery{State: in.State, Limit: in.Limit + 1}
	if in.Cursor != "" {
		encoded, isCursor := strings.CutPrefix(in.Cursor, cursorMark)
		after, err := base64.RawURLEncoding.DecodeString(encoded)
		if !isCursor || err != nil {
			return admin.Invalid("query.cursor", "expected next from the previous page")
		}
		q.After = new(string(after))
	}
	all, err := s.Flows.ListKeys(in.Name, q)
	if len(all) > in.Limit {
		all = all[:in.Limit]
		last := all[in.Limit-1].Key
		out.Body.Next = cursorMark + base64.RawURLEncoding.EncodeToString([]byte(last))
	}
	out.Body.Items = all
	return err
}
