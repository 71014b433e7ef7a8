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
	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/cluster/sharded"
	"github.com/uniomq/unio/internal/lib/plainjson"
	"github.com/uniomq/unio/internal/part"
	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/registry"
	"github.com/uniomq/unio/internal/things/search"
	"github.com/uniomq/unio/internal/things/shadow"
	"github.com/uniomq/unio/internal/things/shard"
	"github.com/uniomq/unio/mqtt"
)

// Fleet searches the things of all tenants, and finds and ends their connections.
type Fleet struct {
	// broker is the MQTT broker of this node.
	broker *broker.Broker
	// shards reads and changes the stored data, on the nodes that own its shards.
	shards *shard.Service
	// shadows supplies the classic shadows for searches.
	shadows *shadow.Shadows
	// connectedRequest asks each node which of some clients are connected to it, and since when.
	connectedRequest *fanout.Request[clientSelection, map[string]int64]
	// disconnectRequest asks the nodes to disconnect a client. The node that has it answers true.
	disconnectRequest *fanout.Request[clientSelection, bool]
	// sessionRequest asks the nodes about the session of a client. Those without one answer nil.
	sessionRequest *fanout.Request[sessionQuery, *sessionInfo]
}

// clientSelection names clients in a request to the nodes. It travels as JSON, so the names of its
// fields must stay.
type clientSelection struct {
	// Tenant is the tenant of the clients. It is empty for clients without one.
	Tenant string
	// IDs are the client ids. A request to disconnect has exactly one.
	IDs []string
	// Clean makes a request to disconnect end the client's session too.
	Clean bool `json:",omitempty"`
}

// New returns a Fleet, and registers its requests between nodes.
func New(b *broker.Broker, s *shard.Service, sh *shadow.Shadows, m *fanout.Nodes) *Fleet {
	f := &Fleet{broker: b, shards: s, shadows: sh}
	f.connectedRequest = fanout.AddInternal(m, "things-connected", f.connectedLocally)
	f.disconnectRequest = fanout.AddInternal(m, "things-disconnect", f.disconnectLocally)
	f.sessionRequest = fanout.AddInternal(m, "things-session", f.sessionLocally)
	return f
}

// connectedLocally answers connectedRequest for this node.
func (f *Fleet) connectedLocally(_ context.Context, in clientSelection) (map[string]int64, error) {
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

// Connected returns when each of the clients with these ids has connected, in milliseconds since
// 1970. It leaves out those that are not connected, and those on nodes that do not respond.
func (f *Fleet) Connected(c iot.Call, ids ...string) (map[string]int64, error) {
	found, err := f.connectedRequest.Send(c,
		clientSelection{Tenant: c.Tenant, IDs: ids}, "")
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

// disconnectLocally answers disconnectRequest for this node.
func (f *Fleet) disconnectLocally(ctx context.Context, in clientSelection) (bool, error) {
	s, ok := f.broker.Session(in.IDs[0], broker.TenantPrefix(in.Tenant))
	switch {
	case !ok || s.Internal() || strings.HasPrefix(in.IDs[0], "$"):
		return false, nil
	case !in.Clean:
		return s.Disconnect(errDeleted), nil
	}
	remove := func() error { return s.Remove(ctx, errDeleted) }
	if err := part.ChangeSessions(ctx, f.broker, remove, s); !errors.Is(err, broker.ErrNoSession) {
		return true, err
	}
	return true, nil
}

// Disconnection has the parameters of DeleteConnection, the API call that disconnects an MQTT
// client.
type Disconnection struct {
	ClientID string `json:"clientId"`
	// CleanSession ends the client's session too.
	CleanSession bool `json:"cleanSession"`
	// PreventWill asks that the client's will is not published. That is not supported, so a request
	// that sets it is refused.
	PreventWill bool `json:"preventWillMessage"`
}

// DeleteConnection disconnects a client, and may end its session.
func (f *Fleet) DeleteConnection(c iot.Call, in *Disconnection) (iot.Object, error) {
	if in.PreventWill || strings.ContainsRune(in.ClientID, 0) {
		return nil, iot.InvalidRequest.Errorf("expected a client id, and no preventWillMessage")
	}
	found, err := f.disconnectRequest.Send(c,
		clientSelection{c.Tenant, []string{in.ClientID}, in.CleanSession},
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
	return nil, iot.Missing("client", in.ClientID)
}

// ThingInfo is a thing together with its classic shadow and the state of its connection.
type ThingInfo struct {
	// Name is the name of the thing.
	Name string
	*registry.Thing
	// Shadow is the classic shadow in the form that queries match. It is nil if the thing has none.
	Shadow map[string]any
	// ConnectedAt is when the client with the thing's name as its id has connected, in milliseconds
	// since 1970. It is zero if no such client is connected.
	ConnectedAt int64
}

// Search returns a page of the things that a query matches, in the order of their names.
func (f *Fleet) Search(c iot.Call, q *search.Query, p iot.Page) ([]*ThingInfo, string, error) {
	items, next, err := registry.Things.List(f.shards, c, "", p,
		func(page []shard.Entry[registry.Thing]) ([]any, error) {
			all := iot.Map(page,
				func(e shard.Entry[registry.Thing]) *ThingInfo {
					return &ThingInfo{Name: e.Key, Thing: e.Record}
				})
			err := f.addDetails(c, all, q.UsesShadow, q.UsesConnectivity)
			return iot.Map(all, func(t *ThingInfo) any {
				if !q.Matches(t.document()) {
					return nil
				}
				return t
			}), err
		})
	all := iot.Map(items, func(t any) *ThingInfo { return t.(*ThingInfo) })
	var failure iot.FirstError
	failure.Add(err)
	// The details that the query did not need are read only for the things that it has matched.
	failure.Add(f.addDetails(c, all, !q.UsesShadow, !q.UsesConnectivity))
	return all, next, failure.Err()
}

// addDetails fills in the classic shadows of things, the times of their connections, or both.
func (f *Fleet) addDetails(
	c iot.Call, all []*ThingInfo, withShadows, withConnections bool,
) (err error) {
	names := iot.Map(all, func(t *ThingInfo) string { return t.Name })
	if withConnections {
		var since map[string]int64
		since, err = f.Connected(c, names...)
		for _, t := range all {
			t.ConnectedAt = since[t.Name]
		}
	}
	if !withShadows || err != nil {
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
		decoder.UseNumber()
		// Decoding fails if the thing has no shadow.
		if decoder.Decode(&d) == nil {
			all[i].Shadow = iot.Object(d.State).With("hasDelta", d.State["delta"] != nil).
				With("metadata", d.Metadata).With("version", d.Version)
		}
	}
	return err
}

// document returns the thing in the form that queries match.
func (t *ThingInfo) document() iot.Object {
	connectivity := iot.Object{"connected": t.ConnectedAt != 0}.With("timestamp", t.ConnectedAt)
	return iot.Object{
		"thingName": t.Name, "thingId": t.ID, "thingGroupNames": t.Groups,
		"attributes": t.Attributes, "shadow": t.Shadow,
		"connectivity": map[string]any(connectivity),
	}.With("thingTypeName", t.Type)
}

// IndexQuery has the parameters of SearchIndex, the API call that searches things.
type IndexQuery struct {
	iot.Page
	// Query is the query, in the syntax of package search.
	Query string `json:"queryString"`
	// Index names the search index. It must be empty or AWS_Things, the index of all things.
	Index string `json:"indexName"`
	// Version is the version of the query language. It is accepted and ignored.
	Version string `json:"queryVersion"`
}

// SearchIndex is AWS's operation for Search.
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
	return iot.Object{"things": iot.Map(all, func(t *ThingInfo) iot.Object {
		d := t.document()
		delete(d, "shadow")
		if t.Shadow != nil {
			// Encoding cannot fail, because the value was decoded from JSON.
			text, _ := plainjson.Marshal(t.Shadow)
			d["shadow"] = string(text)
		}
		return d
	})}.With("nextToken", next), err
}

// Get returns what is known of a thing. If it is not registered, its record is empty.
func (f *Fleet) Get(c iot.Call, name string) (*ThingInfo, error) {
	t, err := registry.Things.Read(f.shards, c, name)
	found := &ThingInfo{Name: name, Thing: cmp.Or(t, new(registry.Thing))}
	var failure iot.FirstError
	failure.Add(err)
	failure.Add(f.addDetails(c, []*ThingInfo{found}, true, true))
	return found, failure.Err()
}
