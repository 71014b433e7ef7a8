package access

import (
	"context"
	"fmt"
	"log/slog"
	"sync"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/part"
	"github.com/uniomq/unio/mqtt"
)

// Review is the last part of a server that gets a new configuration. It disconnects the clients
// that would no longer be accepted, and ends everything that the new rules do not allow.
type Review struct {
	log    *slog.Logger
	broker *broker.Broker
	access *Access

	// usersChanged is called whenever other users may have come into force.
	usersChanged func()

	running sync.WaitGroup

	mu     sync.Mutex // guards the fields below
	stop   context.CancelFunc
	closed bool
}

// NewReview returns a Review of the clients of b. a authenticates and authorizes them.
func NewReview(log *slog.Logger, b *broker.Broker, a *Access) *Review {
	return &Review{log: log, broker: b, access: a, usersChanged: func() {}}
}

// Prepare implements part.Part.
func (r *Review) Prepare(cfg *config.Config) (part.Prepared, error) {
	return part.Prepared{Use: func() { r.use(cfg.ExplainToClient) }}, nil
}

// Start implements part.Part.
func (*Review) Start() error { return nil }

// Close implements part.Part.
func (r *Review) Close(context.Context) error {
	r.mu.Lock()
	r.closed = true
	if r.stop != nil {
		r.stop()
	}
	r.mu.Unlock()
	r.running.Wait()
	return nil
}

// Users disconnects the clients whose login is not valid any more, after ChangeUsers.
func (r *Review) Users(explain bool) {
	r.usersChanged()
	r.broker.RecheckLogins()
	r.disconnectInvalid(explain)
}

// use checks all clients against the current configuration. Some backends have to ask a server
// about a client. These checks continue after use has returned.
func (r *Review) use(explain bool) {
	r.access.Audit.Write("reload")
	r.Rules(explain)
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed {
		return
	}
	if r.stop != nil {
		r.stop() // a recheck may still be running
	}
	var ctx context.Context
	ctx, r.stop = context.WithCancel(context.Background())
	r.running.Go(func() { r.recheck(ctx) })
}

// recheckRules applies the rules and the limits to the present sessions.
func (r *Review) recheckRules() {
	r.broker.Recheck(nil)
	if r.access.Authorizer.HadLimits() {
		r.broker.RecheckLimits()
	}
}

// disconnectInvalid disconnects three kinds of clients: those whose user was removed or has another
// password, anonymous clients if these are no longer allowed, and clients that the rules no longer
// allow to connect.
func (r *Review) disconnectInvalid(explain bool) {
	judge := r.access.Judge()
	for _, c := range r.broker.Clients() {
		if !r.access.Authenticator.Valid(c) {
			r.revoke(c)
			continue
		}
		a := (broker.Access{Client: c, Action: broker.ActionConnect})
		if !judge.Authorize(a) {
			why := r.access.Why(a).Text
			cause := fmt.Errorf("the rules no longer allow it to be connected: %s: %w", why,
				mqtt.NotAuthorized)
			if explain {
				cause = broker.WithReason(cause, why)
			}
			r.broker.DisconnectClient(c, cause)
		}
	}
}

// recheckers is how many connected clients are rechecked at the same time.
const recheckers = 4

// recheck checks the clients whose backends have to ask a server. It disconnects those that would
// no longer be accepted. If a backend cannot find out, the client stays connected.
func (r *Review) recheck(ctx context.Context) {
	clients := make(chan *broker.Client)
	var done sync.WaitGroup
	for range recheckers {
		done.Go(func() {
			for c := range clients {
				valid, err := r.access.Authenticator.Recheck(ctx, c)
				switch {
				case err != nil && ctx.Err() == nil:
					r.access.fault("recheck", err)
				case err == nil && !valid:
					r.revoke(c)
				}
			}
		})
	}
	for _, c := range r.broker.Clients() {
		if ctx.Err() != nil {
			break
		}
		clients <- c
	}
	close(clients)
	done.Wait()
}

var errRevoked = fmt.Errorf("its credentials are no longer valid: %w", mqtt.NotAuthorized)

// revoke disconnects a client that would no longer be accepted.
func (r *Review) revoke(c *broker.Client) {
	if r.broker.DisconnectClient(c, errRevoked) {
		r.access.Audit.Write("revoked", describe(c)...)
	}
}
