package learn

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/filters"
)

// SuggestOptions say what a suggestion is for.
type SuggestOptions struct {
	// ForTenant says that the text is for the rules of one tenant, so it names no tenant.
	ForTenant bool
	// HasTenants says that the server has tenants, whose users may have the names of other users.
	HasTenants bool
	// Inherit gives the requests of an anonymous client to the user that it has logged in as since.
	Inherit bool
	// RefuseAnonymous leaves out the anonymous clients, and adds a line that refuses them.
	RefuseAnonymous bool
	// KnownUsers are the users with a password. The suggestion names those that never connected.
	KnownUsers []string
	// Away are the stored sessions without a connection. It names those that were not seen.
	Away []Sighting
	// MissingNodes are the nodes of the cluster whose records are missing.
	MissingNodes []string
	// Gaps are sentences about what else the record lacks.
	Gaps []string
}

// A Suggestion is a rules file that allows what was recorded.
type Suggestion struct {
	Text string
	// Warnings are sentences about what the operator should check. Text has them as comments.
	Warnings       []string
	NeverConnected []string
}

// A right is what one kind of line allows.
type right int

const (
	publishing right = iota // without the retain flag
	retaining               // publishing, with or without it
	reading
	rights
)

// A grant is one filter of a line. It may contain ownID and ownUser.
type grant struct {
	right  right
	filter string
}

// usage says how much something was used, and by whom.
type usage struct {
	count, last int64
	ids         distinct
	// inherited says that a user gets it for a request that only an anonymous client has made.
	inherited bool
	widened   bool // This is path.forced.
}

func (u usage) plus(other usage) usage {
	return usage{
		count: u.count + other.count, last: max(u.last, other.last), ids: u.ids.plus(other.ids),
		inherited: u.inherited || other.inherited, widened: u.widened || other.widened,
	}
}

// Suggest returns the least rules that allow each request of the record.
func (r Record) Suggest(o SuggestOptions) Suggestion {
	original := r
	if o.Inherit || o.RefuseAnonymous {
		r = r.withSuccessors()
	}
	byIdentity := map[Identity][]*Client{}
	var refused []string
	for i := range r.Clients {
		c := &r.Clients[i]
		if o.RefuseAnonymous && c.Anonymous && !c.Internal {
			refused = append(refused, c.name().id)
			continue
		}
		who := c.Identity
		who.TenantID = "" // Rules know tenants by their names.
		if c.Anonymous && c.hasRandomID() && c.Address.IsValid() {
			who.Name, who.isAddress = c.Address.WithZone("").String(), true
		}
		byIdentity[who] = append(byIdentity[who], c)
	}
	unseen := original.Sightings().Unseen(o.KnownUsers, o.Away)
	s := Suggestion{NeverConnected: unseen.Users}
	groups := groupsOf(byIdentity, original.requestIDTest())
	s.Warnings = slices.Concat(o.Gaps, unseen.Sentences(),
		warningsOf(original, groups, refused, o.MissingNodes))
	if moved := len(r.successors()); moved > 0 {
		s.Warnings = append(s.Warnings, "Since they were anonymous, "+plural(moved, "client")+
			" logged in. The option inherit gives their users these rights, too.")
	}
	s.Text = writeRules(original, groups, s.Warnings, &o)
	return s
}

func compareIdentities(a, b Identity) int {
	kind := func(who Identity) string {
		return fmt.Sprint(who.Anonymous, who.isAddress, who.Prefix)
	}
	return cmp.Or(strings.Compare(a.Tenant, b.Tenant), strings.Compare(kind(a), kind(b)),
		strings.Compare(a.Name, b.Name))
}

func compareGrants(a, b grant) int {
	return cmp.Or(cmp.Compare(a.right, b.right), strings.Compare(a.filter, b.filter))
}

func rightOf(op Operation) right {
	switch {
	case op.Action == broker.ActionSubscribe:
		return reading
	case op.Retain:
		return retaining
	}
	return publishing
}

// grantOf returns the grant for a request, with a filter that covers its topic.
func grantOf(q *Request, filter string) grant { return grant{rightOf(q.Operation), filter} }

// ownGrants returns the exact grants of the requests that are not inherited.
func ownGrants(clients []*Client) map[grant]bool {
	own := map[grant]bool{}
	for _, c := range clients {
		if c.inherited {
			continue
		}
		for _, q := range c.Requests {
			own[grantOf(&q, q.Topic)] = true
		}
	}
	return own
}

// grantsOf returns the grants that the clients of one identity need.
func grantsOf(who Identity, clients []*Client, isRequestID func(string) bool) map[grant]usage {
	var paths, usedOnce []*path
	var requests []*Request
	var usages []usage
	own := ownGrants(clients)
	for _, c := range clients {
		for i := range c.Requests {
			q := &c.Requests[i]
			requests = append(requests, q)
			paths = append(paths, withPlaceholders(who, c, q))
			usages = append(usages, usage{
				count: q.Count, last: q.Last, ids: c.ids(), inherited: !own[grantOf(q, q.Topic)],
			})
			if q.Count == 1 {
				usedOnce = append(usedOnce, paths[len(paths)-1])
			}
		}
	}
	widenRequestIDs(usedOnce, isRequestID)
	widenVaried(paths)
	grants := map[grant]usage{}
	for i, q := range requests {
		g := grantOf(q, paths[i].String())
		usages[i].widened = paths[i].forced
		grants[g] = grants[g].plus(usages[i])
	}
	removeCovered(grants, paths)
	return grants
}

// withPlaceholders returns the path of a request with ownUser and ownID.
//
// A line names its users, or the ids of its anonymous clients. So the placeholder for that name
// stands for one value, also in the first level. Any other id is the client's own choice, and
// would widen the first level.
func withPlaceholders(who Identity, c *Client, q *Request) *path {
	p := pathOf(q.Topic, q.Fixed, q.Operation)
	p.forced = q.Widened
	firstOwnLevel := p.fixed - 1
	if q.Spelled > 0 || strings.HasPrefix(q.Topic, broker.TenantRoot) {
		firstOwnLevel = p.fixed // Rules must spell these levels out.
	}
	switch {
	case !who.Anonymous:
		p.replaceParts(firstOwnLevel, who.Name, ownUser)
		if !c.Pooled {
			p.replaceParts(p.fixed, c.ID, ownID)
		}
	case who.isAddress:
		p.replaceParts(p.fixed, c.ID, ownID)
	case !who.Prefix:
		p.replaceParts(firstOwnLevel, who.Name, ownID)
	}
	return p
}

// removeCovered removes each grant that another one includes, and gives that one its usage.
func removeCovered(grants map[grant]usage, paths []*path) {
	all := slices.SortedFunc(maps.Keys(grants), compareGrants)
	wild := slices.DeleteFunc(slices.Clone(all),
		func(g grant) bool { return !strings.ContainsAny(g.filter, "+#") })
	mustStay := spelledOut(paths)
	for _, narrow := range all {
		candidates := append(slices.Clip(wild), grant{retaining, narrow.filter})
		for _, wide := range candidates {
			_, exists := grants[wide]
			if exists && wide != narrow && wide.includes(narrow) &&
				(!mustStay[narrow.filter] || wide.filter == narrow.filter) {
				covered := grants[narrow]
				covered.inherited, covered.widened = false, false // It adds no right.
				grants[wide] = grants[wide].plus(covered)
				delete(grants, narrow)
				break
			}
		}
	}
}

// spelledOut returns the filters that a wildcard may not allow: the paths of an HTTP listener.
func spelledOut(paths []*path) map[string]bool {
	found := map[string]bool{}
	for _, p := range paths {
		if p.fixed > 1 && p.levels[0] == "" {
			found[p.String()] = true
		}
	}
	return found
}

// includes reports whether g allows everything that another grant does. The values of placeholders
// have no slash and do not begin with $, so they compare like any other level.
func (g grant) includes(other grant) bool {
	return (g.right == other.right || g.right == retaining && other.right == publishing) &&
		filters.Covers(g.filter, other.filter)
}
