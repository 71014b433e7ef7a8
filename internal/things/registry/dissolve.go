package registry

import (
	"cmp"
	"time"

	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/shard"
)

const dissolveSize = 128 // members in one step

// deletedGroup is a group that still has members. Its name is not free until a timer has removed
// them.
type deletedGroup struct {
	Group Group  `json:"group"`
	After string `json:"after,omitempty"` // the last member that is removed
}

const deletedGroups = shard.Table[deletedGroup]("deleted-group")

// dissolution is the result of a step.
type dissolution struct {
	ID, After     string
	Done, Restore bool
}

type dissolveOps struct {
	deleteGroup shard.Change[*int64]
	noteStep    shard.Change[dissolution]
}

func (r *Registry) addDissolution() {
	timer := shard.NewTimer(r.s, "groups", time.Second, r.dissolve)
	r.deleteGroup = shard.NewChange(r.s, "delete-group", func(tx *shard.Tx, expected *int64) error {
		g := Groups.Get(tx)
		switch {
		case g == nil:
			return nil
		case len(g.Policies) > 0:
			return iot.InvalidRequest.Errorf("the group has the policy %s: detach it first",
				g.Policies[0])
		}
		Groups.Put(tx, nil)
		tx.Regardless(func() {
			deletedGroups.Put(tx, &deletedGroup{Group: *g})
			timer.Set(tx, tx.Now.Unix()+2) // the request does the first step
		})
		r.announce.Add(tx, groupPrefix+tx.Key)
		return iot.CheckVersion(expected, g.Revision)
	})
	r.noteStep = shard.NewChange(r.s, "dissolve-group", func(tx *shard.Tx, s dissolution) error {
		d := deletedGroups.Get(tx)
		switch {
		case d == nil:
		case d.Group.ID != s.ID || s.Restore && d.After != "":
			return nil
		case s.Restore:
			Groups.Put(tx, &d.Group)
			r.announce.Add(tx, groupPrefix+tx.Key)
		case !s.Done:
			d.After = max(d.After, s.After)
			deletedGroups.Put(tx, d)
			return nil
		}
		deletedGroups.Put(tx, nil)
		timer.Set(tx, 0)
		return nil
	})
}

// DeleteThingGroup deletes a group without children and policies. It removes the first members,
// and leaves further ones to a timer.
func (r *Registry) DeleteThingGroup(c iot.Call, in *GroupVersion) (iot.Object, error) {
	if g, err := Groups.Read(r.s, c, in.Name); g == nil {
		return nil, err
	}
	err := r.checkChildless(c, in.Name)
	if err == nil {
		err = r.deleteGroup.Do(c, in.Name, in.Expected)
	}
	if err == nil {
		_, err = r.dissolve(c, in.Name)
	}
	return nil, err
}

// dissolve removes some members of a deleted group, or restores one that has just got a child.
func (r *Registry) dissolve(c iot.Call, name string) (busy bool, _ error) {
	d, err := deletedGroups.Read(r.s, c, name)
	if err != nil {
		return false, err
	} else if d == nil {
		return false, r.noteStep.Do(c, name, dissolution{})
	}
	s := dissolution{ID: d.Group.ID}
	if d.After == "" {
		err = r.checkChildless(c, name)
	}
	if s.Restore = iot.Is(err, iot.InvalidRequest); s.Restore {
		return false, cmp.Or(r.noteStep.Do(c, name, s), err)
	} else if err != nil {
		return false, err
	}
	page, err := Members.Of(name).Scan(r.s, c, "", d.After, dissolveSize)
	if err != nil {
		return false, err
	}
	if now, err := deletedGroups.Read(r.s, c, name); now == nil || now.Group.ID != s.ID {
		return false, err // the page may be of a new group
	}
	leave := memberChange{link: link{Name: name}}
	for _, e := range page {
		leave.Until = max(leave.Until, e.Record.Since)
	}
	if _, err = r.join.DoAll(c, shard.Keys(page), leave); err != nil {
		return false, err
	}
	if s.Done = len(page) < dissolveSize; !s.Done {
		s.After = page[len(page)-1].Key
	}
	err = r.noteStep.Do(c, name, s)
	return !s.Done && err == nil, err
}
