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
	"github.com/uniomq/unio/internal/admin/sharded"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

const (
	roomsPerDay = 5
	roomLife    = 7 * 24 * time.Hour // without use
	roomTouch   = time.Hour          // how exact room.Used is
)

// room is what a tenant has that a login has created.
type room struct {
	Hash string    `json:"hash"` // of the password of all its users
	Used time.Time `json:"used"`
}

// founder is the value of a network in format.TenantRoomTable: the rooms that it has created.
type founder struct {
	Day   string   `json:"day"` // in UTC
	Rooms []string `json:"rooms"`
}

func today() string { return clock.Now().UTC().Format(time.DateOnly) }

func (ts *Tenants) takesRooms(listener string) bool {
	return slices.ContainsFunc(ts.inForce.Load().Listeners,
		func(l config.Listener) bool { return l.Tenants.Create && l.Name() == listener })
}

const noRooms = "it is a room, and the listener has no tenant_create"

// Refuses implements auth.Tenants.
func (ts *Tenants) Refuses(t *broker.Tenant, listener string) string {
	if liveOf(t).loaded.Load().Room != nil && !ts.takesRooms(listener) {
		return noRooms
	}
	return ""
}

var errRooms = fmt.Errorf("its address has created %d rooms today", roomsPerDay)

// createRoom creates the tenant of a login, or says why not. Another login may be faster.
func (ts *Tenants) createRoom(ctx context.Context, r *auth.Request) (why string, _ error) {
	c := r.Client
	if err := ts.o.Upgraded(); err != nil {
		return "", err
	}
	hash, err := ts.o.Gate.NewHash(ctx, c, auth.PBKDF2, r.Password)
	if errors.Is(err, mqtt.ServerBusy) {
		return "", err
	}
	if err != nil {
		return err.Error(), nil //nolint:nilerr // a refusal, not a failure
	}
	if err := ts.countRoom(ctx, auth.Network(c.IP()).String(), c.Tenant.Name); err != nil {
		if errors.Is(err, errRooms) {
			return err.Error(), nil
		}
		return "", err
	}
	_, err = ts.create(ctx, c.Tenant.Name, record{Room: &room{hash.String(), clock.Now()}})
	if errors.Is(err, errExists) {
		return "", nil
	}
	if err == nil {
		ts.o.Log.Info(fmt.Sprintf("The room %s is created from %v.", c.Tenant.Name, c.RemoteAddr))
	}
	return "", err
}

func (ts *Tenants) countRoom(ctx context.Context, network, name string) error {
	return ts.o.Values.Update(ctx, format.TenantRoomTable, network,
		func(old []byte) ([]byte, error) {
			f := decodeFounder(old)
			switch {
			case slices.Contains(f.Rooms, name):
				return old, nil
			case len(f.Rooms) >= roomsPerDay:
				return nil, errRooms
			}
			return format.Tenant.Marshal(founder{today(), append(f.Rooms, name)})
		})
}

// decodeFounder returns no rooms for an earlier day.
func decodeFounder(data []byte) (f founder) {
	if format.Tenant.Unmarshal(data, &f) != nil || f.Day != today() {
		return founder{}
	}
	return f
}

// useRoom notes that a tenant is in use, if it is a room. After an error the next use tries again.
func (ts *Tenants) useRoom(ctx context.Context, l *live) {
	stale := func(r *record) bool {
		return r.Room != nil && clock.Now().Sub(r.Room.Used) > roomTouch
	}
	if !stale(&l.loaded.Load().record) {
		return
	}
	_, _ = ts.update(ctx, l.Name, func(r *record) error {
		if stale(r) {
			r.Room.Used = clock.Now()
		}
		return nil
	})
}

// abandoned reports whether the tenant is a room that has ended. A suspended one stays.
func (r *record) abandoned() bool {
	return r.Room != nil && r.State == active && clock.Now().Sub(r.Room.Used) > roomLife+roomTouch
}

// expireFounders forgets who has created rooms on earlier days.
func (ts *Tenants) expireFounders(ctx context.Context) error {
	v := ts.o.Values
	return sharded.Scanner(v.ScanOwned).Each(ctx, store.Range{Table: format.TenantRoomTable},
		func(some []store.Value) (string, error) {
			return "", v.Delete(ctx, slices.DeleteFunc(some,
				func(v store.Value) bool { return len(decodeFounder(v.Data).Rooms) > 0 }))
		})
}
