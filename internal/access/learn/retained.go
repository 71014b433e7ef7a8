package learn

import (
	"context"
	"iter"
	"strings"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/access/acl"
)

// maxExamples is how many messages a Withheld lists.
const maxExamples = 10

// Retained yields for each retained message of a client what check_retain_source asks the rules.
type Retained = iter.Seq[*broker.Access]

// Withheld describes the retained messages that subscribers would not get any more, because rules
// deny them to the client that has published them.
type Withheld struct {
	Count    int               `json:"count"`
	Examples []WithheldMessage `json:"examples" nullable:"false" doc:"the first 10 of them"`
	Advice   string            `json:"advice,omitempty" doc:"what the operator can do"`
}

// A WithheldMessage is a retained message with its publisher.
type WithheldMessage struct {
	Tenant string `json:"tenant,omitempty"`
	User   string `json:"user,omitempty"`
	Client string `json:"client"`
	Topic  string `json:"topic"`
	Rule   string `json:"rule" doc:"the deciding line, or that none matched"`
}

const withheldAdvice = "Rules are checked against the client that published a retained message, " +
	"with the login that it had then. Let the devices publish these messages again, allow the " +
	"topics to the old publishers, or set check_retain_source false."

// Retained returns the retained messages of a tenant's clients, or of all clients for "". It sets
// *failure if it has left some out.
func (l *Learner) Retained(ctx context.Context, tenant string, failure *error) Retained {
	retained := l.o.Broker.Retained().Reporting(failure)
	return func(yield func(*broker.Access) bool) {
		for _, filter := range filtersOf(retained, tenant) {
			for m := range retained.Match(filter, "") {
				if ctx.Err() != nil {
					*failure = ctx.Err()
					return
				}
				c := retained.Publisher(m)
				if c == nil || c.Trusted || tenant != "" && c.TenantName() != tenant {
					continue
				}
				q := &broker.Access{
					Client: c, Action: broker.ActionPublish, Topic: []byte(m.Topic), QoS: m.QoS,
					Retain: true, Size: len(m.Payload), Source: true,
				}
				q.Topic = ownTopic(q)
				if !yield(q) {
					return
				}
			}
		}
	}
}

// filtersOf returns filters that match all retained messages of a tenant, or of the broker for "".
func filtersOf(retained broker.Retained, tenant string) []string {
	if tenant != "" {
		return []string{broker.TenantPrefix(tenant) + "#"}
	}
	const pageSize = 64
	filters := []string{"#"} // It does not match the first levels that begin with $.
	for after := ""; after < "%"; {
		page := retained.Branches("", after, pageSize)
		for _, branch := range page {
			after = branch.Topic + "/"
			if strings.HasPrefix(after, "$") {
				filters = append(filters, after+"#")
			}
		}
		if len(page) < pageSize {
			break
		}
	}
	return filters
}

// withholds returns why the policy withholds a retained message, or "".
func (p *Policy) withholds(q *broker.Access) string {
	if p == nil || !p.ChecksRetained {
		return ""
	}
	for _, d := range p.replayOf(q.Client).deciders {
		if allow, _ := d.Decide(q); !allow {
			return d.Reason(q)
		}
	}
	return ""
}

// Withheld returns the retained messages that the policy withholds. It leaves out those that
// present, the policy in force, withholds already. present may be nil.
func (p *Policy) Withheld(retained Retained, present *Policy) Withheld {
	w := Withheld{Examples: []WithheldMessage{}}
	if !p.ChecksRetained || len(p.Rules.AllRules()) == 0 {
		return w
	}
	for q := range retained {
		rule := p.withholds(q)
		if rule == "" || present.withholds(q) != "" {
			continue
		}
		w.Count++
		w.Advice = withheldAdvice
		if len(w.Examples) < maxExamples {
			w.Examples = append(w.Examples, WithheldMessage{
				Tenant: q.Client.TenantName(), User: q.Client.Username, Client: q.Client.ID,
				Topic: string(q.Topic), Rule: rule,
			})
		}
	}
	return w
}

// addNeededBy marks the rules that decide about the retained messages, which may be nil.
func (p *Policy) addNeededBy(retained Retained, needed map[*acl.Rule]bool) {
	if retained == nil {
		return
	}
	for q := range retained {
		for _, d := range p.replayOf(q.Client).deciders {
			_, rule := d.Decide(q)
			needed[rule] = true
		}
	}
}

// String returns a phrase such as "3 retained messages".
func (w *Withheld) String() string { return plural(w.Count, "retained message") }
