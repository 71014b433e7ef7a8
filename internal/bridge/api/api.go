// Package api gives the bridges their routes, metrics and hooks.
package api

import (
	"cmp"
	"context"
	"io"
	"net/http"
	"slices"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/admin/pernode"
	"github.com/uniomq/unio/internal/bridge"
	"github.com/uniomq/unio/internal/cluster/documents"
	"github.com/uniomq/unio/internal/cluster/fanout"
)

// Feature is the bridges as a part of a server.
type Feature struct{ *bridge.Bridges }

// New returns the bridges of a server.
func New(o bridge.Options) Feature { return Feature{bridge.New(o)} }

// Documents returns the document with the bridges of the API.
func (f Feature) Documents() []documents.Kind {
	return []documents.Kind{{
		Name: bridge.Document,
		Use:  func(_ *documents.File, text []byte, _ bool) error { return f.Use(text) },
	}}
}

// AddFirstHooks counts what the bridges drop, and stops messages that have come around in a loop.
func (f Feature) AddFirstHooks(cfg *config.Config, o *broker.Options) {
	o.Events = broker.Tee(o.Events, broker.Events{Dropped: f.Dropped})
	if len(cfg.Bridges) > 0 || f.HasMade() {
		o.Interceptors = append(o.Interceptors, f.Loops)
	}
}

// Joined makes all nodes of a cluster one broker for the detection of loops.
func (f Feature) Joined(identity string) { f.Loops.Join(identity) }

// Answers lets "unio bridge list" ask a broker without an admin listener.
func (f Feature) Answers() map[string]func(io.Writer) error {
	return map[string]func(io.Writer) error{bridge.Question: f.WriteList}
}

// Routes adds the operations on bridges.
func (f Feature) Routes(a *admin.API, m *fanout.Nodes) {
	f.shareWanted(m)
	admin.Add(a, accounts.ReadClients, admin.Describe(http.MethodGet, "/bridges", "list-bridges",
		"The broker", "List bridges"), f.list(m))
	f.mountChanges(a)
	f.mountDrop(a, m)
	f.mountLetters(a, m)
}

// list returns the handler for the list of bridges. It has each of them once, as the machine
// that runs it says.
func (f Feature) list(m *fanout.Nodes) func(
	context.Context, *pernode.Where,
) (*admin.Items[bridge.Status], error) {
	list := pernode.ListOfAll(m, "bridges", f.List, func(*bridge.Status, string) {})
	return func(ctx context.Context, in *pernode.Where) (*admin.Items[bridge.Status], error) {
		out, err := list(ctx, in)
		if err != nil {
			return nil, err
		}
		all := out.Body.Items
		slices.SortStableFunc(all, func(a, b bridge.Status) int {
			return cmp.Or(cmp.Compare(a.Name, b.Name), distance(&a)-distance(&b))
		})
		out.Body.Items = slices.CompactFunc(all,
			func(a, b bridge.Status) bool { return a.Name == b.Name })
		return out, nil
	}
}

// distance says how much a machine knows of a bridge: the least is 2.
func distance(b *bridge.Status) int {
	switch {
	case b.State != bridge.Elsewhere:
		return 0
	case b.Cause != "":
		return 1 // why nobody runs it
	}
	return 2
}
