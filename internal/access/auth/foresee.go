package auth

import (
	"github.com/uniomq/unio/broker"
)

// A Foreseer is a Backend that knows some answers without the password, and without asking a
// server.
type Foreseer interface {
	// Foresee returns the answer that Check gives for every password. ok is false if the answer
	// depends on the password.
	Foresee(c *broker.Client) (a Answer, ok bool)
}

// Foresee returns the decision about a client as far as it does not depend on its password. If it
// does, Foresee returns nil, and the name of the backend that decides. It does not ask the Guard,
// and reports nothing.
func (a *Authenticator) Foresee(c *broker.Client) (d *Decision, decides string) {
	g := a.use()
	defer g.users.Done()
	l := g.listenerOf(c)
	d = &Decision{}
	for _, b := range l.Chain {
		f, ok := b.(Foreseer)
		if !ok {
			return nil, b.Name()
		}
		answer, ok := f.Foresee(c)
		if !ok {
			return nil, b.Name()
		}
		if d.add(b.Name(), answer, nil) {
			break
		}
	}
	if !d.Allowed && d.Code == 0 {
		l.conclude(d, c)
	}
	if d.Allowed && g.Screen != nil {
		d.overrule(g.Screen.RefusesName(c, d.proof.backend))
	}
	return d, ""
}

// Foresee implements Foreseer.
func (transport) Foresee(c *broker.Client) (Answer, bool) { return byTransport(c), true }

// Foresee implements Foreseer.
func (f *passwordFile) Foresee(c *broker.Client) (Answer, bool) {
	if !c.HasUsername {
		return Unknown("no user name"), true
	}
	_, known := f.of(c.Username).users[c.Username]
	return Unknown("unknown user"), !known
}

// Foresee implements Foreseer. A remote backend knows no answer without its server.
func (r *remote) Foresee(c *broker.Client) (Answer, bool) {
	if f, ok := r.Backend.(Foreseer); ok {
		return f.Foresee(c)
	}
	return Answer{}, false
}
