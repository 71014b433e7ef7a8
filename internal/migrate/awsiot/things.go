package awsiot

import (
	"context"
	"strings"
)

func (m *migration) copyThing(ctx context.Context, name string, item object) error {
	own, err := m.target.find(ctx, describeThing.request(name))
	if err != nil {
		return err
	}
	body := item.pick("thingTypeName")
	body["attributePayload"] = item.pick("attributes")
	o, write := changed, updateThing
	switch {
	case own == nil:
		o, write = created, createThing
	case own.hasSame(item, "thingTypeName", "attributes"):
		return m.apply(ctx, kindThings, unchanged)
	case own.hasSame(item, "thingTypeName"):
		// Naming the type again would fail if it is deprecated.
		delete(body, "thingTypeName")
	case item.text("thingTypeName") == "":
		body["removeThingType"] = true
	}
	r := write.request(name).withJSON(body)
	retry := func(ctx context.Context) error {
		return m.whileUndeprecated(ctx, body.text("thingTypeName"),
			func() error { return m.apply(ctx, kindThings, o, r) })
	}
	return m.postponeIfRefused(postponed{kindThings, name, retry}, m.apply(ctx, kindThings, o, r))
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
				m.unlink(ctx, kindPrincipals, thing, principal, detach)))
		}
	}
	for principal, item := range wanted {
		attach := func(ctx context.Context) error {
			return m.copyPrincipal(ctx, thing, item, own[principal])
		}
		later := postponed{kindPrincipals, thing + " with " + principal, attach}
		result.add(m.postponeIfRefused(later, attach(ctx)))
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
