package learn

import (
	"hash/maphash"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/access/acl"
	"github.com/uniomq/unio/internal/lib/limits/fairbuf"
)

// TrialFile stands for the rules on trial where rules have a file name.
const TrialFile = "(trial)"

const (
	// maxDenials is how many distinct denials a trial keeps on each node.
	maxDenials = 2000
	// maxDenialsOfClient is how many of them one client may have.
	maxDenialsOfClient = 10
	// maxDenialText is the length in bytes to which the texts of a denial are shortened.
	maxDenialText = 256
)

// A TrialResult is what the rules on trial would have denied on one node.
type TrialResult struct {
	Denials []Denial `json:"denials"`
	// Unlisted counts the denials that did not fit into Denials.
	Unlisted int64 `json:"unlisted,omitempty"`
	Gaps     []Gap `json:"gaps,omitempty"`
	// Seen has the clients that the trial has checked. If it is full, others count as not seen.
	Seen Sightings `json:"seen,omitempty"`
	// Away is as in Record.
	Away []Sighting `json:"away,omitempty"`
}

// A trial evaluates rules without enforcing them. Any number of goroutines may use it.
type trial struct {
	rules *acl.Rules
	seed  maphash.Seed
	// deciders has the Decider of recent clients, by the hash of their address in memory.
	deciders []atomic.Pointer[acl.Decider]
	report   func(q broker.Access, rule func() string)

	mu       sync.Mutex // It guards the fields below.
	denials  map[denialName]*Denial
	ofClient map[denialName]int
	ofParty  map[string]int
	unlisted int64
	seen     map[Sighting]bool
	maxSeen  int
}

func newTrial(rules *acl.Rules, l limits, report func(broker.Access, func() string)) *trial {
	return &trial{
		rules: rules, seed: maphash.MakeSeed(), report: report,
		deciders: make([]atomic.Pointer[acl.Decider], l.cacheSlots),
		denials:  map[denialName]*Denial{}, ofClient: map[denialName]int{},
		ofParty: map[string]int{}, seen: map[Sighting]bool{}, maxSeen: l.cost / 5,
	}
}

// check evaluates a request that the active rules have allowed.
func (t *trial) check(q *broker.Access) {
	slot := &t.deciders[maphash.Comparable(t.seed, q.Client)&uint64(len(t.deciders)-1)]
	decider := slot.Load()
	if decider == nil || decider.Client() != q.Client {
		decider = t.rules.For(q.Client)
		slot.Store(decider)
		t.see(sightingOf(q.Client))
	}
	own := *q
	own.Topic = ownTopic(q)
	if allow, _ := decider.Decide(&own); !allow {
		t.deny(*q, own, decider)
	}
}

func (t *trial) see(s Sighting) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.seen) < t.maxSeen {
		t.seen[s] = true
	}
}

// deny counts and reports a denial. own is the request as rules see it.
func (t *trial) deny(q, own broker.Access, decider *acl.Decider) {
	rule := func() string { return decider.Reason(&own) }
	t.report(q, rule)
	c := q.Client
	id := c.ID
	if prefix := generatedPrefix(id); prefix != "" {
		id = prefix + "*"
	}
	d := Denial{
		Tenant: c.TenantName(), User: shorten(c.Username), Client: shorten(id),
		Action: q.Action.String(), Topic: shorten(string(own.Topic)), Count: 1,
		Last: time.Now().UTC().Truncate(time.Second),
	}
	who, facts := identityOf(c), Connection{Address: c.IP(), LoggedIn: c.LoggedIn}
	t.add(&d, partyOf(&who, &facts), rule)
}

func shorten(text string) string {
	return strings.Clone(strings.ToValidUTF8(text[:min(len(text), maxDenialText)], ""))
}

// add adds a denial, or counts it. rule is called only for a new one.
func (t *trial) add(d *Denial, party string, rule func() string) {
	client := denialName{tenant: d.Tenant, user: d.User, client: d.Client}
	t.mu.Lock()
	defer t.mu.Unlock()
	if known := t.denials[d.name()]; known != nil {
		known.Count += d.Count
		known.Last = d.Last
		return
	}
	hasRoom := fairbuf.Admits(t.ofParty[party]+1, len(t.denials), maxDenials)
	if !hasRoom || t.ofClient[client] >= maxDenialsOfClient {
		t.unlisted += d.Count
		return
	}
	added := *d
	added.Rule = shorten(rule())
	t.denials[d.name()] = &added
	t.ofClient[client]++
	t.ofParty[party]++
}

func (t *trial) export() TrialResult {
	t.mu.Lock()
	defer t.mu.Unlock()
	result := TrialResult{Unlisted: t.unlisted, Seen: slices.Collect(maps.Keys(t.seen))}
	for _, d := range t.denials {
		result.Denials = append(result.Denials, *d)
	}
	return result
}

// restore adds a saved result. The parties of its denials are not known, so each client is one.
func (t *trial) restore(saved TrialResult) {
	t.unlisted = saved.Unlisted
	for _, s := range saved.Seen {
		t.see(s)
	}
	for _, d := range saved.Denials {
		t.add(&d, d.Client, func() string { return d.Rule })
	}
}

// clearCache lets go of the clients.
func (t *trial) clearCache() {
	for i := range t.deciders {
		t.deciders[i].Store(nil)
	}
}
