package awsiot

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"

	"golang.org/x/sync/errgroup"
)

// links is a list, possibly long, of the objects that one object is linked to: the members of a
// group, or the targets of a policy.
type links struct {
	// kind names the links in the report, and owner the object that has them.
	kind, owner string
	list        listing
	// resource returns an item of the list in the form thing/NAME, cert/ID or thinggroup/NAME.
	resource func(item string) string
	// add and remove return the requests that change Unio's list.
	add, remove func(item string) request
}

func (m *migration) copyMembers(ctx context.Context, group string, _ object) error {
	description, err := m.source.get(ctx, describeGroup.request(group))
	if err != nil || description.text("queryString") != "" {
		// A dynamic group has been reported already.
		return err
	}
	membership := func(op operation) func(string) request {
		return func(thing string) request {
			return op.request().withJSON(object{"thingGroupName": group, "thingName": thing})
		}
	}
	return m.copyLinks(ctx, links{
		kind: kindMembers, owner: group, list: listMembers,
		resource: func(thing string) string { return "thing/" + thing },
		add:      membership(addMember), remove: membership(removeMember),
	})
}

func (m *migration) copyAttachments(ctx context.Context, policy string, _ object) error {
	own, err := m.target.find(ctx, getPolicy.request(policy))
	if err != nil {
		return err
	}
	if own == nil && !m.DryRun {
		return uncopyable("Unio lacks the policy, so neither its Allow nor its Deny applies")
	}
	attachment := func(op operation) func(string) request {
		return func(arn string) request {
			return op.request(policy).withJSON(object{"target": arn})
		}
	}
	return m.copyLinks(ctx, links{
		kind: kindAttachments, owner: policy, list: listTargets, resource: resourceOf,
		add: attachment(attachPolicy), remove: attachment(detachPolicy),
	})
}

// copyLinks makes Unio's list equal to that of AWS.
func (m *migration) copyLinks(ctx context.Context, l links) error {
	// isInAWS has Unio's links, and becomes true for those that AWS has too.
	isInAWS := make(map[digest]bool)
	list := l.list.request(l.owner)
	err := m.target.each(ctx, l.list, list, func(item string, _ object) error {
		isInAWS[digestOf("", l.resource(item))] = false
		return nil
	})
	if err != nil && !isMissing(err) {
		return err
	}
	extras := len(isInAWS)
	changes := newLinkChanges(ctx, m, l)
	err = m.source.each(changes.ctx, l.list, list, func(item string, _ object) error {
		d := digestOf("", l.resource(item))
		switch wasListed, exists := isInAWS[d]; {
		case !exists:
			changes.start(item, func(ctx context.Context) error { return m.link(ctx, l, item) })
		case !wasListed:
			isInAWS[d] = true
			extras--
			m.report.count(l.kind, unchanged)
		}
		return changes.ctx.Err()
	})
	if err != nil || extras == 0 {
		return changes.wait(err)
	}
	err = m.target.each(changes.ctx, l.list, list, func(item string, _ object) error {
		if wasListed, exists := isInAWS[digestOf("", l.resource(item))]; exists && !wasListed {
			changes.start(item, func(ctx context.Context) error {
				return m.unlink(ctx, l.kind, l.owner, l.resource(item), l.remove(item))
			})
		}
		return changes.ctx.Err()
	})
	return changes.wait(err)
}

// describeResource returns the request that reads an object of the form thing/NAME, cert/ID or
// thinggroup/NAME. It returns false for any other principal.
func describeResource(resource string) (request, bool) {
	kind, name, _ := strings.Cut(resource, "/")
	switch kind {
	case "thing":
		return describeThing.request(name), true
	case "cert":
		return describeCertificate.request(name), true
	case "thinggroup":
		return describeGroup.request(name), true
	}
	return request{}, false
}

// link adds an item to Unio's list.
func (m *migration) link(ctx context.Context, l links, item string) error {
	if _, isCopied := describeResource(l.resource(item)); !isCopied {
		return errNoCertificate
	}
	return m.apply(ctx, l.kind, created, l.add(item))
}

// unlink removes the link of owner to a resource, which AWS does not have. It keeps the links of a
// device that was provisioned in Unio: one that AWS lacks, or whose certificate is pending there.
func (m *migration) unlink(
	ctx context.Context, kind, owner, resource string, remove request,
) error {
	describe, isCopied := describeResource(resource)
	if !isCopied {
		return nil
	}
	found, err := m.source.find(ctx, describe)
	if found == nil || found.child(description).text("status") == pending {
		return err
	}
	err = m.apply(ctx, kind, deleted, remove)
	if err == nil {
		m.report.say("Deleted (%s): %s with %s", kind, owner, resource)
	}
	return err
}

// linkChanges runs the changes of one list concurrently.
type linkChanges struct {
	m     *migration
	links links
	// ctx ends after an error that ends the run.
	ctx     context.Context
	running *errgroup.Group
	// isIncomplete is true if a link was left.
	isIncomplete atomic.Bool
}

func newLinkChanges(ctx context.Context, m *migration, l links) *linkChanges {
	c := &linkChanges{m: m, links: l}
	c.running, c.ctx = errgroup.WithContext(ctx)
	return c
}

// start runs the change of one item as soon as a slot is free.
func (c *linkChanges) start(item string, change func(context.Context) error) {
	c.m.linkSlots <- struct{}{}
	c.running.Go(func() error {
		defer func() { <-c.m.linkSlots }()
		name := c.links.owner + " with " + c.links.resource(item)
		err := c.m.postponeIfRefused(postponed{c.links.kind, name, change}, change(c.ctx))
		if errors.Is(err, errIncomplete) {
			c.isIncomplete.Store(true)
			return nil
		}
		return err
	})
}

// wait waits for the changes. It returns their first error, or else listErr.
func (c *linkChanges) wait(listErr error) error {
	if err := c.running.Wait(); err != nil {
		return err
	}
	if listErr == nil && c.isIncomplete.Load() {
		return errIncomplete
	}
	return listErr
}
