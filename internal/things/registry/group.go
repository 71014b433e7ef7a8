package registry

import (
	"cmp"
	"maps"
	"slices"

	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/shard"
)

const (
	// maxGroupDepth is the number of levels in a hierarchy of groups.
	maxGroupDepth = 7
	groupPrefix   = "thinggroup/"
)

// Group is the stored form of a thing group.
type Group struct {
	// ID is a random UUID. It distinguishes the group from earlier groups of the same name.
	ID string `json:"id"`
	// Revision starts at 1, and grows with each UpdateThingGroup. The API calls it the version.
	Revision int64 `json:"revision"`
	// Created is when the group was created, in seconds since 1970.
	Created int64 `json:"created"`
	// Ancestors has the names of the groups above this one, from the root to its parent.
	Ancestors []string `json:"parents,omitempty"`
	// Description is free text.
	Description string `json:"description,omitempty"`
	// Attributes has the values of the group's attributes, by name.
	Attributes map[string]string `json:"attributes"`
	// Policies has the sorted names of the policies that are attached to the group.
	Policies []string `json:"policies,omitempty"`
}

// GroupName has the parameters of the API calls that need only the name of a group.
type GroupName struct {
	Name string `json:"thingGroupName"`
}

// GroupProperties describe a group.
type GroupProperties struct {
	// Description is free text. An update keeps the old one if it is nil.
	Description *string `json:"thingGroupDescription,omitempty"`
	// Attributes changes the group's attributes. It may be nil.
	Attributes *AttributePayload `json:"attributePayload,omitempty"`
}

// NewGroup has the parameters of the API call CreateThingGroup.
type NewGroup struct {
	GroupName
	// Parent is the name of an existing group. It is empty for a root.
	Parent     string          `json:"parentGroupName"`
	Properties GroupProperties `json:"thingGroupProperties"`
}

// GroupVersion has the parameters of the API call DeleteThingGroup.
type GroupVersion struct {
	GroupName
	// ExpectedVersion makes the request fail if the group has another version. It may be nil.
	ExpectedVersion *int64 `json:"expectedVersion"`
}

// GroupChange has the parameters of the API call UpdateThingGroup.
type GroupChange struct {
	GroupVersion
	Properties GroupProperties `json:"thingGroupProperties"`
}

// groupService has the transactions on groups and their members.
type groupService struct {
	*environment
	things *thingService

	// createGroup creates a group, or returns the existing one if it is the same.
	createGroup *shard.Op[*Group, *Group]
	// updateGroup changes the description and the attributes of a group, and returns its new
	// version.
	updateGroup *shard.Op[*GroupChange, int64]
	groupDeletionOps
	// setMembership adds a thing to a group, or removes it. It runs in the thing's shard, and
	// reports whether the thing exists.
	setMembership *shard.Op[memberChange, bool]
	// recheckGroup follows an addition to a group, and undoes it if the group was deleted
	// meanwhile.
	recheckGroup shard.FollowUp[string]
}

func (r *groupService) registerGroupOps() {
	r.createGroup = shard.NewOp(r.shards, "create-group",
		func(tx *shard.Tx, in *Group) (*Group, error) {
			if deletedGroups.Load(tx) != nil {
				return nil, iot.Unavailable.Errorf("the deleted group %s still has members that are "+
					"being removed: try again", tx.Key)
			}
			in.ID = NewID()
			in.Revision = 1
			in.Created = tx.Now.Unix()
			g := cmp.Or(Groups.Get(tx), in)
			if g.Description != in.Description || !slices.Equal(g.Ancestors, in.Ancestors) ||
				!maps.Equal(g.Attributes, in.Attributes) {
				return nil, iot.Exists.Errorf("the group %s exists with other properties", tx.Key)
			}
			Groups.Put(tx, g)
			return g, nil
		})
	r.updateGroup = shard.NewOp(r.shards, "update-group", updateGroup)
	r.registerGroupDeletionOps()
	r.setMembership = shard.NewOp(r.shards, "join", r.changeMembership)
	r.recheckGroup = shard.NewFollowUp(r.shards, "check-group", r.leaveIfDeleted)
}

func updateGroup(tx *shard.Tx, in *GroupChange) (version int64, err error) {
	g := Groups.Get(tx)
	if g == nil {
		return 0, iot.Missing("group", tx.Key)
	}
	g.Attributes, err = in.Properties.Attributes.apply(g.Attributes)
	if err == nil {
		err = iot.CheckVersion(in.ExpectedVersion, g.Revision)
	}
	g.Description = *cmp.Or(in.Properties.Description, &g.Description)
	g.Revision++
	Groups.Put(tx, g)
	return g.Revision, err
}

// CreateThingGroup creates a group. It also succeeds if the group exists with the same parent and
// properties.
func (r *groupService) CreateThingGroup(c iot.Call, in *NewGroup) (iot.Object, error) {
	if err := iot.GroupName.Check(in.Name); err != nil {
		return nil, err
	}
	attributes, err := in.Properties.Attributes.apply(nil)
	if err != nil {
		return nil, err
	}
	description := *cmp.Or(in.Properties.Description, new(string))
	g := &Group{Description: description, Attributes: attributes}
	if in.Parent != "" {
		parent, err := Groups.Require(r.shards, c, "group", in.Parent)
		if err != nil {
			return nil, err
		}
		g.Ancestors = append(parent.Ancestors, in.Parent)
		if len(g.Ancestors) >= maxGroupDepth {
			return nil, iot.InvalidRequest.Errorf("expected at most %d levels of groups",
				maxGroupDepth)
		}
	}
	g, err = r.createGroup.Do(c, in.Name, g)
	if err != nil {
		return nil, err
	}
	if in.Parent != "" {
		// The parent may have been deleted meanwhile.
		_, err = Groups.Require(r.shards, c, "group", in.Parent)
		if iot.Is(err, iot.NotFound) {
			if undoErr := r.deleteGroup.Do(c, in.Name, nil); undoErr != nil {
				err = undoErr
			}
		}
	}
	return g.describe(in.Name), err
}

func nameAndARN(group string) iot.Object {
	return iot.Object{"groupName": group, "groupArn": iot.ARN(groupPrefix + group)}
}

// parent returns the name of the group's parent, or "" for a root.
func (g *Group) parent() string {
	if len(g.Ancestors) == 0 {
		return ""
	}
	return g.Ancestors[len(g.Ancestors)-1]
}

func (g *Group) describe(name string) iot.Object {
	properties := iot.Object{}.With("thingGroupDescription", g.Description)
	if len(g.Attributes) > 0 {
		properties["attributePayload"] = iot.Object{"attributes": g.Attributes}
	}
	return iot.Object{
		"thingGroupName": name, "thingGroupId": g.ID, "thingGroupArn": iot.ARN(groupPrefix + name),
		"version": g.Revision, "thingGroupProperties": properties,
		"thingGroupMetadata": iot.Object{
			"creationDate": g.Created, "rootToParentThingGroups": iot.Map(g.Ancestors, nameAndARN),
		}.With("parentGroupName", g.parent()),
	}
}

// DescribeThingGroup returns a group.
func (r *groupService) DescribeThingGroup(c iot.Call, in *GroupName) (iot.Object, error) {
	g, err := Groups.Require(r.shards, c, "group", in.Name)
	if err != nil {
		return nil, err
	}
	return g.describe(in.Name), nil
}

// UpdateThingGroup changes the description and the attributes.
func (r *groupService) UpdateThingGroup(c iot.Call, in *GroupChange) (iot.Object, error) {
	version, err := r.updateGroup.Do(c, in.Name, in)
	return iot.Object{"version": version}, err
}

// checkChildless returns an error if a group has a child group.
func (r *groupService) checkChildless(c iot.Call, name string) error {
	below, err := r.descendants(c, name)
	if len(below) > 0 {
		return iot.InvalidRequest.Errorf("the group has the child %s", below[0])
	}
	return err
}

// WithDescendants returns a group, and then all that are below it.
func (r *groupService) WithDescendants(c iot.Call, name string) ([]string, error) {
	if _, err := Groups.Require(r.shards, c, "group", name); err != nil {
		return nil, err
	}
	below, err := r.descendants(c, name)
	return append([]string{name}, below...), err
}

func (r *groupService) descendants(c iot.Call, name string) (all []string, _ error) {
	err := Groups.Each(r.shards, c, "", func(page []shard.Entry[Group]) error {
		for _, e := range page {
			if slices.Contains(e.Record.Ancestors, name) {
				all = append(all, e.Key)
			}
		}
		return nil
	})
	return all, err
}

// WithAncestors returns the records of the named groups and of all groups above them, by name. It
// leaves out groups that do not exist.
func (r *groupService) WithAncestors(c iot.Call, names []string) (map[string]*Group, error) {
	all := make(map[string]*Group)
	// The first pass reads the named groups. Each lists all its ancestors, which the second reads.
	for range 2 {
		groups, err := Groups.ReadAll(r.shards, c, names...)
		if err != nil {
			return nil, err
		}
		var parents []string
		for i, g := range groups {
			if g != nil {
				all[names[i]] = g
				parents = append(parents, g.Ancestors...)
			}
		}
		names = parents
	}
	return all, nil
}

// GroupQuery has the parameters of the API call ListThingGroups.
type GroupQuery struct {
	iot.Page
	// Parent limits the list to the groups below this one. It may be empty.
	Parent string `json:"parentGroup"`
	// Prefix limits the list to the groups whose names begin with it.
	Prefix string `json:"namePrefixFilter"`
	// Recursive includes all levels below Parent, and not only its children. Nil means true.
	Recursive *bool `json:"recursive"`
}

// ListThingGroups returns groups in the order of their names.
func (r *groupService) ListThingGroups(c iot.Call, in *GroupQuery) (iot.Object, error) {
	recursive := *cmp.Or(in.Recursive, new(true))
	return listPage(r.shards, c, Groups, in.Prefix, in.Page, "thingGroups", "nextToken",
		func(name string, g *Group) any {
			if g.parent() == in.Parent ||
				recursive && (in.Parent == "" || slices.Contains(g.Ancestors, in.Parent)) {
				return nameAndARN(name)
			}
			return nil
		})
}
