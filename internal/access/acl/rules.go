package acl

import (
	"cmp"
	"encoding/binary"
	"slices"
	"sync"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/weakmap"
)

// A Model holds rules and everything else that is needed for a decision. The functions that read
// files create it.
type Model struct {
	Name   string // the path of the file, for explanations
	Option string // the option of the configuration that names the file
	Rules  []*Rule
	// DenyWins means that among rules with the same priority, those that deny come first. Otherwise
	// rules with the same priority decide in the order of Rules.
	DenyWins bool
	// Allow holds the actions that are allowed if no rule decides.
	Allow Actions
	// Groups are the groups that the rules define.
	Groups []Group
	// Assign may be nil. Otherwise it chooses the rules for a client by ID, Username and
	// Attributes, and returns them in the order in which they decide. Order, priority and DenyWins
	// then have no effect, and Rules may be empty. An ID must always belong to the same rule while
	// these Rules are in use. Assign is called once for each client that connects, from many
	// goroutines.
	Assign func(*broker.Client) []*Rule
	// Default returns the reason why an action is allowed or denied if no rule decides. If Default
	// is nil, the reason is a general text.
	Default func(broker.Action) string

	limits        []*Limit
	subscriptions []subscription
	// restricts says that the rules cannot stand in for those of the listener: see rights.bare.
	restricts bool
	// passes says that the default also allows the paths that a rule would have to name.
	passes bool
	// yields says that the rules deny nothing that the Grant of a client allows.
	yields bool
}

// Rules is a compiled Model. Any number of goroutines may use it.
type Rules struct {
	model  Model
	sorted []*Rule // in the order in which they decide

	// The index: which rules require which user name or client identifier. All lists hold indexes
	// into sorted, in ascending order.
	byUser    map[string][]int32
	byClient  map[string][]int32
	anonymous []int32
	rest      []int32

	classes classCache // user name to *class, for the names in byUser
	others  *class     // for clients with any other user name
	unnamed *class     // for clients without a user name
	chosen  views      // views that depend on more than the user name
}

// A class describes the clients with one user name. If no rule depends on anything else of the
// client, all of them share one view.
type class struct {
	places []int32
	view   func() *view // nil if the view depends on more than the user name
}

// Compile prepares the rules for use. The caller must not change the Model and its rules
// afterwards.
func (m Model) Compile() *Rules {
	r := &Rules{
		model: m, sorted: slices.Clone(m.Rules), byUser: map[string][]int32{},
		byClient: map[string][]int32{}, classes: new(sync.Map),
	}
	slices.SortStableFunc(r.sorted, func(a, b *Rule) int {
		c := cmp.Compare(b.Priority, a.Priority)
		if c == 0 && m.DenyWins && a.Allow != b.Allow {
			if a.Allow {
				return 1
			}
			return -1
		}
		return c
	})
	for i, rule := range r.sorted {
		r.index(rule, int32(i))
	}
	r.others, r.unnamed = r.newClass(r.rest), r.newClass(merge(r.anonymous, r.rest))
	return r
}

// index adds a rule to the lists of the clients that it may apply to.
func (r *Rules) index(rule *Rule, place int32) {
	for i := range rule.clients {
		switch c := &rule.conditions[i]; {
		case c.key.id == keyAnonymous && c.on != c.negate:
			r.anonymous = append(r.anonymous, place)
			return
		case c.key.id == keyUser && c.names() != nil:
			for _, name := range c.names() {
				r.byUser[name] = append(r.byUser[name], place)
			}
			return
		}
	}
	for i := range rule.clients {
		if c := &rule.conditions[i]; c.key.id == keyClient && c.names() != nil {
			for _, name := range c.names() {
				r.byClient[name] = append(r.byClient[name], place)
			}
			return
		}
	}
	r.rest = append(r.rest, place)
}

// names returns all texts that fulfil the condition, without duplicates. It returns nil if the
// condition is also fulfilled by other texts.
func (c *condition) names() []string {
	if c.negate || c.pattern != nil {
		return nil
	}
	names := make([]string, 0, len(c.globs))
	for _, g := range c.globs {
		name, exact := g.exact()
		if !exact {
			return nil
		}
		if !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

// newClass returns a class. The class has a view if the rules depend only on the user name.
func (r *Rules) newClass(places []int32) *class {
	c := &class{places: places}
	if !slices.ContainsFunc(places, func(p int32) bool { return !r.sorted[p].byUserOnly() }) {
		c.view = sync.OnceValue(func() *view { return newView(r.at(places)) })
	}
	return c
}

// byUserOnly reports whether the rule depends on nothing of the client but the user name.
func (r *Rule) byUserOnly() bool {
	if r.clients == 0 {
		return true
	}
	c := &r.conditions[0]
	return r.clients == 1 &&
		(c.key.id == keyAnonymous && c.on != c.negate || c.key.id == keyUser && c.names() != nil)
}

func (r *Rules) at(places []int32) []*Rule {
	rules := make([]*Rule, len(places))
	for i, p := range places {
		rules[i] = r.sorted[p]
	}
	return rules
}

// classCache is a *sync.Map. With that type in Rules, Go would compile the map's generic code again
// in each package that can reach a rule (ADR 109).
type classCache interface {
	Load(user any) (class any, ok bool)
	LoadOrStore(user, fresh any) (class any, loaded bool)
}

// classOf returns the class of a client.
func (r *Rules) classOf(c *broker.Client) *class {
	if !c.HasUsername {
		return r.unnamed
	}
	own, named := r.byUser[c.Username]
	if !named {
		return r.others
	}
	if cl, ok := r.classes.Load(c.Username); ok {
		return cl.(*class)
	}
	cl, _ := r.classes.LoadOrStore(c.Username, r.newClass(merge(own, r.rest)))
	return cl.(*class)
}

// candidates returns the rules that may apply to a client, in the order in which they decide.
func (r *Rules) candidates(c *broker.Client) []*Rule {
	if r.model.Assign != nil {
		return r.model.Assign(c)
	}
	return r.at(merge(r.classOf(c).places, r.byClient[c.ID]))
}

// viewOf returns the view with the rules that apply to a client.
func (r *Rules) viewOf(f *facts) *view {
	if r.model.Assign == nil {
		if c := r.classOf(f.client); c.view != nil && len(r.byClient[f.client.ID]) == 0 {
			return c.view()
		}
	}
	var left []*Rule
	for _, rule := range r.candidates(f.client) {
		if rule.concerns(f) {
			left = append(left, rule)
		}
	}
	return r.chosen.get(left)
}

// merge merges two ascending lists into one.
func merge(a, b []int32) []int32 {
	if len(a) == 0 || len(b) == 0 {
		return append(slices.Clip(a), b...)
	}
	m := append(slices.Clone(a), b...)
	slices.Sort(m)
	return m
}

// views finds an existing view for a list of rules while a client still uses it.
type views struct {
	mu    sync.Mutex
	byKey weakmap.Map[string, view]
}

func (vs *views) get(rules []*Rule) *view {
	key := make([]byte, 0, 4*len(rules))
	for _, r := range rules {
		key = binary.LittleEndian.AppendUint32(key, r.ID)
	}
	vs.mu.Lock()
	defer vs.mu.Unlock()
	if v := vs.byKey.Get(string(key)); v != nil {
		return v
	}
	v := newView(rules)
	vs.byKey.Put(string(key), v)
	return v
}
