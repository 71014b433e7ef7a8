package awsiot

import (
	"context"
	"fmt"
)

// copyGroup copies a group after its parent.
func (m *migration) copyGroup(ctx context.Context, name string, _ object) error {
	group, err := m.source.get(ctx, describeGroup.request(name))
	if err != nil {
		return err
	}
	if query := group.text("queryString"); query != "" {
		return uncopyable(fmt.Sprintf("Unio has no dynamic groups; the query is %q", query))
	}
	parent := parentOf(group)
	if parent != "" {
		s := step{kind: kindGroups, copy: (*migration).copyGroup, remove: (*migration).removeGroup}
		if err := m.copyOne(ctx, s, parent, nil); err != nil {
			return err
		}
	}
	own, err := m.target.find(ctx, describeGroup.request(name))
	if err != nil {
		return err
	}
	const properties = "thingGroupProperties"
	wanted := group.child(properties)
	body := object{properties: object{
		"thingGroupDescription": wanted.text("thingGroupDescription"),
		"attributePayload":      wanted.child("attributePayload").pick("attributes"),
	}}
	switch {
	case own == nil:
		body["parentGroupName"] = parent
		err = m.apply(ctx, kindGroups, created, createGroup.request(name).withJSON(body))
	case parentOf(own) != parent:
		err = uncopyable("it has another parent in Unio; delete it there, and run again")
	case hasSameProperties(own.child(properties), wanted):
		m.report.count(kindGroups, unchanged)
	default:
		err = m.apply(ctx, kindGroups, changed, updateGroup.request(name).withJSON(body))
	}
	if err != nil {
		return err
	}
	return m.copyTags(ctx, group.text("thingGroupArn"))
}

func parentOf(group object) string {
	return group.child("thingGroupMetadata").text("parentGroupName")
}

// hasSameProperties compares the properties of two groups.
func hasSameProperties(a, b object) bool {
	return a.hasSame(b, "thingGroupDescription") &&
		a.child("attributePayload").hasSame(b.child("attributePayload"), "attributes")
}

// removeGroup deletes a group after those of its children that AWS does not have either.
func (m *migration) removeGroup(ctx context.Context, name string) error {
	children, err := m.target.all(ctx, listGroups,
		listGroups.request().with("parentGroup", name).with("recursive", "false"))
	if err != nil {
		return err
	}
	for child := range children {
		found, err := m.source.find(ctx, describeGroup.request(child))
		if err != nil {
			return err
		}
		if found != nil {
			return uncopyable("it is not deleted, because AWS has its child " + child)
		}
		// The mark keeps the child from being reported again.
		if m.markListed(digestOf(kindGroups, child)) {
			remove := func() error { return m.removeGroup(ctx, child) }
			if err := m.handleExtra(kindGroups, child, remove); err != nil {
				return err
			}
		}
	}
	m.markListed(digestOf(kindGroups, name))
	resource := "thinggroup/" + name
	policies, err := m.target.all(ctx, listAttachedPolicies, listAttachedPolicies.request(resource))
	if err != nil {
		return err
	}
	var requests []request
	for policy := range policies {
		detach := detachPolicy.request(policy).withJSON(object{"target": resource})
		requests = append(requests, detach)
	}
	return m.write(ctx, append(requests, deleteGroup.request(name))...)
}
