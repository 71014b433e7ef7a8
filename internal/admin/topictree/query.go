package topictree

import (
	"slices"
	"strings"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/store"
)

// MaxLimit is the largest Query.Limit.
const MaxLimit = 500

// A Query asks for the levels below a prefix. Topics are those inside the broker, with the mount
// point.
type Query struct {
	Prefix string // empty for the first levels, or a topic and a slash
	// After is for the next page: the last Topic of the page before and a slash. Empty: the first
	After string
	Limit int // 1 to MaxLimit
	// Since is Page.Seq of an earlier answer. Then only those levels come that have changed since,
	// or whose rate may have. 0: all
	Since uint64
}

// A Page is the answer to a Query.
type Page struct {
	Topics []Topic   // in the order of their levels
	More   bool      // there is another page
	Seq    uint64    // for Query.Since
	Begun  time.Time // since when messages are counted
	Lost   uint64    // messages that are not counted, because too many came at once
}

// A Topic is a level of topics. Its numbers are about the topic that ends there and all below it.
// They count from Page.Begun, and are estimates if more than broker.TapRate messages come in a
// second.
type Topic struct {
	Topic    string
	Topics   int // at least so many have messages; 1 is often the topic itself
	Messages uint64
	Rate     float64 // messages a second, in the last seconds
	Last     *Value  // the last message to this very topic; nil: there is none
	Retained bool    // this very topic has a retained message now
}

// Value is a message.
type Value struct {
	Payload  []byte // the first MaxPayload bytes
	Size     int    // bytes of the whole payload
	QoS      byte
	Retain   bool // it was published with RETAIN
	ClientID string
	At       time.Time // zero: not known
}

// Children returns the next levels below a prefix. The error is ErrClosed, or broker.ErrTaps.
func (t *Tree) Children(q Query) (Page, error) {
	q.Limit = min(max(q.Limit, 1), MaxLimit)
	var kept []broker.Branch
	var missing error
	retained := t.b.Retained().Reporting(&missing)
	if q.Since == 0 { // what is retained later comes through the tap
		kept = retained.Branches(q.Prefix, q.After, q.Limit+1)
	}
	p, err := t.live(&q, time.Now())
	if err != nil {
		return p, err
	}
	p.Topics = merge(p.Topics, kept)
	if len(p.Topics) > q.Limit {
		p.Topics, p.More = p.Topics[:q.Limit], true
	}
	for i := 0; i < len(p.Topics) && missing == nil; i++ {
		row := &p.Topics[i]
		row.Retained = retained.Get(row.Topic) != nil
	}
	return p, missing
}

// live returns what messages have come to.
func (t *Tree) live(q *Query, now time.Time) (Page, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if err := t.ask(now); err != nil {
		return Page{}, err
	}
	return Page{
		Topics: t.nodes.rows(q, now), Seq: t.nodes.seq, Lost: t.nodes.lost, Begun: t.nodes.begun,
	}, nil
}

// Topic returns one topic, with all below it.
func (t *Tree) Topic(name string) (Topic, error) {
	now := time.Now()
	var missing error
	m := t.b.Retained().Reporting(&missing).Get(name)
	t.mu.Lock()
	defer t.mu.Unlock()
	if err := t.ask(now); err != nil {
		return Topic{}, err
	}
	row := Topic{Topic: name}
	if n := t.nodes.find(name); n != nil {
		row = t.nodes.row(n, name, now)
	}
	row.Retained = m != nil
	if row.Last == nil && m != nil {
		row.Last = valueOf(m)
	}
	return row, missing
}

// rows returns the levels that messages have come to, one more than the page has.
func (t *nodes) rows(q *Query, now time.Time) []Topic {
	n := &t.root
	if q.Prefix != "" {
		if n = t.find(strings.TrimSuffix(q.Prefix, "/")); n == nil {
			return nil
		}
	}
	after, further := strings.CutPrefix(strings.TrimSuffix(q.After, "/"), q.Prefix)
	further = further && q.After != ""
	var all []Topic
	for _, child := range n.first(q.Limit+1, func(c *node) bool {
		return (!further || c.level > after) &&
			(q.Since == 0 || c.changed > q.Since || now.Sub(c.at) < 6*memory)
	}) {
		all = append(all, t.row(child, q.Prefix+child.level, now))
	}
	return all
}

// row returns what operators see of a node.
func (t *nodes) row(n *node, name string, now time.Time) Topic {
	row := Topic{Topic: name, Topics: n.topics, Messages: n.messages}
	// In the first seconds a rate is too low, as if nothing had come before.
	age := max(now.Sub(t.begun), time.Second)
	row.Rate = n.rate * decay(now.Sub(n.at)) / (1 - decay(age))
	if n.value != nil {
		v := n.value.Value
		v.Payload = append([]byte(nil), v.Payload...)
		row.Last = &v
	}
	return row
}

// merge joins levels that messages have come to with those that have retained messages. Both are in
// order.
func merge(live []Topic, kept []broker.Branch) []Topic {
	all := make([]Topic, 0, len(live)+len(kept))
	for len(live)+len(kept) > 0 {
		var row Topic
		order := 0
		switch {
		case len(live) == 0:
			order = 1
		case len(kept) == 0:
			order = -1
		default:
			order = strings.Compare(live[0].Topic, kept[0].Topic)
		}
		if order <= 0 {
			row, live = live[0], live[1:]
		}
		if order >= 0 {
			row.add(&kept[0])
			kept = kept[1:]
		}
		all = append(all, row)
	}
	return all
}

// add adds what is retained.
func (t *Topic) add(b *broker.Branch) {
	t.Topic = b.Topic
	n := b.Below
	if b.Message != nil {
		n++
		if t.Last == nil {
			t.Last = valueOf(b.Message)
		}
	}
	t.Topics = max(t.Topics, n)
}

func valueOf(m *store.Message) *Value {
	return &Value{
		Payload: slices.Clone(m.Payload[:min(len(m.Payload), MaxPayload)]), Size: len(m.Payload),
		QoS: m.QoS, Retain: m.Retain, ClientID: m.ClientID, At: m.AcceptedAt(),
	}
}
