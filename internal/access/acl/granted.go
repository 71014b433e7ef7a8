package acl

import (
	"bytes"
	"slices"

	"github.com/uniomq/unio/broker"
)

// granted is the Grant of one client.
type granted struct {
	set
	mount string // of the listener: a Grant has topics as the client sees them
	by    Granter
	of    *Grant
}

// current reports whether the client still has this Grant. g may be nil.
func (g *granted) current() bool { return g == nil || g.by.Grant() == g.of }

// A Say is what a Grant says about a request.
type Say uint8

// The values of Say.
const (
	SaysNothing Say = iota // the rules of the listener decide
	SaysYes                // only a rule of the listener that denies it counts
	SaysNo
)

// grantedTo returns the Grant of a client, or nil if it has none or it is not known any more.
func (o *inForce) grantedTo(c *broker.Client) *granted {
	by, ok := c.Auth.(Granter)
	if !c.Granted || !ok {
		return nil
	}
	g := by.Grant()
	return &granted{g.rules.setOf(c), o.MountPoints[c.Listener], by, g}
}

// asks returns the request as the Grant sees it.
func (g *granted) asks(q broker.Access) *broker.Access {
	q.Topic = q.Topic[min(len(g.mount), len(q.Topic)):]
	return &q
}

// login returns what the Grant of a client says, and the rule that says it, if any.
func (r *rights) login(q *broker.Access) (Say, *Rule) {
	g := r.granted
	switch {
	case !q.Client.Granted, q.Action == broker.ActionConnect, q.Action == broker.ActionUnsubscribe:
		return SaysNothing, nil
	case g == nil && q.Client.Partial: // it was allowed when the broker accepted the message
		return SaysYes, nil
	case g == nil:
		return SaysNothing, nil
	case !g.of.all && !bytes.HasPrefix(q.Topic, []byte(g.mount)): // a hook has changed the topic
		return r.unanswered(), nil
	}
	asked := g.asks(*q)
	allow, rule := g.decide(asked)
	switch {
	case g.of.all, rule != nil && allow:
		return SaysYes, rule
	case rule != nil:
		return SaysNo, rule
	case allow:
		return SaysNothing, nil
	}
	if says := g.of.answers.say(asked); says != SaysNothing {
		return says, nil
	}
	return r.unanswered(), nil
}

// unanswered is the Say about a request that the Grant does not cover.
func (r *rights) unanswered() Say {
	if r.granted.of.only || r.bare() {
		return SaysNo
	}
	return SaysNothing
}

// bare reports whether the listener has no rules that could allow what a Grant leaves open.
func (r *rights) bare() bool {
	return !slices.ContainsFunc(r.sets, func(s set) bool { return !s.rules.model.restricts })
}

// explainSay explains what login has returned.
func (g *granted) explainSay(q broker.Access, says Say) Explanation {
	e := g.explain(g.asks(q))
	if e.Allow = says == SaysYes; e.Allow && e.Rule == nil && !g.of.all {
		e.Reason = "auth_http_acl_url has allowed it"
	}
	return e
}
