package fleet

import (
	"cmp"
	"context"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/observe/reason"
	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/registry"
	"github.com/uniomq/unio/mqtt"
)

// sessionQuery asks about the session of a client. It travels as JSON, like sessionInfo, so the
// names of their fields must stay.
type sessionQuery struct {
	Tenant, ID string
	// Subscriptions is how many of them to return, with the filters that follow After.
	Subscriptions int    `json:",omitempty"`
	After         string `json:",omitempty"`
}

// sessionInfo describes a session, and its connection if it has one.
type sessionInfo struct {
	IsConnected bool
	// Since is when the client connected or left, in milliseconds since 1970, or 0 if unknown.
	Since int64
	// Reason is AWS's word for why the client has left, or empty if that is unknown.
	Reason         string
	IsStored       bool
	KeepAlive      uint16
	Expiry         uint32
	Source, Target netip.AddrPort
	Subscriptions  []subscription
}

// subscription is an item of ListSubscriptions.
type subscription struct {
	Filter string `json:"topicFilter"`
	QoS    byte   `json:"qos"`
}

// sessionLocally answers sessionRequest for this node.
func (f *Fleet) sessionLocally(_ context.Context, q sessionQuery) (*sessionInfo, error) {
	s, ok := f.broker.Session(q.ID, broker.TenantPrefix(q.Tenant))
	if !ok || s.Internal() {
		return nil, nil
	}
	info := &sessionInfo{IsStored: s.Stored()}
	if c := s.Client(); c != nil {
		info.IsConnected, info.Since = true, c.ConnectedAtMilli()
		info.KeepAlive, info.Expiry = c.KeepAlive, s.Expiry()
		info.Source, info.Target = addressOf(c.RemoteAddr), addressOf(c.LocalAddr)
	} else if away, ok := s.Absence(); ok && !away.Restored && !away.Since.IsZero() {
		info.Since, info.Reason = away.Since.UnixMilli(), reason.WordOfAWS(away.Cause)
	}
	if q.Subscriptions > 0 {
		info.Subscriptions = subscriptionsOf(s, q)
	}
	return info, nil
}

// addressOf returns an IP address with its port. It is not valid for another kind of address.
func addressOf(a net.Addr) netip.AddrPort {
	if a == nil {
		return netip.AddrPort{}
	}
	parsed, _ := netip.ParseAddrPort(a.String())
	return parsed
}

// subscriptionsOf returns the page of a session's subscriptions that a query asks for.
func subscriptionsOf(s broker.Session, q sessionQuery) []subscription {
	var all []subscription
	for _, has := range s.Subscriptions() {
		// In a shared subscription, the tenant's prefix follows the name of the group.
		filter := strings.Replace(has.Filter, s.MountPoint(), "", 1)
		if filter > q.After {
			all = append(all, subscription{filter, mqtt.SubscribeOptions(has.Options).QoS()})
		}
	}
	slices.SortFunc(all, func(a, b subscription) int { return cmp.Compare(a.Filter, b.Filter) })
	return all[:min(len(all), q.Subscriptions)]
}

// findSession returns the session of a client, or nil. It returns an error if a node that may have
// it does not respond.
func (f *Fleet) findSession(c iot.Call, q sessionQuery) (*sessionInfo, error) {
	if strings.HasPrefix(q.ID, "$") || strings.ContainsRune(q.ID, 0) {
		return nil, iot.InvalidRequest.Errorf("expected a client id that does not begin with $")
	}
	q.Tenant = c.Tenant
	found, err := f.sessionRequest.Send(c, q, "")
	if err != nil {
		return nil, err
	}
	var offline *sessionInfo
	for _, a := range found.All {
		if a.Value != nil && a.Value.IsConnected {
			return a.Value, nil
		}
		offline = cmp.Or(offline, a.Value)
	}
	if len(found.Missing) > 0 && (offline == nil || !offline.IsStored) {
		return nil, iot.Unavailable.Errorf("a node that may have the client is not responding")
	}
	return offline, nil
}

// describe returns the members that GetConnection and GetThingConnectivityData have in common. info
// may be nil.
func (info *sessionInfo) describe(clientID string, withSockets bool) iot.Object {
	o := iot.Object{"clientId": clientID, "connected": info != nil && info.IsConnected}
	if info == nil {
		return o
	}
	o["cleanSession"] = !info.IsStored
	if !info.IsConnected {
		return o.With("disconnectReason", info.Reason)
	}
	o["keepAliveDuration"], o["sessionExpiry"] = info.KeepAlive, info.Expiry
	for end, address := range map[string]netip.AddrPort{
		"source": info.Source, "target": info.Target,
	} {
		if withSockets && address.IsValid() {
			o[end+"Ip"], o[end+"Port"] = address.Addr().Unmap().String(), address.Port()
		}
	}
	return o
}

// ConnectionQuery has the parameters of the API call GetConnection.
type ConnectionQuery struct {
	ClientID    string `json:"clientId"`
	WithSockets bool   `json:"includeSocketInformation"`
}

// GetConnection describes the connection of a client. When and why it has left is known only as
// long as it has a session.
func (f *Fleet) GetConnection(c iot.Call, in *ConnectionQuery) (iot.Object, error) {
	info, err := f.findSession(c, sessionQuery{ID: in.ClientID})
	if err != nil {
		return nil, err
	}
	o := info.describe(in.ClientID, in.WithSockets)
	switch {
	case info == nil:
		return o, nil
	case info.IsConnected:
		return o.With("connectedSince", info.Since), nil
	default:
		return o.With("disconnectedSince", info.Since), nil
	}
}

// ConnectivityQuery has the parameters of the API call GetThingConnectivityData.
type ConnectivityQuery struct {
	Thing       string `json:"thingName"`
	WithSockets bool   `json:"includeSocketInformation"`
}

// GetThingConnectivityData describes the connection of the client whose id is a thing's name.
func (f *Fleet) GetThingConnectivityData(c iot.Call, in *ConnectivityQuery) (iot.Object, error) {
	thing, err := registry.Things.Read(f.shards, c, in.Thing)
	if err != nil {
		return nil, err
	}
	if thing == nil {
		return nil, iot.Missing("thing", in.Thing)
	}
	info, err := f.findSession(c, sessionQuery{ID: in.Thing})
	if err != nil {
		return nil, err
	}
	o := info.describe(in.Thing, in.WithSockets).With("thingName", in.Thing)
	if info != nil && info.Since != 0 {
		o["timestamp"] = float64(info.Since) / 1000
	}
	if info != nil && info.IsConnected {
		o["disconnectReason"] = "NONE"
	} else if o["disconnectReason"] == nil {
		o["disconnectReason"] = "UNKNOWN"
	}
	return o, nil
}

// SubscriptionsQuery has the parameters of the API call ListSubscriptions.
type SubscriptionsQuery struct {
	ClientID   string `json:"clientId"`
	NextToken  string `json:"nextToken"`
	MaxResults int    `json:"maxResults"`
}

// defaultSubscriptions is the size of AWS's page of subscriptions.
const defaultSubscriptions = 20

// ListSubscriptions returns a page of the subscriptions of a session, sorted by filter.
func (f *Fleet) ListSubscriptions(c iot.Call, in *SubscriptionsQuery) (iot.Object, error) {
	page := iot.Page{MaxResults: cmp.Or(in.MaxResults, defaultSubscriptions)}
	size := page.Size()
	// One more item shows whether another page follows.
	q := sessionQuery{ID: in.ClientID, Subscriptions: size + 1, After: in.NextToken}
	info, err := f.findSession(c, q)
	if err != nil {
		return nil, err
	}
	if info == nil {
		return nil, iot.Missing("client", in.ClientID)
	}
	items, next := append([]subscription{}, info.Subscriptions...), ""
	if len(items) > size {
		items, next = items[:size], items[size-1].Filter
	}
	return iot.Object{"subscriptions": items}.With("nextToken", next), nil
}
