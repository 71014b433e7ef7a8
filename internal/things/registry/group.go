package registry

import (
	"cmp"
	"maps"
	"slices"

	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/shard"
)

const (
	maxDepth    = 7
	groupPrefix = "thinggroup/"
)

// Group is the record of a thing group.
type Group struct {
	ID          string            `json:"id"`
	Revision    int64             `json:"revision"`
	Created     int64             `json:"created"`
	Parents     []string          `json:"parents,omitempty"` // the root first
	Description string            `json:"description,omitempty"`
	Attributes  map[string]string `json:"attributes"`
	Policies    []string          `json:"policies,omitempty"`
}

// GroupName is the input of the operations that need only the name of a group.
type GroupName struct {
	Name string `json:"thingGroupName"`
}

// GroupProperties describe a group.
type GroupProperties struct {
	Description string            `json:"thingGroupDescription,omitempty"`
	Attributes  *AttributePayload `json:"attributePayload,omitempty"`
}

// NewGroup is the input of CreateThingGroup.
type NewGroup struct {
	GroupName
	Parent     string          `json:"parentGroupName"`
	Properties GroupProperties `json:"thingGroupProperties"`
}

// GroupVersion is the input of DeleteThingGroup.
type GroupVersion struct {
	GroupName
	Expected *int64 `json:"expectedVersion"`
}

// GroupChange is the input of UpdateThingGroup.
type GroupChange struct {
	GroupVersion
	Properties GroupProperties `json:"thingGroupProperties"`
}

type groupOps struct {
	createGroup *shard.Op[*Group, *Group]
	updateGroup *shard.Op[*GroupChange, int64]
	dissolveOps
	join       *shard.Op[memberChange, bool]
	checkGroup shard.FollowUp[string]
}

func (r *Registry) addGroups() {
	r.createGroup = shard.NewOp(r.s, "create-group", func(tx *shard.Tx, in *Group) (*Group, error) {
		if deletedGroups.Load(tx) != nil {
			return nil, iot.Unavailable.Errorf("the deleted group %s still has members that are "+
				"being removed: try again", tx.Key)
		}
		in.ID, in.Revision, in.Created = NewID(), 1, tx.Now.Unix()
		g := cmp.Or(Groups.Get(tx), in)
		if g.Description != in.Description || !slices.Equal(g.Parents, in.Parents) ||
			!maps.Equal(g.Attributes, in.Attributes) {
			return nil, iot.Exists.Errorf("the group %s exists with other properties", tx.Key)
		}
		Groups.Put(tx, g)
		return g, nil
	})
	r.updateGroup = shard.NewOp(r.s, "update-group", updateGroup)
	r.addDissolution()
	r.join = shard.NewOp(r.s, "join", r.changeMembership)
	r.checkGroup = shard.NewFollowUp(r.s, "check-group", r.leaveIfDeleted)
}

func updateGroup(tx *shard.Tx, in *GroupChange) (version int64, err error) {
	g := Groups.Get(tx)
	if g == nil {
		return 0, iot.Missing("group", tx.Key)
	}
	g.Attributes, err = in.Properties.Attributes.apply(g.Attributes)
	err = cmp.Or(err, iot.CheckVersion(in.Expected, g.Revision))
	g.Description, g.Revision = cmp.Or(in.Properties.Description, g.Description), g.Revision+1
	Groups.Put(tx, g)
	return g.Revision, err
}

// CreateThingGroup succeeds if the group exists as requested.
func (r *Registry) CreateThingGroup(c iot.Call, in *NewGroup) (iot.Object, error) {
	attributes, err := in.Properties.Attributes.apply(nil)
	if err = cmp.Or(iot.GroupName.Check(in.Name), err); err != nil {
		return nil, err
	}
	g := &Group{Description: in.Properties.Description, Attributes: attributes}
	if in.Parent != "" {
		parent, err := Groups.Need(r.s, c, "group", in.Parent)
		if err != nil {
			return nil, err
		}
		if g.Parents = append(parent.Parents, in.Parent); len(g.Parents) >= maxDepth {
			return nil, iot.InvalidRequest.Errorf("expected at most %d levels of groups", maxDepth)
		}
	}
	if g, err = r.createGroup.Do(c, in.Name, g); err != nil {
		return nil, err
	}
	if in.Parent != "" {
		if _, err = Groups.Need(r.s, c, "group", in.Parent); iot.Is(err, iot.NotFound) {
			err = cmp.Or(r.deleteGroup.Do(c, in.Name, nil), err)
		}
	}
	return g.describe(in.Name), err
}

func nameAndARN(group string) iot.Object {
	return iot.Object{"groupName": group, "groupArn": iot.ARN(groupPrefix + group)}
}

func (g *Group) parent() string {
	if len(g.Parents) == 0 {
		return ""
	}
	return g.Parents[len(g.Parents)-1]
}

func (g *Group) describe(name string) iot.Object {
	properties := GroupProperties{g.Description, &AttributePayload{Attributes: g.Attributes}}
	return iot.Object{
		"thingGroupName": name, "thingGroupId": g.ID, "thingGroupArn": iot.ARN(groupPrefix + name),
		"version": g.Revision, "thingGroupProperties": properties,
		"thingGroupMetadata": iot.Object{
			"creationDate": g.Created, "rootToParentThingGroups": iot.Map(g.Parents, nameAndARN),
		}.With("parentGroupName", g.parent()),
	}
}

// DescribeThingGroup returns a group.
func (r *Registry) DescribeThingGroup(c iot.Call, in *GroupName) (iot.Object, error) {
	g, err := Groups.Need(r.s, c, "group", in.Name)
	if err != nil {
		return nil, err
	}
	return g.describe(in.Name), nil
}

// UpdateThingGroup changes the description and the attributes.
func (r *Registry) UpdateThingGroup(c iot.Call, in *GroupChange) (iot.Object, error) {
	version, err := r.updateGroup.Do(c, in.Name, in)
	return iot.Object{"version": version}, err
}

func (r *Registry) checkChildless(c iot.Call, name string) error {
	below, err := r.descendants(c, name)
	if len(below) > 0 {
		return iot.InvalidRequest.Errorf("the group has the child %s", below[0])
	}
	return err
}

// WithDescendants returns a group, and then all that are below it.
func (r *Registry) WithDescendants(c iot.Call, name string) ([]string, error) {
	if _, err := Groups.Need(r.s, c, "group", name); err != nil {
		return nil, err
	}
	below, err := r.descendants(c, name)
	return append([]string{name}, below...), err
}

func (r *Registry) descendants(c iot.Call, name string) (all []string, _ error) {
	err := Groups.Each(r.s, c, "", func(page []shard.Entry[Group]) error {
		for _, e := range page {
			if slices.Contains(e.Record.Parents, name) {
				all = append(all, e.Key)
			}
		}
		return nil
	})
	return all, err
}

// WithAncestors returns the groups that exist, and all that are above them, by name.
func (r *Registry) WithAncestors(c iot.Call, names []string) (map[string]*Group, error) {
	all := make(map[string]*Group)
	for range 2 {
		groups, err := Groups.ReadAll(r.s, c, names...)
		if err != nil {
			return nil, err
		}
		var parents []string
		for i, g := range groups {
			if g != nil {
				all[names[i]], parents = g, append(parents, g.Parents...)
			}
		}
		names = parents
	}
	return all, nil
}

// GroupQuery is the input of ListThingGroups.
type GroupQuery struct {
	iot.Page
	Parent    string `json:"parentGroup"`
	Prefix    string `json:"namePrefixFilter"`
	Recursive *bool  `json:"recursive"`
}

// ListThingGroups returns groups in the order of their names.
func (r *Registry) ListThingGroups(c iot.Call, in *GroupQuery) (iot.Object, error) {
	recursive := *cmp.Or(in.Recursive, new(true))
	return list(r, c, Groups, in.Prefix, in.Page, "thingGroups", "nextToken",
		func(name string, g *Group) any {
			if g.parent() == in.Parent ||
				recursive && (in.Parent == "" || slices.Contains(g.Parents, in.Parent)) {
				return nameAndARN(name)
			}
			return nil
		})
}
