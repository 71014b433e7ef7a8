package auth

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/access/acl"
	"github.com/uniomq/unio/mqtt"
)

// A Source is a remote Backend that may have ACLs. They apply to all clients of its listeners,
// whichever backend has accepted them.
type Source interface {
	HasACL() bool
	// FetchACL adds the permissions of a client to f.
	FetchACL(ctx context.Context, c *broker.Client, f *acl.Fetched) error
}

// An Asker is a Source that answers only about single requests.
type Asker interface {
	Ask(ctx context.Context, q broker.Access) (acl.Say, error)
}

// sources returns the backends with ACLs, and the Asker among them, or nil.
func (l *Listener) sources() (all []*remote, asker *remote) {
	for _, b := range l.Chain {
		r, ok := b.(*remote)
		if !ok {
			continue
		}
		if s, ok := r.Backend.(Source); ok && s.HasACL() {
			all = append(all, r)
			if _, ok := s.(Asker); ok {
				asker = r
			}
		}
	}
	return all, asker
}

// permissions are what the Sources have said about one client. The nil value is a
// broker.Consultant that knows everything.
type permissions struct {
	by      *Authenticator
	login   *acl.Grant   // of the token; may be nil
	answers *acl.Answers // nil without an Asker
	prefix  string       // Listener.TopicPrefix at the login
	grant   atomic.Pointer[acl.Grant]
	begun   atomic.Uint32 // numbers the fetches, so that a slow one does not undo a later one

	retry atomic.Pointer[time.Time] // until then stale answers count, because the Asker has failed

	mu      sync.Mutex
	applied uint32
	fetched acl.Fetched
}

var _ broker.Consultant = proof{}

// fetchACL gives an accepted client its permissions, or refuses it.
func (g *generation) fetchACL(ctx context.Context, c *broker.Client, d *Decision) {
	l := g.listener(c.Listener)
	sources, asker := l.sources()
	if len(sources) == 0 {
		return
	}
	p := &permissions{by: g.owner, login: d.proof.grant, prefix: l.TopicPrefix}
	if asker != nil {
		p.answers = new(acl.Answers)
	}
	if _, err := p.fetch(ctx, g, c, sources); err != nil {
		d.Allowed, d.Said = false, nil
		d.add("acl", Answer{}, err)
		return
	}
	d.proof.permissions = p
	c.Auth, c.Granted = d.proof, true
}

// ErrDemoted says that a client must log in again, because the Asker was not asked about its
// subscriptions.
var ErrDemoted = fmt.Errorf("it is no longer a superuser: %w", mqtt.NotAuthorized)

func (p *permissions) fetch(
	ctx context.Context, g *generation, c *broker.Client, sources []*remote,
) (changed bool, _ error) {
	number, f := p.begun.Add(1), acl.Fetched{Superuser: isSuperuser(c)}
	for _, r := range sources {
		if f.Superuser {
			break
		}
		if err := r.call(ctx, fetching, c, func(ctx context.Context) error {
			return r.Backend.(Source).FetchACL(ctx, c, &f)
		}); err != nil {
			return false, fmt.Errorf("%s: %w", r.Name(), err)
		}
	}
	changed, err := p.apply(number, f)
	if changed && len(f.Skipped) > 0 && g.Skipped != nil {
		g.Skipped(fmt.Errorf("client %.100q: %s (%d skipped)", c.ID, f.Skipped[0], len(f.Skipped)))
	}
	return changed, err
}

// apply makes the result of the fetch with this number the client's permissions.
func (p *permissions) apply(number uint32, f acl.Fetched) (changed bool, _ error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if number < p.applied {
		return false, nil
	}
	if p.applied = number; number > 1 && reflect.DeepEqual(f, p.fetched) {
		return false, nil
	}
	grant, err := p.login.Extend(f, p.answers)
	if err != nil {
		return false, err
	}
	if p.fetched.Superuser && grant.Asks() {
		return false, ErrDemoted
	}
	p.fetched = f
	p.grant.Store(grant)
	return true, nil
}

func isSuperuser(c *broker.Client) bool {
	all := slices.Concat(c.Attributes["superuser"], c.Attributes["is_superuser"])
	return slices.ContainsFunc(all, func(text string) bool { return MeansSuperuser(text) })
}

// fits reports whether a listener has the kinds of Sources and the prefix that it had at the login.
func (p *permissions) fits(l *Listener) bool {
	sources, asker := l.sources()
	if p == nil {
		return len(sources) == 0
	}
	return len(sources) > 0 && (asker == nil) == (p.answers == nil) && l.TopicPrefix == p.prefix
}

// prefixed returns a request as the Asker sees it.
func (p *permissions) prefixed(q broker.Access) broker.Access {
	if p.prefix != "" {
		q.Topic = append([]byte(p.prefix), q.Topic...)
	}
	return q
}

// Knows implements broker.Consultant.
func (p *permissions) Knows(q broker.Access) bool {
	if p == nil || !p.grant.Load().Asks() {
		return true
	}
	_, found, fresh := p.answers.Has(p.prefixed(q))
	retry := p.retry.Load()
	return fresh || found && retry != nil && time.Now().Before(*retry)
}

// Consult implements broker.Consultant. A stale answer outlasts an outage.
func (p *permissions) Consult(ctx context.Context, q broker.Access) error {
	q = p.prefixed(q)
	began := time.Now()
	says, err := p.ask(ctx, q)
	if err == nil {
		p.answers.Put(q, says)
		return nil
	}
	if _, found, _ := p.answers.Has(q); found { // timeouts may take a fifth of the client's time
		p.retry.Store(new(time.Now().Add(max(time.Second, 4*time.Since(began)))))
		return nil
	}
	return &broker.OptionError{
		Option: "auth_http_acl_url",
		// not wrapped: an EOF or a timeout would be blamed on the client
		Err: fmt.Errorf("the ACL service failed: %s: %w", err.Error(), mqtt.ServerBusy),
	}
}

// Forget implements broker.Consultant.
func (p *permissions) Forget(share, filter string) {
	if p != nil && p.answers != nil {
		p.answers.Forget(share, p.prefix+filter)
	}
}

func (p *permissions) ask(ctx context.Context, q broker.Access) (says acl.Say, err error) {
	g := p.by.use()
	defer g.users.Done()
	_, r := g.listener(q.Client.Listener).sources()
	if r == nil {
		return says, errors.New("a reload has removed it")
	}
	err = r.call(ctx, asking, q.Client, func(ctx context.Context) (err error) {
		says, err = r.Backend.(Asker).Ask(ctx, q)
		return err
	})
	return says, err
}

// HasFetchedACL reports whether a client has permissions from a Source.
func HasFetchedACL(c *broker.Client) bool {
	p := proofOf(c)
	return p.permissions != nil
}

// RefreshACL fetches the permissions of such a client again. After an error it keeps the old ones.
func RefreshACL(ctx context.Context, c *broker.Client) (changed bool, err error) {
	p := proofOf(c).permissions
	g := p.by.use()
	defer g.users.Done()
	l := g.listener(c.Listener)
	if !p.fits(l) {
		return false, nil // the reload disconnects it
	}
	sources, _ := l.sources()
	if changed, err = p.fetch(ctx, g, c, sources); err != nil || !p.grant.Load().Asks() {
		return changed, err
	}
	also, err := p.answers.Refresh(func(q broker.Access) (acl.Say, error) {
		q.Client = c
		return p.ask(ctx, q)
	})
	return changed || also, err
}

// Suppose gives a made-up client the permissions that a request needs, unless it has them from a
// connected one. The topic has no mount point.
func (a *Authenticator) Suppose(ctx context.Context, q broker.Access) error {
	c, d := q.Client, &Decision{Allowed: true}
	d.proof = proofOf(c)
	if d.proof.permissions != nil && (q.Action == broker.ActionReceive || d.proof.Knows(q)) {
		return nil
	}
	g := a.use()
	defer g.users.Done()
	if g.fetchACL(ctx, c, d); !d.Allowed {
		return &Refusal{d}
	}
	if q.Action == broker.ActionReceive {
		q.Action = broker.ActionSubscribe
	}
	if q.Action == broker.ActionConnect || q.Action == broker.ActionUnsubscribe ||
		d.proof.Knows(q) {
		return nil
	}
	return d.proof.Consult(ctx, q)
}
