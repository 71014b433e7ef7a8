package registry

import (
	"time"

	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/shard"
)

// deletionStepSize is the number of members that one step removes from a deleted group.
const deletionStepSize = 128

// deletedGroup is a deleted group that still has members. Its name cannot be used again until they
// are removed.
type deletedGroup struct {
	// Group is the group as it was last stored, which is needed to restore it.
	Group Group `json:"group"`
	// LastRemoved is the name of the last member that has been removed. It is empty until one has.
	LastRemoved string `json:"after,omitempty"`
}

const deletedGroups = shard.Table[deletedGroup]("deleted-group")

// deletionStep is the result of one step of emptying a deleted group. It travels between nodes as
// JSON, so the names of its fields must stay.
type deletionStep struct {
	// ID is the Group.ID of the deleted group.
	ID string
	// After is the name of the last member that the step has removed.
	After string
	// Done is true if no member is left.
	Done bool
	// Restore is true if the group must be restored, because it has got a child meanwhile.
	Restore bool
}

// groupDeletionOps are the transactions that delete a group. Each runs on the node that owns the
// shard of the group's name.
type groupDeletionOps struct {
	// deleteGroup marks a group as deleted, after which its members are removed. Its argument is
	// the version that the group must have, or nil.
	deleteGroup shard.Change[*int64]
	// saveDeletionStep stores the progress of emptying a deleted group.
	saveDeletionStep shard.Change[deletionStep]
}

func (r *groupService) registerGroupDeletionOps() {
	timer := shard.NewTimer(r.shards, "groups", time.Second, r.continueGroupDeletion)
	r.deleteGroup = shard.NewChange(r.shards, "delete-group",
		func(tx *shard.Tx, expected *int64) error {
			g := Groups.Get(tx)
			switch {
			case g == nil:
				return nil
			case len(g.Policies) > 0:
				return iot.InvalidRequest.Errorf("the group has the policy %s: detach it first",
					g.Policies[0])
			}
			Groups.Put(tx, nil)
			tx.IgnoringLimits(func() {
				deletedGroups.Put(tx, &deletedGroup{Group: *g})
				// The timer waits a little, because the request does the first step itself.
				timer.Set(tx, tx.Now.Unix()+2)
			})
			r.announceChange.Add(tx, groupPrefix+tx.Key)
			return iot.CheckVersion(expected, g.Revision)
		})
	r.saveDeletionStep = shard.NewChange(r.shards, "dissolve-group",
		func(tx *shard.Tx, step deletionStep) error {
			deleted := deletedGroups.Get(tx)
			switch {
			case deleted == nil:
			case deleted.Group.ID != step.ID || step.Restore && deleted.LastRemoved != "":
				return nil
			case step.Restore:
				Groups.Put(tx, &deleted.Group)
				r.announceChange.Add(tx, groupPrefix+tx.Key)
			case !step.Done:
				deleted.LastRemoved = max(deleted.LastRemoved, step.After)
				deletedGroups.Put(tx, deleted)
				return nil
			}
			deletedGroups.Put(tx, nil)
			timer.Set(tx, 0)
			return nil
		})
}

// DeleteThingGroup deletes a group without children and policies. It removes the first members,
// and leaves further ones to a timer.
func (r *groupService) DeleteThingGroup(c iot.Call, in *GroupVersion) (iot.Object, error) {
	if g, err := Groups.Read(r.shards, c, in.Name); g == nil {
		return nil, err
	}
	err := r.checkChildless(c, in.Name)
	if err == nil {
		err = r.deleteGroup.Do(c, in.Name, in.ExpectedVersion)
	}
	if err == nil {
		_, err = r.continueGroupDeletion(c, in.Name)
	}
	return nil, err
}

// continueGroupDeletion removes the next members of a deleted group, and reports whether more are
// left. It restores the group instead if that has got a child meanwhile.
func (r *groupService) continueGroupDeletion(c iot.Call, name string) (busy bool, _ error) {
	deleted, err := deletedGroups.Read(r.shards, c, name)
	if err != nil {
		return false, err
	} else if deleted == nil {
		return false, r.saveDeletionStep.Do(c, name, deletionStep{})
	}
	step := deletionStep{ID: deleted.Group.ID}
	if deleted.LastRemoved == "" {
		err = r.checkChildless(c, name)
	}
	step.Restore = iot.Is(err, iot.InvalidRequest)
	if step.Restore {
		if restoreErr := r.saveDeletionStep.Do(c, name, step); restoreErr != nil {
			return false, restoreErr
		}
	}
	if err != nil {
		return false, err
	}
	page, err := Members.Of(name).Scan(r.shards, c, "", deleted.LastRemoved, deletionStepSize)
	if err != nil {
		return false, err
	}
	current, err := deletedGroups.Read(r.shards, c, name)
	if current == nil || current.Group.ID != step.ID {
		// The members that were read may belong to a new group of the same name.
		return false, err
	}
	leave := memberChange{listChange: listChange{Name: name}}
	for _, e := range page {
		leave.Until = max(leave.Until, e.Record.Since)
	}
	_, err = r.setMembership.DoAll(c, shard.Keys(page), leave)
	if err != nil {
		return false, err
	}
	step.Done = len(page) < deletionStepSize
	if !step.Done {
		step.After = page[len(page)-1].Key
	}
	err = r.saveDeletionStep.Do(c, name, step)
	return !step.Done && err == nil, err
}
