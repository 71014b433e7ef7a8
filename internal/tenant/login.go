package tenant

import (
	"context"
	"errors"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/lib/format"
)

var _ auth.Tenants = (*Tenants)(nil)

// credential records what a tenant's client has logged in with, so that a later change can be
// detected. The broker keeps it with the client, as auth.Answer.Proof.
type credential struct {
	// tenantID is the random id that the tenant had at the login. A later tenant of the same name
	// has another.
	tenantID string
	// passwordHash is the hash of the user's password at the time of the login. It is empty in a
	// room, a tenant that a client has created by logging in, whose password never changes.
	passwordHash string
}

// Name implements auth.Backend.
func (*Tenants) Name() string { return auth.TenantsName }

// holdDuringLogin holds a tenant until the context of a login ends.
func (ts *Tenants) holdDuringLogin(login context.Context, name string) (*heldTenant, error) {
	held, err := ts.hold(login, name)
	if err == nil {
		context.AfterFunc(login, func() { ts.release(held) })
	}
	return held, err
}

// Check implements auth.Backend. A login to an unknown tenant also computes a hash, so that its
// duration does not reveal which tenants exist.
func (ts *Tenants) Check(ctx context.Context, r *auth.Request) (auth.Answer, error) {
	c := r.Client
	// The login is denied, so that no other backend gets an invalid name.
	if !broker.ValidTenant(c.Tenant.Name) {
		return auth.Denied("expected a tenant of 1 to 63 of a-z, 0-9 and -"), nil
	}
	held, err := ts.holdDuringLogin(ctx, c.Tenant.Name)
	if errors.Is(err, ErrUnknown) && ts.allowsRooms(c.Listener) && len(r.Password) > 0 {
		if refusal, err := ts.createRoom(ctx, r); refusal != "" || err != nil {
			return auth.Denied(refusal), err
		}
		held, err = ts.holdDuringLogin(ctx, c.Tenant.Name)
	}
	switch {
	case err == nil && ts.Refuses(&held.Tenant, c.Listener) != "":
		_, err := ts.decoy.Unknown(ctx, ts.opts.Gate, r)
		return auth.Denied(roomRefusal), err
	case errors.Is(err, ErrUnknown):
		_, err := ts.decoy.Unknown(ctx, ts.opts.Gate, r)
		return auth.Unknown(ErrUnknown.Error()), err
	case err != nil:
		return auth.Answer{}, err
	}
	return ts.checkPassword(ctx, r, held.current.Load())
}

// checkPassword checks a login against its user's password, or else against the password of the
// room.
func (ts *Tenants) checkPassword(
	ctx context.Context, r *auth.Request, current *compiledRecord,
) (answer auth.Answer, err error) {
	proof := credential{tenantID: current.ID}
	if r.Client.HasUsername {
		proof.passwordHash, err = ts.userHash(ctx, r.Client, current.ID)
		if err != nil {
			return answer, err
		}
	}
	switch {
	case proof.passwordHash != "":
		answer, err = ts.decoy.Check(ctx, ts.opts.Gate, r, proof.passwordHash)
	case current.Room != nil:
		answer, err = ts.decoy.Check(ctx, ts.opts.Gate, r, current.Room.PasswordHash)
	default:
		return ts.decoy.Unknown(ctx, ts.opts.Gate, r)
	}
	answer.Proof = proof
	answer.OfTenant = true
	return answer, err
}

// userHash returns the password hash of a client's user, or "" if there is no such user.
func (ts *Tenants) userHash(
	ctx context.Context, c *broker.Client, tenantID string,
) (string, error) {
	data, err := ts.opts.Values.Get(ctx, format.TenantUserTable, userKey(c.Tenant.Name, c.Username))
	if err != nil {
		return "", err
	}
	return decodePasswordHash(tenantID, data)
}

// Enter implements auth.Tenants. ctx must end with the login.
func (ts *Tenants) Enter(
	ctx context.Context, name string, a auth.Answer,
) (_ *broker.Tenant, refusal string, _ error) {
	held, err := ts.holdDuringLogin(ctx, name)
	if errors.Is(err, ErrUnknown) {
		return nil, err.Error(), nil
	}
	if err != nil {
		return nil, "", err
	}
	current := held.current.Load()
	if err := current.checkActive(); err != nil {
		return nil, err.Error(), nil //nolint:nilerr // a refusal, not a failure
	}
	// A stranger may have created a room under a name that another backend knows.
	proof, isOurs := a.Proof.(credential)
	if isOurs && proof.tenantID != current.ID || !isOurs && current.Room != nil {
		return nil, ErrUnknown.Error(), nil
	}
	ts.touchRoom(ctx, held)
	return &held.Tenant, "", nil
}

// Recheck implements auth.Rechecker.
func (ts *Tenants) Recheck(ctx context.Context, c *broker.Client, proof any) (bool, error) {
	p, _ := proof.(credential)
	hash, err := ts.userHash(ctx, c, p.tenantID)
	return err == nil && hash == p.passwordHash, err
}

// disconnectRevoked disconnects the clients whose user has been deleted or has another password.
func (ts *Tenants) disconnectRevoked(
	ctx context.Context, held *heldTenant, clients []*broker.Client,
) error {
	keys := make([]string, len(clients))
	for i, c := range clients {
		keys[i] = userKey(held.Name, c.Username)
	}
	values, err := ts.opts.Values.GetAll(ctx, format.TenantUserTable, keys)
	for i, data := range values {
		if proof, isOurs := auth.ProofOf(clients[i]).(credential); isOurs {
			hash, err := decodePasswordHash(proof.tenantID, data)
			if err != nil || hash != proof.passwordHash {
				ts.opts.Broker.DisconnectClient(clients[i], errCredentialsRevoked)
			}
		}
	}
	return err
}
