package api

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/observe/eventlog/roster"
)

// A client that has moved between nodes is in the rosters of all of them. Only one may list it: the
// node that has its session, or else the one that has seen it last. So before a node lists its gone
// clients, it compares them with what the other nodes know. It keeps its own record all the same,
// and lists that while the other node is down.

const (
	// nestedTimeout bounds a request that a node sends while another node waits for its answer.
	nestedTimeout = time.Second
	// A comparison is used for share times as long as it took, but for maxComparisonAge at most.
	maxComparisonAge = 10 * time.Second
)

// A sighting is when a node has last seen a client for which it has no session.
type sighting struct {
	roster.Key
	Time time.Time
}

// A knownClient is the answer to a sighting from a node that has the session, or a later sighting.
type knownClient struct {
	sighting
	SeenLater bool
}

// An overlap has the clients of this node's roster that another node lists. It is never changed.
type overlap struct {
	keys map[roster.Key]bool
	// missing has the nodes that did not answer. Their clients may be listed twice.
	missing []string
}

// missingFor returns the missing nodes as the caller may know them.
func missingFor(ctx context.Context, nodes []string) []string {
	if viewOf(ctx) != "" && len(nodes) > 0 {
		return []string{fanout.HiddenName}
	}
	return nodes
}

// comparison is the latest result of listedElsewhere.
type comparison struct {
	mu        sync.Mutex
	elsewhere overlap
	expires   time.Time
}

// listedElsewhere compares this node's roster with the other nodes.
func (l *clients) listedElsewhere(ctx context.Context) overlap {
	if len(l.Nodes.Peers()) == 0 {
		return overlap{}
	}
	began, last := time.Now(), &l.comparison
	last.mu.Lock()
	elsewhere, expires := last.elsewhere, last.expires
	last.mu.Unlock()
	if began.Before(expires) {
		return elsewhere
	}
	elsewhere = l.compareSightings(context.WithoutCancel(ctx))
	last.mu.Lock()
	defer last.mu.Unlock()
	last.elsewhere = elsewhere
	last.expires = time.Now().Add(min(share*time.Since(began), maxComparisonAge))
	return elsewhere
}

func (l *clients) compareSightings(ctx context.Context) overlap {
	var own []sighting
	elsewhereBefore := map[roster.Key]bool{}
	for _, c := range l.EventLog.Roster.Clients() {
		if !l.hasSession(c.Key) {
			own = append(own, sighting{c.Key, c.Time})
		}
		if c.Elsewhere {
			elsewhereBefore[c.Key] = true
		}
	}
	if len(own) == 0 {
		return overlap{}
	}
	ctx, cancel := context.WithTimeout(ctx, nestedTimeout)
	defer cancel()
	// After a timeout, found still has the answers of the nodes that were in time.
	found, _ := l.gone.compare.Send(ctx, own, "")
	if found == nil {
		return overlap{}
	}
	here := l.Nodes.Here()
	elsewhere, compared := map[roster.Key]bool{}, map[roster.Key]time.Time{}
	for _, a := range found.All {
		if a.Node == here {
			continue
		}
		for _, known := range a.Value {
			elsewhere[known.Key], compared[known.Key] = true, known.Time
			if known.SeenLater {
				l.EventLog.Roster.MarkReturning(known.Key)
			}
		}
	}
	l.EventLog.Roster.MarkElsewhere(compared)
	// A node that is down fails at once. One that is only slow may still list its clients.
	if ctx.Err() != nil {
		maps.Copy(elsewhere, elsewhereBefore)
	}
	return overlap{elsewhere, found.Missing}
}

// compareHere returns those sightings of another node about which this one knows more.
func (l *clients) compareHere(_ context.Context, all []sighting) (known []knownClient, _ error) {
	keys := make([]roster.Key, len(all))
	for i := range all {
		keys[i] = all[i].Key
	}
	seen := make(map[roster.Key]time.Time)
	for _, c := range l.EventLog.Roster.Find(keys) {
		seen[c.Key] = c.Time
	}
	for _, s := range all {
		seenLater := seen[s.Key].After(s.Time)
		if seenLater {
			l.EventLog.Roster.MarkReturning(s.Key)
		}
		if seenLater || l.hasSession(s.Key) {
			known = append(known, knownClient{s, seenLater})
		}
	}
	return known, nil
}
