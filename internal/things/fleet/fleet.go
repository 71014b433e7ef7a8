// Package fleet joins what the registry, the shadows and the nodes know of things. A search scans
// the things; there is no index.
package fleet

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"strings"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/admin/fanout"
	"github.com/uniomq/unio/internal/admin/sharded"
	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/registry"
	"github.com/uniomq/unio/internal/things/search"
	"github.com/uniomq/unio/internal/things/shadow"
	"github.com/uniomq/unio/internal/things/shard"
	"github.com/uniomq/unio/mqtt"
)

// Fleet has the things of all tenants.
type Fleet struct {
	broker     *broker.Broker
	s          *shard.Service
	shadows    *shadow.Shadows
	connected  *fanout.Question[clients, map[string]int64]
	disconnect *fanout.Question[clients, bool]
}

type clients struct {
	Tenant string
	IDs    []string
	Clean  bool `json:",omitempty"`
}

// New adds the questions to the nodes.
func New(b *broker.Broker, s *shard.Service, sh *shadow.Shadows, m *fanout.Machines) *Fleet {
	f := &Fleet{broker: b, s: s, shadows: sh}
	f.connected = fanout.Add(m, "things-connected", f.connectedHere)
	f.disconnect = fanout.Add(m, "things-disconnect", f.disconnectHere)
	return f
}

func (f *Fleet) connectedHere(_ context.Context, in clients) (map[string]int64, error) {
	since := make(map[string]int64)
	for _, id := range in.IDs {
		if s, ok := f.broker.Session(id, broker.TenantPrefix(in.Tenant)); ok {
			if c := s.Client(); c != nil {
				since[id] = c.ConnectedAtMilli()
			}
		}
	}
	return since, nil
}

// Connected returns since when the clients with these ids are connected, in milliseconds since
// 1970. Those of nodes that do not respond count as disconnected.
func (f *Fleet) Connected(c iot.Call, ids ...string) (map[string]int64, error) {
	found, err := f.connected.Ask(sharded.AsNode(c), clients{Tenant: c.Tenant, IDs: ids}, "")
	if err != nil {
		return nil, err
	}
	since := make(map[string]int64)
	for _, a := range found.All {
		maps.Copy(since, a.Value)
	}
	return since, nil
}

var errDeleted = fmt.Errorf("by DeleteConnection: %w", mqtt.AdministrativeAction)

func (f *Fleet) disconnectHere(ctx context.Context, in clients) (bool, error) {
	s, ok := f.broker.Session(in.IDs[0], broker.TenantPrefix(in.Tenant))
	switch {
	case !ok || s.Internal() || strings.HasPrefix(in.IDs[0], "$"):
		return false, nil
	case !in.Clean:
		return s.Disconnect(errDeleted), nil
	}
	if err := s.Remove(ctx, errDeleted); !errors.Is(err, broker.ErrNoSession) {
		return true, err
	}
	return true, nil
}

// Disconnection is the input of DeleteConnection.
type Disconnection struct {
	ID     string `json:"clientId"`
	Clean  bool   `json:"cleanSession"`
	NoWill bool   `json:"preventWillMessage"`
}

// DeleteConnection disconnects a client, and may end its session.
func (f *Fleet) DeleteConnection(c iot.Call, in *Disconnection) (iot.Object, error) {
	if in.NoWill || strings.ContainsRune(in.ID, 0) {
		return nil, iot.InvalidRequest.Errorf("expected a client id, and no preventWillMessage")
	}
	found, err := f.disconnect.Ask(sharded.AsNode(c), clients{c.Tenant, []string{in.ID}, in.Clean},
		"")
	if err != nil {
		return nil, err
	}
	for _, a := range found.All {
		if a.Value {
			return nil, nil
		}
	}
	if len(found.Missing) > 0 {
		return nil, sharded.ErrUnavailable
	}
	return nil, iot.Missing("client", in.ID)
}

// Found is a thing that a search has found.
type Found struct {
	Name string
	*registry.Thing
	Shadow map[string]any // the classic one, in the form of a search; nil: none
	Since  int64          // as from Connected; 0: it is not connected
}

// Search returns a page of the things that a query matches, in the order of their names.
func (f *Fleet) Search(c iot.Call, q *search.Query, p iot.Page) ([]*Found, string, error) {
	items, next, err := registry.Things.List(f.s, c, "", p,
		func(page []shard.Entry[registry.Thing]) ([]any, error) {
			all := iot.Map(page,
				func(e shard.Entry[registry.Thing]) *Found {
					return &Found{Name: e.Key, Thing: e.Record}
				})
			err := f.complete(c, all, q.Shadow, q.Connectivity)
			return iot.Map(all, func(t *Found) any {
				if !q.Matches(t.document()) {
					return nil
				}
				return t
			}), err
		})
	all := iot.Map(items, func(t any) *Found { return t.(*Found) })
	return all, next, cmp.Or(err, f.complete(c, all, !q.Shadow, !q.Connectivity))
}

func (f *Fleet) complete(c iot.Call, all []*Found, shadows, connections bool) (err error) {
	names := iot.Map(all, func(t *Found) string { return t.Name })
	if connections {
		var since map[string]int64
		since, err = f.Connected(c, names...)
		for _, t := range all {
			t.Since = since[t.Name]
		}
	}
	if !shadows || err != nil {
		return err
	}
	documents, err := f.shadows.ReadAll(c, "", names...)
	for i, text := range documents {
		var d struct {
			State    map[string]any
			Metadata json.RawMessage
			Version  int64
		}
		decoder := json.NewDecoder(bytes.NewReader(text))
		if decoder.UseNumber(); decoder.Decode(&d) == nil { // it fails if there is none
			all[i].Shadow = iot.Object(d.State).With("hasDelta", d.State["delta"] != nil).
				With("metadata", d.Metadata).With("version", d.Version)
		}
	}
	return err
}

func (t *Found) document() iot.Object {
	connectivity := iot.Object{"connected": t.Since != 0}.With("timestamp", t.Since)
	return iot.Object{
		"thingName": t.Name, "thingId": t.ID, "thingGroupNames": t.Groups,
		"attributes": t.Attributes, "shadow": t.Shadow,
		"connectivity": map[string]any(connectivity),
	}.With("thingTypeName", t.Type)
}

// IndexQuery is the input of SearchIndex.
type IndexQuery struct {
	iot.Page
	Query   string `json:"queryString"`
	Index   string `json:"indexName"`
	Version string `json:"queryVersion"`
}

// SearchIndex is Search.
func (f *Fleet) SearchIndex(c iot.Call, in *IndexQuery) (iot.Object, error) {
	const index = "AWS_Things"
	if cmp.Or(in.Index, index) != index {
		return nil, iot.NotFound.Errorf("Unio has only the index %s", index)
	}
	q, err := search.Parse(in.Query)
	if err != nil {
		return nil, err
	}
	all, next, err := f.Search(c, q, in.Page)
	return iot.Object{"things": iot.Map(all, func(t *Found) iot.Object {
		d := t.document()
		if delete(d, "shadow"); t.Shadow != nil {
			text, _ := json.Marshal(t.Shadow) // it has come from JSON
			d["shadow"] = string(text)
		}
		return d
	})}.With("nextToken", next), err
}

// Get returns what is known of a thing. If it is not registered, its record is empty.
func (f *Fleet) Get(c iot.Call, name string) (*Found, error) {
	t, err := registry.Things.Read(f.s, c, name)
	found := &Found{Name: name, Thing: cmp.Or(t, new(registry.Thing))}
	return found, cmp.Or(err, f.complete(c, []*Found{found}, true, true))
}
