package tenant

import (
	"context"
	"errors"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/lib/format"
)

var _ auth.Tenants = (*Tenants)(nil)

// credential is the auth.Answer.Proof of a tenant's user.
type credential struct {
	tenant string // record.ID
	hash   string // empty for the password of a room, which never changes
}

// Name implements auth.Backend.
func (*Tenants) Name() string { return auth.TenantsName }

// holdDuring holds a tenant until a login has ended.
func (ts *Tenants) holdDuring(login context.Context, name string) (*live, error) {
	l, err := ts.hold(login, name)
	if err == nil {
		context.AfterFunc(login, func() { ts.release(l) })
	}
	return l, err
}

// Check implements auth.Backend. An unknown tenant costs a hash, too.
func (ts *Tenants) Check(ctx context.Context, r *auth.Request) (auth.Answer, error) {
	c := r.Client
	if !broker.ValidTenant(c.Tenant.Name) { // no other backend may get such a name
		return auth.Denied("expected a tenant of 1 to 63 of a-z, 0-9 and -"), nil
	}
	l, err := ts.holdDuring(ctx, c.Tenant.Name)
	if errors.Is(err, ErrUnknown) && ts.takesRooms(c.Listener) && len(r.Password) > 0 {
		if why, err := ts.createRoom(ctx, r); why != "" || err != nil {
			return auth.Denied(why), err
		}
		l, err = ts.holdDuring(ctx, c.Tenant.Name)
	}
	switch {
	case err == nil && ts.Refuses(&l.Tenant, c.Listener) != "":
		_, err := ts.decoy.Unknown(ctx, ts.o.Gate, r)
		return auth.Denied(noRooms), err
	case errors.Is(err, ErrUnknown):
		_, err := ts.decoy.Unknown(ctx, ts.o.Gate, r)
		return auth.Unknown(ErrUnknown.Error()), err
	case err != nil:
		return auth.Answer{}, err
	}
	return ts.checkPassword(ctx, r, l.loaded.Load())
}

func (ts *Tenants) checkPassword(
	ctx context.Context, r *auth.Request, t *loaded,
) (a auth.Answer, err error) {
	proof := credential{tenant: t.ID}
	if r.Client.HasUsername {
		if proof.hash, err = ts.userHash(ctx, r.Client, t.ID); err != nil {
			return a, err
		}
	}
	switch {
	case proof.hash != "":
		a, err = ts.decoy.Check(ctx, ts.o.Gate, r, proof.hash)
	case t.Room != nil:
		a, err = ts.decoy.Check(ctx, ts.o.Gate, r, t.Room.Hash)
	default:
		return ts.decoy.Unknown(ctx, ts.o.Gate, r)
	}
	a.Proof, a.OfTenant = proof, true
	return a, err
}

func (ts *Tenants) userHash(ctx context.Context, c *broker.Client, id string) (string, error) {
	data, err := ts.o.Values.Get(ctx, format.TenantUserTable, userKey(c.Tenant.Name, c.Username))
	if err != nil {
		return "", err
	}
	return hashOf(id, data)
}

// Enter implements auth.Tenants. ctx must end with the login.
func (ts *Tenants) Enter(
	ctx context.Context, name string, a auth.Answer,
) (_ *broker.Tenant, why string, _ error) {
	l, err := ts.holdDuring(ctx, name)
	if errors.Is(err, ErrUnknown) {
		return nil, err.Error(), nil
	}
	if err != nil {
		return nil, "", err
	}
	t := l.loaded.Load()
	if err := t.usable(); err != nil {
		return nil, err.Error(), nil //nolint:nilerr // a refusal, not a failure
	}
	// A stranger may have created a room under a name that another backend knows.
	if proof, own := a.Proof.(credential); own && proof.tenant != t.ID || !own && t.Room != nil {
		return nil, ErrUnknown.Error(), nil
	}
	ts.useRoom(ctx, l)
	return &l.Tenant, "", nil
}

// Recheck implements auth.Rechecker.
func (ts *Tenants) Recheck(ctx context.Context, c *broker.Client, proof any) (bool, error) {
	p, _ := proof.(credential)
	hash, err := ts.userHash(ctx, c, p.tenant)
	return err == nil && hash == p.hash, err
}

// revoke disconnects the clients whose user is gone, or has another password.
func (ts *Tenants) revoke(ctx context.Context, l *live, clients []*broker.Client) error {
	keys := make([]string, len(clients))
	for i, c := range clients {
		keys[i] = userKey(l.Name, c.Username)
	}
	values, err := ts.o.Values.GetAll(ctx, format.TenantUserTable, keys)
	for i, data := range values {
		if p, own := auth.ProofOf(clients[i]).(credential); own {
			if hash, err := hashOf(p.tenant, data); err != nil || hash != p.hash {
				ts.o.Broker.DisconnectClient(clients[i], errRevoked)
			}
		}
	}
	return err
}
