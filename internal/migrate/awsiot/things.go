package awsiot

import (
	"context"
	"fmt"
	"strings"
)

func (m *migration) copyType(ctx context.Context, name string, item object) error {
	own, err := m.target.find(ctx, describeType.request(name))
	if err != nil {
		return err
	}
	const properties = "thingTypeProperties"
	switch {
	case own == nil:
		err = m.apply(ctx, kindTypes, created,
			createType.request(name).withJSON(item.pick(properties)))
	case own.hasSame(item, properties):
		m.report.count(kindTypes, unchanged)
	default:
		err = m.apply(ctx, kindTypes, changed,
			updateType.request(name).withJSON(item.pick(properties)))
	}
	if err != nil {
		return err
	}
	if isDeprecated(own) && !isDeprecated(item) {
		// Things of this type may follow.
		undo := deprecateType.request(name).withJSON(object{"undoDeprecate": true})
		if err := m.apply(ctx, kindDeprecations, deleted, undo); err != nil {
			return err
		}
	}
	return m.copyTags(ctx, item.text("thingTypeArn"))
}

func isDeprecated(thingType object) bool {
	return thingType.child("thingTypeMetadata").flag("deprecated")
}

// copyDeprecation follows the things, because a deprecated type takes no new ones.
func (m *migration) copyDeprecation(ctx context.Context, name string, item object) error {
	if !isDeprecated(item) {
		return nil
	}
	own, err := m.target.find(ctx, describeType.request(name))
	if err != nil {
		return err
	}
	if isDeprecated(own) {
		return m.apply(ctx, kindDeprecations, unchanged)
	}
	return m.apply(ctx, kindDeprecations, created, deprecateType.request(name))
}

func (m *migration) removeType(ctx context.Context, name string) error {
	return m.write(ctx, deprecateType.request(name), deleteType.request(name))
}

func (m *migration) copyThing(ctx context.Context, name string, item object) error {
	own, err := m.target.find(ctx, describeThing.request(name))
	if err != nil {
		return err
	}
	body := item.pick("thingTypeName")
	body["attributePayload"] = item.pick("attributes")
	switch {
	case own == nil:
		return m.apply(ctx, kindThings, created, createThing.request(name).withJSON(body))
	case own.hasSame(item, "thingTypeName", "attributes"):
		return m.apply(ctx, kindThings, unchanged)
	case own.hasSame(item, "thingTypeName"):
		// Naming the type again would fail if it is deprecated.
		delete(body, "thingTypeName")
	case item.text("thingTypeName") == "":
		body["removeThingType"] = true
	}
	return m.apply(ctx, kindThings, changed, updateThing.request(name).withJSON(body))
}

func (m *migration) removeThing(ctx context.Context, name string) error {
	principals, err := m.target.all(ctx, listPrincipals, listPrincipals.request(name))
	if err != nil {
		return err
	}
	for principal := range principals {
		if err := m.write(ctx, withPrincipal(detachPrincipal, name, principal)); err != nil {
			return err
		}
	}
	return m.write(ctx, deleteThing.request(name))
}

func withPrincipal(op operation, thing, principal string) request {
	return op.request(thing).withHeader("X-Amzn-Principal", principal)
}

// errNoCertificate is the reason for leaving a principal that Unio has no counterpart for.
const errNoCertificate = uncopyable("only certificates and groups are copied; give Cognito " +
	"identities and IAM users a login or an access key")

// copyPrincipals attaches a thing to the certificates that it has in AWS.
func (m *migration) copyPrincipals(ctx context.Context, thing string, _ object) error {
	wanted, err := principalsOf(ctx, m.source, thing)
	if err != nil {
		return err
	}
	own, err := principalsOf(ctx, m.target, thing)
	if err != nil {
		return err
	}
	var result parts
	for principal, item := range own {
		if wanted[principal] == nil {
			detach := withPrincipal(detachPrincipal, thing, item.text("principal"))
			result.add(m.leaveIfRefused(kindPrincipals, thing+" with "+principal,
				m.unlink(ctx, kindPrincipals, principal, detach)))
		}
	}
	for principal, item := range wanted {
		result.add(m.leaveIfRefused(kindPrincipals, thing+" with "+principal,
			m.copyPrincipal(ctx, thing, item, own[principal])))
	}
	return result.err
}

// principalsOf returns the attachments of a thing, by the principal without region and account.
func principalsOf(ctx context.Context, c *client, thing string) (map[string]object, error) {
	all := make(map[string]object)
	err := c.each(ctx, listPrincipals, listPrincipals.request(thing),
		func(arn string, item object) error {
			all[resourceOf(arn)] = item
			return nil
		})
	if isMissing(err) && c.Name == Unio {
		// A dry run has not created the thing.
		return all, nil
	}
	return all, err
}

// copyPrincipal copies one attachment. own is nil if Unio lacks it.
func (m *migration) copyPrincipal(ctx context.Context, thing string, item, own object) error {
	const mode = "thingPrincipalType"
	arn := item.text("principal")
	attach := withPrincipal(attachPrincipal, thing, arn).with(mode, item.text(mode))
	switch {
	case own != nil && own.hasSame(item, mode):
		return m.apply(ctx, kindPrincipals, unchanged)
	case !strings.HasPrefix(resourceOf(arn), "cert/"):
		return errNoCertificate
	case own == nil:
		return m.apply(ctx, kindPrincipals, created, attach)
	}
	return m.apply(ctx, kindPrincipals, changed, withPrincipal(detachPrincipal, thing, arn), attach)
}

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
	s := step{kind: kindGroups, describe: describeGroup, remove: (*migration).removeGroup}
	for child := range children {
		// The mark keeps the child from being reported again.
		if m.markListed(digestOf(kindGroups, child)) {
			if err := m.handleUnlisted(ctx, s, child); err != nil {
				return err
			}
		}
	}
	m.markListed(digestOf(kindGroups, name))
	return m.write(ctx, deleteGroup.request(name))
}
