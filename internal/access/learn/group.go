package learn

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// minSharing is how many identities that are otherwise different must need a grant, so that it gets
// a group of its own.
const minSharing = 3

// A group is some identities, and grants that each of them needs. So no group gives one member what
// only another one has done.
type group struct {
	members []Identity // They are of one kind.
	grants  map[grant]usage
}

// A kind is the identities that one line can name together.
type kind struct {
	tenant               string
	anonymous, isAddress bool
}

func kindOf(who Identity) kind { return kind{who.Tenant, who.Anonymous, who.isAddress} }

// groupsOf returns the groups of the identities that need any grant, in a fixed order. Those for
// the grants that many have in common come first.
func groupsOf(byIdentity map[Identity][]*Client, isRequestID func(string) bool) []*group {
	identities := slices.SortedFunc(maps.Keys(byIdentity), compareIdentities)
	needs := make([]map[grant]usage, len(identities))
	for i, who := range identities {
		needs[i] = grantsOf(who, byIdentity[who], isRequestID)
	}
	spellIDsOfFewUsers(identities, needs)
	shared := takeShared(identities, needs)
	groups := slices.Concat(shared, groupEqual(identities, needs))
	for _, g := range groups {
		g.grants = withSoleIDs(g.grants, func(grant) bool { return true })
	}
	return groups
}

// takeShared moves the grants that many identities have out of needs, which has those of each
// identity. The grants that the same identities have become one group.
func takeShared(identities []Identity, needs []map[grant]usage) (groups []*group) {
	type need struct {
		kind
		grant
	}
	holders := map[need][]int{}
	var order []need
	for i, who := range identities {
		for _, g := range slices.SortedFunc(maps.Keys(needs[i]), compareGrants) {
			n := need{kindOf(who), g}
			if holders[n] == nil {
				order = append(order, n)
			}
			holders[n] = append(holders[n], i)
		}
	}
	byHolders := map[string]*group{}
	for _, n := range order {
		if len(holders[n]) < minSharing {
			continue
		}
		key := fmt.Sprint(holders[n])
		same := byHolders[key]
		if same == nil {
			same = &group{grants: map[grant]usage{}}
			for _, i := range holders[n] {
				same.members = append(same.members, identities[i])
			}
			byHolders[key] = same
			groups = append(groups, same)
		}
		for _, i := range holders[n] {
			same.grants[n.grant] = same.grants[n.grant].plus(needs[i][n.grant])
			delete(needs[i], n.grant)
		}
	}
	return groups
}

// groupEqual returns a group for each set of identities whose needs are equal, and not empty.
func groupEqual(identities []Identity, needs []map[grant]usage) (groups []*group) {
	type signature struct {
		kind
		grants string
	}
	bySignature := map[signature]*group{}
	for i, who := range identities {
		if len(needs[i]) == 0 {
			continue
		}
		grants := slices.SortedFunc(maps.Keys(needs[i]), compareGrants)
		key := signature{kindOf(who), fmt.Sprintf("%#v", grants)}
		same := bySignature[key]
		if same == nil {
			same = &group{grants: map[grant]usage{}}
			bySignature[key] = same
			groups = append(groups, same)
		}
		same.members = append(same.members, who)
		for g, used := range needs[i] {
			same.grants[g] = same.grants[g].plus(used)
		}
	}
	return groups
}

// spellIDsOfFewUsers keeps %c out of the grants that only a few users have, each with one id. A
// user can choose any id, so %c is as wide as "+", and needs as many examples.
func spellIDsOfFewUsers(identities []Identity, needs []map[grant]usage) {
	users := map[grant]int{}
	for i, who := range identities {
		for g := range needs[i] {
			if !who.Anonymous {
				users[g]++
			}
		}
	}
	for i, who := range identities {
		if !who.Anonymous {
			needs[i] = withSoleIDs(needs[i], func(g grant) bool { return users[g] <= maxSiblings })
		}
	}
}

// withSoleIDs replaces ownID by the id in those of some grants that only one client id has used. A
// client chooses its id, so %c would let it pose as any neighbour for no gain.
func withSoleIDs(grants map[grant]usage, which func(grant) bool) map[grant]usage {
	spelled := map[grant]usage{}
	for one, used := range grants {
		if !used.ids.several && which(one) {
			// ownUser begins with ownID, and must stay.
			spell := strings.NewReplacer(ownUser, ownUser, ownID, used.ids.name)
			one.filter = spell.Replace(one.filter)
		}
		spelled[one] = spelled[one].plus(used)
	}
	return spelled
}

func (g *group) usesClientID() bool {
	for one := range g.grants {
		if strings.Contains(strings.ReplaceAll(one.filter, ownUser, ""), ownID) {
			return true
		}
	}
	return false
}
