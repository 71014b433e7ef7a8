package awsiot

import (
	"context"
	"errors"
	"maps"
	"slices"
)

// policy has the versions of a policy.
type policy struct {
	// versions has the members policyDocument and createDate of each version, by its id.
	versions map[string]object
	// defaultID is the id of the version that is in force.
	defaultID string
}

// readPolicy returns a policy. It has no versions if it does not exist.
func readPolicy(ctx context.Context, c *client, name string) (p policy, err error) {
	p.versions, err = c.all(ctx, listPolicyVersions, listPolicyVersions.request(name))
	if err != nil {
		return p, err
	}
	for id, item := range p.versions {
		version, err := c.get(ctx, getPolicyVersion.request(name, id))
		if err != nil {
			return p, err
		}
		if item.flag("isDefaultVersion") {
			p.defaultID = id
		}
		p.versions[id] = object{
			"versionId": id, "createDate": item.number("createDate"),
			"policyDocument": version.text("policyDocument"),
		}
	}
	return p, nil
}

func (p policy) equal(other policy) bool {
	return p.defaultID == other.defaultID && maps.EqualFunc(p.versions, other.versions,
		func(a, b object) bool { return a.hasSame(b, "policyDocument") })
}

// copyPolicy copies a policy with all its versions. It leaves an old version that Unio refuses.
func (m *migration) copyPolicy(ctx context.Context, name string, item object) error {
	wanted, err := readPolicy(ctx, m.source, name)
	if err != nil || len(wanted.versions) == 0 {
		return err
	}
	own, err := readPolicy(ctx, m.target, name)
	if err != nil {
		return err
	}
	var result parts
	o := unchanged
	for !wanted.equal(own) {
		err := m.target.do(ctx, importPolicy.request(name).withJSON(object{
			"policyVersions":   slices.Collect(maps.Values(wanted.versions)),
			"defaultVersionId": wanted.defaultID, "dryRun": m.DryRun,
		}))
		if err == nil {
			o = changed
			break
		}
		id := refusedVersion(err)
		if wanted.versions[id] == nil || id == wanted.defaultID {
			if len(own.versions) > 0 {
				return m.keepOld(ctx, err, "the old policy in force")
			}
			return err
		}
		result.add(m.leaveIfRefused(kindPolicies, name+", version "+id, err))
		delete(wanted.versions, id)
	}
	if len(own.versions) == 0 {
		o = created
	}
	m.report.count(kindPolicies, o)
	result.add(m.copyTags(ctx, item.text("policyArn")))
	return result.err
}

// refusedVersion returns the id of the version that an error of ImportPolicy is about, or "".
func refusedVersion(err error) string {
	if refused, ok := errors.AsType[*refusal](err); ok {
		return refused.body.text("versionId")
	}
	return ""
}

// removePolicy detaches a policy from certificates and groups. It then deletes the policy, unless
// an access key or a user has it. They are not of AWS, and would gain what the policy denies.
func (m *migration) removePolicy(ctx context.Context, name string) error {
	holder := ""
	detach := func(arn string, _ object) error {
		if _, isCopied := describeResource(resourceOf(arn)); !isCopied {
			holder = resourceOf(arn)
			return nil
		}
		return m.write(ctx, detachPolicy.request(name).withJSON(object{"target": arn}))
	}
	if err := m.target.each(ctx, listTargets, listTargets.request(name), detach); err != nil {
		return err
	}
	if holder != "" {
		return uncopyable("it is detached from certificates and groups, but kept for " + holder)
	}
	versions, err := m.target.all(ctx, listPolicyVersions, listPolicyVersions.request(name))
	if err != nil {
		return err
	}
	var requests []request
	for id, version := range versions {
		if !version.flag("isDefaultVersion") {
			requests = append(requests, deletePolicyVersion.request(name, id))
		}
	}
	return m.write(ctx, append(requests, deletePolicy.request(name))...)
}
