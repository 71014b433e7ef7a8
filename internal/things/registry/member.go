package registry

import (
	"cmp"
	"slices"

	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/shard"
)

// Member says since when a thing is in a group, or a policy has a target.
type Member struct {
	Since int64 `json:"since"` // milliseconds since 1970
}

// Membership is the input of AddThingToThingGroup and RemoveThingFromThingGroup.
type Membership struct {
	Thing string `json:"thingName"`
	Group string `json:"thingGroupName"`
}

// memberChange with Until is a part of the deletion of the group, and leaves later members.
type memberChange struct {
	link
	Until int64
}

// changeMembership reports whether the thing exists.
func (r *Registry) changeMembership(tx *shard.Tx, l memberChange) (bool, error) {
	t, members := Things.Get(tx), Members.Of(l.Name)
	switch {
	case t == nil:
		return false, nil
	case l.Until != 0 && cmp.Or(members.Get(tx), new(Member)).Since > l.Until:
		return true, nil
	case l.Add:
		members.Put(tx, cmp.Or(members.Get(tx), &Member{tx.Now.UnixMilli()}))
		r.checkGroup.Add(tx, l.Name)
	default:
		members.Put(tx, nil)
	}
	err := l.apply(&t.Groups, maxGroups, "groups of a thing")
	if l.Until == 0 {
		r.replaceThing(tx, t)
	} else {
		Things.Put(tx, t) // the deletion is announced already
	}
	r.Regrouping(tx)
	return true, err
}

// leaveIfDeleted follows an addition, which the deletion of the group may have missed.
func (r *Registry) leaveIfDeleted(c iot.Call, thing, group string) error {
	g, err := Groups.Read(r.s, c, group)
	if g == nil && err == nil {
		_, err = r.join.Do(c, thing, memberChange{link: link{Name: group}})
	}
	return err
}

// AddThingToThingGroup succeeds if the thing is a member already.
func (r *Registry) AddThingToThingGroup(c iot.Call, in *Membership) (iot.Object, error) {
	_, err := Groups.Need(r.s, c, "group", in.Group)
	if err == nil {
		err = r.regroup(c, in, true)
	}
	if err == nil {
		_, err = Groups.Need(r.s, c, "group", in.Group)
	}
	return nil, err
}

// RemoveThingFromThingGroup succeeds if the thing is no member.
func (r *Registry) RemoveThingFromThingGroup(c iot.Call, in *Membership) (iot.Object, error) {
	return nil, r.regroup(c, in, false)
}

func (r *Registry) regroup(c iot.Call, in *Membership, add bool) error {
	if err := cmp.Or(iot.ThingName.Check(in.Thing), iot.GroupName.Check(in.Group)); err != nil {
		return err
	}
	exists, err := r.join.Do(c, in.Thing, memberChange{link: link{in.Group, add}})
	if !exists {
		return cmp.Or(err, iot.Missing("thing", in.Thing))
	}
	return nil
}

// MemberQuery is the input of ListThingsInThingGroup.
type MemberQuery struct {
	iot.Page
	GroupName
	Recursive bool `json:"recursive"`
}

// ListThingsInThingGroup returns the names of members, in order.
func (r *Registry) ListThingsInThingGroup(c iot.Call, in *MemberQuery) (iot.Object, error) {
	family, err := r.WithDescendants(c, in.Name)
	if err != nil {
		return nil, err
	}
	if !in.Recursive || len(family) == 1 {
		return list(r, c, Members.Of(in.Name), "", in.Page, "things", "nextToken",
			func(name string, _ *Member) any { return name })
	}
	return list(r, c, Things, "", in.Page, "things", "nextToken", func(name string, t *Thing) any {
		related := func(g string) bool { return slices.Contains(family, g) }
		if slices.ContainsFunc(t.Groups, related) {
			return name
		}
		return nil
	})
}

// ThingPage is the input of the lists about one thing.
type ThingPage struct {
	iot.Page
	ThingName
}

// ListThingGroupsForThing returns the groups of which a thing is a direct member.
func (r *Registry) ListThingGroupsForThing(c iot.Call, in *ThingPage) (iot.Object, error) {
	t, err := Things.Need(r.s, c, "thing", in.Name)
	if err != nil {
		return nil, err
	}
	page, next := Slice(t.Groups, in.Page)
	return iot.Object{"thingGroups": iot.Map(page, nameAndARN)}.With("nextToken", next), nil
}
