package tenant

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/cluster/sharded"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

const (
	// roomsPerDay is the number of rooms that the clients of one network may create in a day.
	roomsPerDay = 5
	// roomIdleLifetime is how long a room is kept without use.
	roomIdleLifetime = 7 * 24 * time.Hour
	// roomUseResolution is the least time between two updates of room.LastUsed.
	roomUseResolution = time.Hour
)

// room is the extra state of a room. A room is a tenant that a client has created by logging in on
// a listener with tenant_create.
type room struct {
	// PasswordHash is the hash of the password that all clients of the room share.
	PasswordHash string `json:"hash"`
	// LastUsed is when the room last had a client. It is updated at most once an hour.
	LastUsed time.Time `json:"used"`
}

// roomCreations lists the rooms that the clients of one IP network have created in a day. A room is
// a tenant that a client creates by logging in. The key in format.TenantRoomTable is the network.
type roomCreations struct {
	// Day is the date in UTC, such as 2026-01-31.
	Day string `json:"day"`
	// Rooms has the names of the rooms.
	Rooms []string `json:"rooms"`
}

func today() string { return clock.Now().UTC().Format(time.DateOnly) }

// allowsRooms reports whether a listener has the option tenant_create.
func (ts *Tenants) allowsRooms(listener string) bool {
	return slices.ContainsFunc(ts.config.Load().Listeners,
		func(candidate config.Listener) bool {
			return candidate.Tenants.Create && candidate.Name() == listener
		})
}

// roomRefusal is the reason for refusing a room's client on a listener without tenant_create.
const roomRefusal = "it is a room, and the listener has no tenant_create"

// Refuses implements auth.Tenants.
func (ts *Tenants) Refuses(t *broker.Tenant, listener string) string {
	if heldTenantOf(t).current.Load().Room != nil && !ts.allowsRooms(listener) {
		return roomRefusal
	}
	return ""
}

var errTooManyRooms = fmt.Errorf("its address has created %d rooms today", roomsPerDay)

// createRoom creates a room for a login, or returns the reason for refusing it. It is no error if
// another login has created the tenant first.
func (ts *Tenants) createRoom(ctx context.Context, r *auth.Request) (refusal string, _ error) {
	c := r.Client
	hash, err := ts.opts.Gate.NewHash(ctx, c, auth.PBKDF2, r.Password)
	if errors.Is(err, mqtt.ServerBusy) {
		return "", err
	}
	if err != nil {
		return err.Error(), nil //nolint:nilerr // a refusal, not a failure
	}
	if err := ts.recordRoomCreation(ctx, auth.Network(c.IP()).String(), c.Tenant.Name); err != nil {
		if errors.Is(err, errTooManyRooms) {
			return err.Error(), nil
		}
		return "", err
	}
	_, err = ts.createRecord(ctx, c.Tenant.Name, record{Room: &room{hash.String(), clock.Now()}})
	if errors.Is(err, errExists) {
		return "", nil
	}
	if err == nil {
		ts.opts.Log.Info(fmt.Sprintf("The room %s is created from %v.", c.Tenant.Name,
			c.RemoteAddr))
	}
	return "", err
}

// recordRoomCreation counts a room against its network's daily limit, or returns errTooManyRooms.
func (ts *Tenants) recordRoomCreation(ctx context.Context, network, name string) error {
	return ts.opts.Values.Update(ctx, format.TenantRoomTable, network,
		func(old []byte) ([]byte, error) {
			creations := decodeRoomCreations(old)
			switch {
			case slices.Contains(creations.Rooms, name):
				return old, nil
			case len(creations.Rooms) >= roomsPerDay:
				return nil, errTooManyRooms
			}
			return format.Tenant.Marshal(roomCreations{today(), append(creations.Rooms, name)})
		})
}

// decodeRoomCreations returns the zero value if data is missing, is malformed, or is of an earlier
// day.
func decodeRoomCreations(data []byte) (creations roomCreations) {
	if format.Tenant.Unmarshal(data, &creations) != nil || creations.Day != today() {
		return roomCreations{}
	}
	return creations
}

// touchRoom updates the time of a room's last use, and does nothing for other tenants. After an
// error, the next use tries again.
func (ts *Tenants) touchRoom(ctx context.Context, held *heldTenant) {
	isStale := func(r *record) bool {
		return r.Room != nil && clock.Now().Sub(r.Room.LastUsed) > roomUseResolution
	}
	if !isStale(&held.current.Load().record) {
		return
	}
	_, _ = ts.updateRecord(ctx, held.Name, func(r *record) error {
		if isStale(r) {
			r.Room.LastUsed = clock.Now()
		}
		return nil
	})
}

// isExpiredRoom reports whether the tenant is a room that has been unused for too long. A suspended
// room never expires.
func (ts *Tenants) isExpiredRoom(r *record) bool {
	return r.Room != nil && r.State == stateActive &&
		ts.opts.Broker.AgeOf(r.Room.LastUsed.UnixMilli()) > roomIdleLifetime+roomUseResolution
}

// expireRoomCreations deletes the lists of rooms that were created on earlier days.
func (ts *Tenants) expireRoomCreations(ctx context.Context) error {
	v := ts.opts.Values
	return sharded.Scanner(v.ScanOwned).Each(ctx, store.Range{Table: format.TenantRoomTable},
		func(page []store.Value) (string, error) {
			return "", v.Delete(ctx, slices.DeleteFunc(page,
				func(v store.Value) bool { return len(decodeRoomCreations(v.Data).Rooms) > 0 }))
		})
}
