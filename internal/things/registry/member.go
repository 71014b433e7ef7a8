package registry

import (
	"cmp"
	"slices"

	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/shard"
)

// Member is the stored note that a thing is in a group, or that a policy is attached to a principal
// or a group.
type Member struct {
	// Since is when the thing was added or the policy was attached, in milliseconds since 1970.
	Since int64 `json:"since"`
}

// Membership has the parameters of the API calls AddThingToThingGroup and
// RemoveThingFromThingGroup.
type Membership struct {
	Thing string `json:"thingName"`
	Group string `json:"thingGroupName"`
	// OverrideDynamicGroups lets the thing leave a dynamic group to make room. Unio has no dynamic
	// groups, so it changes nothing.
	OverrideDynamicGroups bool `json:"overrideDynamicGroups"`
}

// memberChange asks for a thing to be added to a group, or removed from it. Its Name is that of the
// group.
type memberChange struct {
	listChange
	// Until is set only while a deleted group is emptied. A thing that has joined after this time,
	// in milliseconds since 1970, belongs to a new group of the same name, and stays.
	Until int64
}

// changeMembership is the function of the Op setMembership. It reports whether the thing exists.
func (r *groupService) changeMembership(tx *shard.Tx, link memberChange) (bool, error) {
	t := Things.Get(tx)
	members := Members.Of(link.Name)
	switch {
	case t == nil:
		return false, nil
	case link.Until != 0 && cmp.Or(members.Get(tx), new(Member)).Since > link.Until:
		return true, nil
	case link.Add:
		members.Put(tx, cmp.Or(members.Get(tx), &Member{tx.Now.UnixMilli()}))
		r.recheckGroup.Add(tx, link.Name)
	default:
		members.Put(tx, nil)
	}
	err := link.apply(&t.Groups, maxGroups, "groups of a thing")
	if link.Until == 0 {
		r.things.replaceThing(tx, t)
	} else {
		// The deletion of the group has been announced already.
		Things.Put(tx, t)
	}
	r.hooks.Regrouping(tx)
	return true, err
}

// leaveIfDeleted removes a thing from a group that no longer exists. It runs after each addition,
// because a concurrent deletion of the group may have missed the new member.
func (r *groupService) leaveIfDeleted(c iot.Call, thing, group string) error {
	g, err := Groups.Read(r.shards, c, group)
	if g == nil && err == nil {
		_, err = r.setMembership.Do(c, thing, memberChange{listChange: listChange{Name: group}})
	}
	return err
}

// AddThingToThingGroup adds a thing to a group. It also succeeds if the thing is a member already.
func (r *groupService) AddThingToThingGroup(c iot.Call, in *Membership) (iot.Object, error) {
	_, err := Groups.Require(r.shards, c, "group", in.Group)
	if err == nil {
		err = r.addOrRemoveMember(c, in, true)
	}
	if err == nil {
		_, err = Groups.Require(r.shards, c, "group", in.Group)
	}
	return nil, err
}

// RemoveThingFromThingGroup removes a thing from a group. It also succeeds if the thing is no
// member.
func (r *groupService) RemoveThingFromThingGroup(c iot.Call, in *Membership) (iot.Object, error) {
	return nil, r.addOrRemoveMember(c, in, false)
}

// GroupsChange has the parameters of the API call UpdateThingGroupsForThing.
type GroupsChange struct {
	ThingName
	// Add and Remove have the names of the groups that the thing joins and leaves.
	Add    []string `json:"thingGroupsToAdd"`
	Remove []string `json:"thingGroupsToRemove"`
	// OverrideDynamicGroups is as in Membership.
	OverrideDynamicGroups bool `json:"overrideDynamicGroups"`
}

// UpdateThingGroupsForThing adds a thing to some groups, and removes it from others. It checks the
// request first, and then takes one step for each group. Additions come first while the thing has
// room for them, so that it does not lose a policy that an old and a new group both have.
func (r *groupService) UpdateThingGroupsForThing(c iot.Call, in *GroupsChange) (iot.Object, error) {
	if len(in.Add) > maxGroups || len(in.Remove) > maxGroups {
		return nil, iot.InvalidRequest.Errorf("expected at most %d groups in each list", maxGroups)
	}
	t, err := Things.Require(r.shards, c, "thing", in.Name)
	if err != nil {
		return nil, err
	}
	var joining, leaving []string
	for _, group := range in.Add {
		if slices.Contains(in.Remove, group) {
			return nil, iot.InvalidRequest.Errorf("the group %.128q is in both lists", group)
		}
		if _, err := Groups.Require(r.shards, c, "group", group); err != nil {
			return nil, err
		}
		if !slices.Contains(t.Groups, group) && !slices.Contains(joining, group) {
			joining = append(joining, group)
		}
	}
	for _, group := range t.Groups {
		if slices.Contains(in.Remove, group) {
			leaving = append(leaving, group)
		}
	}
	room := maxGroups - len(t.Groups)
	if len(joining) > room+len(leaving) {
		return nil, iot.LimitExceeded.Errorf("expected at most %d groups of a thing", maxGroups)
	}
	early := min(room, len(joining))
	for _, group := range slices.Concat(joining[:early], leaving, joining[early:]) {
		step := r.AddThingToThingGroup
		if slices.Contains(leaving, group) {
			step = r.RemoveThingFromThingGroup
		}
		if _, err := step(c, &Membership{Thing: in.Name, Group: group}); err != nil {
			return nil, err
		}
	}
	return nil, nil
}

// addOrRemoveMember checks the names of a request, and runs setMembership.
func (r *groupService) addOrRemoveMember(c iot.Call, in *Membership, add bool) error {
	if err := iot.ThingName.Check(in.Thing); err != nil {
		return err
	}
	if err := iot.GroupName.Check(in.Group); err != nil {
		return err
	}
	exists, err := r.setMembership.Do(c, in.Thing,
		memberChange{listChange: listChange{in.Group, add}})
	if err != nil {
		return err
	}
	if !exists {
		return iot.Missing("thing", in.Thing)
	}
	return nil
}

// MemberQuery has the parameters of the API call ListThingsInThingGroup.
type MemberQuery struct {
	iot.Page
	GroupName
	// Recursive includes the members of the groups below this one.
	Recursive bool `json:"recursive"`
}

// ListThingsInThingGroup returns the names of members, in order.
func (r *groupService) ListThingsInThingGroup(c iot.Call, in *MemberQuery) (iot.Object, error) {
	family, err := r.WithDescendants(c, in.Name)
	if err != nil {
		return nil, err
	}
	if !in.Recursive || len(family) == 1 {
		return listPage(r.shards, c, Members.Of(in.Name), "", in.Page, "things", "nextToken",
			func(name string, _ *Member) any { return name })
	}
	return listPage(r.shards, c, Things, "", in.Page, "things", "nextToken",
		func(name string, t *Thing) any {
			related := func(g string) bool { return slices.Contains(family, g) }
			if slices.ContainsFunc(t.Groups, related) {
				return name
			}
			return nil
		})
}

// ThingPage has the parameters of the API calls that return lists about one thing.
type ThingPage struct {
	iot.Page
	ThingName
}

// ListThingGroupsForThing returns the groups of which a thing is a direct member.
func (r *groupService) ListThingGroupsForThing(c iot.Call, in *ThingPage) (iot.Object, error) {
	t, err := Things.Require(r.shards, c, "thing", in.Name)
	if err != nil {
		return nil, err
	}
	page, next := PageOf(t.Groups, in.Page)
	return iot.Object{"thingGroups": iot.Map(page, nameAndARN)}.With("nextToken", next), nil
}
