package learn

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/filters"
)

// maxSiblings is how many values a level may have in a suggestion before it becomes "+".
const maxSiblings = 20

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
}

func (u usage) plus(other usage) usage {
	return usage{
		count: u.count + other.count, last: max(u.last, other.last), ids: u.ids.plus(other.ids),
		inherited: u.inherited || other.inherited,
	}
}

// A group is the identities that need the same grants.
type group struct {
	members []Identity // They have the same tenant, and are all anonymous or all users.
	grants  map[grant]usage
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
		byIdentity[who] = append(byIdentity[who], c)
	}
	s := Suggestion{NeverConnected: original.neverConnected(o.KnownUsers)}
	groups := groupsOf(byIdentity)
	s.Warnings = warningsOf(original, groups, refused, s.NeverConnected, o.MissingNodes)
	s.Warnings = slices.Concat(o.Gaps, s.Warnings)
	if moved := len(r.successors()); moved > 0 {
		s.Warnings = append(s.Warnings, "Since they were anonymous, "+plural(moved, "client")+
			" logged in. The option inherit gives their users these rights, too.")
	}
	s.Text = writeRules(original, groups, s.Warnings, &o)
	return s
}

func (r Record) neverConnected(known []string) []string {
	seen := map[string]bool{}
	for i := range r.Clients {
		if c := &r.Clients[i]; !c.Anonymous && c.Tenant == "" {
			seen[c.Name] = true
		}
	}
	return slices.DeleteFunc(slices.Clone(known), func(name string) bool { return seen[name] })
}

func compareIdentities(a, b Identity) int {
	kind := func(who Identity) string {
		return strconv.FormatBool(who.Anonymous) + strconv.FormatBool(who.Prefix)
	}
	return cmp.Or(strings.Compare(a.Tenant, b.Tenant), strings.Compare(kind(a), kind(b)),
		strings.Compare(a.Name, b.Name))
}

func compareGrants(a, b grant) int {
	return cmp.Or(cmp.Compare(a.right, b.right), strings.Compare(a.filter, b.filter))
}

// groupsOf returns the groups of the identities that need any grant, in a fixed order.
func groupsOf(byIdentity map[Identity][]*Client) (groups []*group) {
	bySignature := map[string]*group{}
	for _, who := range slices.SortedFunc(maps.Keys(byIdentity), compareIdentities) {
		grants := grantsOf(who, byIdentity[who])
		if len(grants) == 0 {
			continue
		}
		signature := []string{strconv.Quote(who.Tenant), strconv.FormatBool(who.Anonymous)}
		for _, g := range slices.SortedFunc(maps.Keys(grants), compareGrants) {
			signature = append(signature, strconv.Itoa(int(g.right)), strconv.Quote(g.filter))
		}
		key := strings.Join(signature, " ")
		same := bySignature[key]
		if same == nil {
			same = &group{grants: map[grant]usage{}}
			bySignature[key] = same
			groups = append(groups, same)
		}
		same.members = append(same.members, who)
		for g, used := range grants {
			same.grants[g] = same.grants[g].plus(used)
		}
	}
	for _, g := range groups {
		g.spellSoleIDs()
	}
	return groups
}

// spellSoleIDs replaces ownID by the id in the grants that only one client id has used. A client
// chooses its id, so %c would let it pose as any neighbour for no gain.
func (g *group) spellSoleIDs() {
	spelled := map[grant]usage{}
	for one, used := range g.grants {
		if !used.ids.several {
			levels := strings.Split(one.filter, "/")
			for i, level := range levels {
				if level == ownID {
					levels[i] = used.ids.name
				}
			}
			one.filter = strings.Join(levels, "/")
		}
		spelled[one] = spelled[one].plus(used)
	}
	g.grants = spelled
}

// grantOf returns the grant for a request, with a filter that covers its topic.
func grantOf(q *Request, filter string) grant {
	switch {
	case q.Action == broker.ActionSubscribe:
		return grant{reading, filter}
	case q.Retain:
		return grant{retaining, filter}
	}
	return grant{publishing, filter}
}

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
func grantsOf(who Identity, clients []*Client) map[grant]usage {
	var paths []*path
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
		}
	}
	widenCrowded(paths, maxSiblings)
	grants := map[grant]usage{}
	for i, q := range requests {
		g := grantOf(q, paths[i].String())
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
	p := pathOf(q.Topic, q.Fixed, q.Action)
	firstOwnLevel := p.fixed - 1
	if q.Spelled > 0 || strings.HasPrefix(q.Topic, broker.TenantRoot) {
		firstOwnLevel = p.fixed // Rules must spell these levels out.
	}
	switch {
	case !who.Anonymous:
		p.replaceLevels(firstOwnLevel, who.Name, ownUser)
		if !c.Pooled {
			p.replaceLevels(p.fixed, c.ID, ownID)
		}
	case !who.Prefix:
		p.replaceLevels(firstOwnLevel, who.Name, ownID)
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
				covered.inherited = false // It adds no right to the wide grant.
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
