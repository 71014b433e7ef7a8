package learn

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/access/acl"
)

// A Denial is a request that some rules would deny.
type Denial struct {
	Tenant string    `json:"tenant,omitempty"`
	User   string    `json:"user,omitempty"`
	Client string    `json:"client"`
	Action string    `json:"action" enum:"connect,publish,will,subscribe,receive,unsubscribe"`
	Topic  string    `json:"topic,omitempty"`
	Rule   string    `json:"rule" doc:"the deciding line, or that none matched"`
	Count  int64     `json:"count" doc:"how often the client made the request"`
	Last   time.Time `json:"last"`
}

// An Impact says what some rules would deny.
type Impact struct {
	Requests int      `json:"requests" doc:"how many distinct requests are denied"`
	Clients  int      `json:"clients" doc:"how many clients have made them"`
	Denials  []Denial `json:"denials" nullable:"false" doc:"the latest 100 of these requests"`
}

// maxListed is how many denials an Impact lists.
const maxListed = 100

// denialName tells denials apart.
type denialName struct{ tenant, user, client, action, topic string }

func (d *Denial) name() denialName {
	return denialName{d.Tenant, d.User, d.Client, d.Action, d.Topic}
}

// Summarize adds up equal denials, such as those of several nodes.
func Summarize(denials []Denial) Impact {
	distinct, clients := map[denialName]Denial{}, map[denialName]bool{}
	for _, d := range denials {
		earlier := distinct[d.name()]
		d.Count += earlier.Count
		if earlier.Last.After(d.Last) {
			d.Last = earlier.Last
		}
		distinct[d.name()] = d
		clients[denialName{tenant: d.Tenant, user: d.User, client: d.Client}] = true
	}
	sorted := slices.SortedFunc(maps.Values(distinct), func(a, b Denial) int {
		return cmp.Or(b.Last.Compare(a.Last), strings.Compare(a.Client, b.Client),
			strings.Compare(a.Topic, b.Topic), strings.Compare(a.Action, b.Action))
	})
	listed := append([]Denial{}, sorted[:min(len(sorted), maxListed)]...)
	return Impact{Requests: len(sorted), Clients: len(clients), Denials: listed}
}

// String returns a phrase such as "3 requests of 2 clients".
func (i *Impact) String() string {
	return fmt.Sprintf("%s of %s", plural(i.Requests, "request"), plural(i.Clients, "client"))
}

// A Policy is what a record is checked against.
type Policy struct {
	Rules acl.Options
	// LocksOut returns why a client could not log in any more, or "". It may be nil.
	LocksOut func(c *broker.Client, sendsNoPassword bool) string
	// ChecksRetained is the option check_retain_source.
	ChecksRetained bool
}

// A replay checks the requests of one client against a Policy.
type replay struct {
	client   *broker.Client
	deciders []*acl.Decider
	// lockedOut says why the client could not log in. It is empty if it could.
	lockedOut string
}

func (p *Policy) replayOf(c *broker.Client) *replay {
	r := &replay{client: c}
	for _, rules := range p.Rules.RulesAt(c.Listener) {
		r.deciders = append(r.deciders, rules.For(r.client))
	}
	return r
}

// replayWithLogin is like replayOf, and also checks the login of a recorded client.
func (p *Policy) replayWithLogin(c *Client) *replay {
	r := p.replayOf(c.brokerClient())
	if p.LocksOut != nil && !c.Internal {
		r.lockedOut = p.LocksOut(r.client, c.NoPassword)
	}
	return r
}

// accessOf returns a recorded request as a question to rules. A folded level stays "+", which only
// a rule with a wildcard matches.
func (r *replay) accessOf(q *Request) *broker.Access {
	return &broker.Access{
		Client: r.client, Action: q.Action, QoS: q.QoS, Retain: q.Retain, Share: q.Share,
		Spelled: q.Spelled, Topic: []byte(strings.ReplaceAll(q.Topic, ownID, r.client.ID)),
	}
}

// denial returns why the policy denies a request, or "".
func (r *replay) denial(q *Request) string {
	if q.Action == broker.ActionConnect && r.lockedOut != "" {
		return r.lockedOut
	}
	a := r.accessOf(q)
	if q.Spelled > 0 && q.Action == broker.ActionSubscribe {
		a.Action = broker.ActionReceive // An HTTP listener asks only this.
	}
	for _, d := range r.deciders {
		if allow, _ := d.Decide(a); !allow {
			return d.Reason(a)
		}
		if a.Action == broker.ActionSubscribe && !d.MayReceiveAny(string(a.Topic)) {
			return "no rule lets it receive the messages of this subscription"
		}
	}
	return ""
}

// requestsWithConnect returns the requests of a client, and one for its connections.
func (c *Client) requestsWithConnect() []Request {
	if c.Internal {
		return c.Requests
	}
	connect := Request{Count: c.Connects, Last: c.Began / 1000}
	connect.Action = broker.ActionConnect
	return append(slices.Clip(c.Requests), connect)
}

// Impact returns the recorded requests that a policy denies. It leaves out those that present, the
// policy in force, denies already. present may be nil. An anonymous client that has since logged in
// is checked as that user, because it makes its requests as that user from now on.
func (r Record) Impact(next, present *Policy) Impact {
	r = r.withSuccessors()
	var denials []Denial
	for i := range r.Clients {
		c := &r.Clients[i]
		after := next.replayWithLogin(c)
		var before *replay
		if present != nil {
			before = present.replayWithLogin(c)
		}
		for _, q := range c.requestsWithConnect() {
			rule := after.denial(&q)
			if rule == "" || before != nil && before.denial(&q) != "" {
				continue
			}
			denials = append(denials, Denial{
				Tenant: c.Tenant, User: after.client.Username, Client: c.name().id,
				Action: q.Action.String(), Topic: strings.ReplaceAll(q.Topic, ownID, "%c"),
				Rule: rule, Count: q.Count, Last: time.Unix(q.Last, 0).UTC(),
			})
		}
	}
	return Summarize(denials)
}

// Unused returns the lines of rules that allow something, and that no recorded request needs. Like
// Impact, it checks an anonymous client as the user that it has become. A line that lets one of
// the retained messages be delivered is needed, too. retained may be nil.
func (r Record) Unused(rules acl.Options, retained Retained) []acl.Reference {
	r = r.withSuccessors()
	policy, needed := Policy{Rules: rules}, map[*acl.Rule]bool{}
	for i := range r.Clients {
		replay := policy.replayOf(r.Clients[i].brokerClient())
		for _, q := range r.Clients[i].requestsWithConnect() {
			for _, d := range replay.deciders {
				for _, rule := range neededBy(d, replay.accessOf(&q)) {
					needed[rule] = true
				}
			}
		}
	}
	policy.addNeededBy(retained, needed)
	unused := []acl.Reference{}
	for _, file := range rules.AllRules() {
		for _, rule := range file.AllowRules() {
			if !needed[rule] {
				unused = append(unused,
					acl.Reference{File: rule.File, Line: rule.Line, Text: rule.Text})
			}
		}
	}
	return unused
}

// neededBy returns the rules that a request needs. One of them may be nil. A subscription also
// needs those that let its client receive and unsubscribe.
func neededBy(d *acl.Decider, a *broker.Access) []*acl.Rule {
	_, deciding := d.Decide(a)
	needed, name := []*acl.Rule{deciding}, string(a.Topic)
	if a.Action == broker.ActionSubscribe {
		needed = append(needed, d.Allowing(broker.ActionReceive, name)...)
		needed = append(needed, d.Allowing(broker.ActionUnsubscribe, name)...)
	}
	if strings.Contains(name, "+") { // The request may stand for many others.
		needed = append(needed, d.Allowing(a.Action, name)...)
	}
	return needed
}
