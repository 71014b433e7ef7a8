package auth

import "github.com/uniomq/unio/broker"

// A Screen refuses clients that a chain has accepted, such as one with the name of a removed user.
// Its methods return the reason, or "". They do no I/O.
type Screen interface {
	// RefusesName gets the backend that has accepted the client, or "" for allow_anonymous.
	RefusesName(c *broker.Client, backend string) (why string)
	RefusesCertificate(c *broker.Client) (why string)
}

// screen returns why the Screen refuses a client that a backend has accepted, or "".
func (g *generation) screen(c *broker.Client, backend string) (why string) {
	if g.Screen == nil || backend == PoliciesName {
		return ""
	}
	if why := g.Screen.RefusesName(c, backend); why != "" {
		return why
	}
	return g.Screen.RefusesCertificate(c)
}

// overrule refuses an accepted client, unless why is empty.
func (d *Decision) overrule(why string) {
	if why != "" {
		d.Allowed = false
		d.Said = d.Said[:max(len(d.Said)-1, 0)] // The acceptance would only confuse.
		d.add(chainName, Denied(why), nil)
	}
}
