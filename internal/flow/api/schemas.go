package api

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"net/http"

	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/flow"
)

type encodedPayload struct {
	Body struct {
		Schema  string `json:"schema" doc:"a name from /schemas"`
		Payload []byte `json:"payload" doc:"in Base64"`
	}
}

type decodedPayload struct {
	Body struct {
		JSON string `json:"json" doc:"indented; a text, so that 64-bit numbers stay exact"`
	}
}

func (s *routes) mountSchemas(a *admin.API) {
	admin.Add(a, accounts.ReadPayloads, admin.Describe(http.MethodGet, "/schemas", "list-schemas",
		flowsTag, "List the names of the schemas"),
		func(context.Context, *struct{}) (*admin.Items[string], error) {
			return admin.ItemsOf(s.Flows.Schemas()), nil
		})
	admin.Add(a, accounts.ReadPayloads, admin.Describe(http.MethodPost, "/schemas/decode",
		"decode-payload", flowsTag, "Decode a payload with a schema"), s.decode)
	admin.Add(a, accounts.ReadConfig, admin.Describe(http.MethodGet, "/validation-definitions",
		"list-validation-definitions", flowsTag, "Get the schemas and validations of the API"),
		func(context.Context, *struct{}) (*struct{ Body flow.Definitions }, error) {
			return &struct{ Body flow.Definitions }{s.Flows.Definitions()}, nil
		})
	mountChanges(a, "schema", false, s.Flows.SetSchema, s.Flows.DeleteSchema)
	mountChanges(a, "validation", true, s.Flows.SetValidation, s.Flows.DeleteValidation)
}

type newDefinition[T any] struct {
	NewName
	Body T
}

// mountChanges adds the operations that save and delete a kind of definition. movesPayloads says
// that one can send the messages of any topic elsewhere.
func mountChanges[T any](
	a *admin.API, noun string, movesPayloads bool,
	set func(string, T) error, remove func(string) error,
) {
	path := "/" + noun + "s/{id}"
	admin.Add(a, accounts.WriteFlows,
		admin.Describe(http.MethodPut, path, "set-"+noun, flowsTag, "Create or replace a "+noun),
		func(ctx context.Context, in *newDefinition[T]) (*struct{}, error) {
			if movesPayloads && !admin.CallerOf(ctx).May(accounts.ReadPayloads) {
				return changed(ctx, in.Name, errNeedsPayloads("a "+noun))
			}
			return changed(ctx, in.Name, set(in.Name, in.Body))
		})
	admin.Add(a, accounts.WriteFlows,
		admin.Describe(http.MethodDelete, path, "delete-"+noun, flowsTag, "Delete a "+noun),
		func(ctx context.Context, in *Named) (*struct{}, error) {
			return changed(ctx, in.Name, remove(in.Name))
		})
}

func (s *routes) decode(ctx context.Context, in *encodedPayload) (*decodedPayload, error) {
	admin.Unrecorded(ctx)
	text, err := s.Flows.Decode(in.Body.Schema, in.Body.Payload)
	var indented bytes.Buffer
	if err = cmp.Or(err, json.Indent(&indented, text, "", "  ")); err != nil {
		return nil, admin.Invalid("body.payload", err.Error())
	}
	out := new(decodedPayload)
	out.Body.JSON = indented.String()
	return out, nil
}
