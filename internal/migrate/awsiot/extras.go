package awsiot

import (
	"context"
	"errors"
	"slices"
)

// handleExtras reports or deletes the objects of a step that only Unio has.
func (m *migration) handleExtras(ctx context.Context, s step) error {
	if s.remove == nil {
		return nil
	}
	return m.target.each(ctx, s.list, s.list.request(), func(name string, _ object) error {
		if _, isListed := m.listed[digestOf(s.kind, name)]; isListed {
			return nil
		}
		err := m.leaveIfRefused(s.kind, name, m.handleUnlisted(ctx, s, name))
		if errors.Is(err, errIncomplete) {
			return nil
		}
		return err
	})
}

// handleUnlisted is handleExtras for one object that AWS has not listed.
func (m *migration) handleUnlisted(ctx context.Context, s step, name string) error {
	if m.Delete {
		// A list that changes while it is read may skip an object.
		found, err := m.source.find(ctx, s.describe.request(name))
		if found != nil || err != nil {
			return err
		}
	}
	return m.handleExtra(s.kind, name, func() error { return s.remove(m, ctx, name) })
}

// handleExtra reports an object that only Unio has, and deletes it if the options say so.
func (m *migration) handleExtra(kind, name string, remove func() error) error {
	if !m.Delete {
		m.report.count(kind, onlyInUnio)
		m.report.say("Only in Unio (%s): %s", kind, name)
		return nil
	}
	if err := remove(); err != nil && !isMissing(err) {
		return err
	}
	m.report.count(kind, deleted)
	m.report.say("Deleted (%s): %s", kind, name)
	return nil
}

// uncopied is a kind of object that a migration does not copy.
type uncopied struct {
	// what names the objects, and advice says what to do about them.
	what, advice string
	list         listing
}

// uncopiedKinds returns the kinds that a migration only counts.
func uncopiedKinds() []uncopied {
	const lacking, createAgain = "Unio does not have them", "create those that you need again"
	list := func(name, path, items, key string, p paging) listing {
		return listing{control(name, "GET "+path), items, key, p}
	}
	return []uncopied{
		{
			"jobs in progress", "let them end, or create them again",
			list("ListJobs", "/jobs", "jobs", "status", byToken),
		},
		{
			"job templates", createAgain,
			list("ListJobTemplates", "/job-templates", "jobTemplates", "jobTemplateId", byToken),
		},
		{
			"file streams", createAgain,
			list("ListStreams", "/streams", "streams", "streamId", byToken),
		},
		{
			"custom authorizers", lacking,
			list("ListAuthorizers", "/authorizers/", "authorizers", "authorizerName", byMarker),
		},
		{
			"role aliases of the credentials provider", lacking,
			list("ListRoleAliases", "/role-aliases", "roleAliases", "name", byMarker),
		},
		{
			"security profiles of Device Defender", lacking,
			list("ListSecurityProfiles", "/security-profiles", "securityProfileIdentifiers", "name",
				byToken),
		},
		{
			"billing groups", lacking,
			list("ListBillingGroups", "/billing-groups", "billingGroups", "groupName", byToken),
		},
	}
}

// reportUncopied says how many objects of the kinds that are not copied AWS has.
func (m *migration) reportUncopied(ctx context.Context) error {
	endedJobs := []string{"COMPLETED", "CANCELED", "DELETION_IN_PROGRESS"}
	for _, kind := range uncopiedKinds() {
		n := 0
		count := func(_ string, item object) error {
			if !slices.Contains(endedJobs, item.text("status")) {
				n++
			}
			return nil
		}
		err := m.source.each(ctx, kind.list, kind.list.request(), count)
		refused, isRefusal := errors.AsType[*refusal](err)
		switch {
		case isRefusal:
			m.report.say("Not copied: %s, if there are any. %s gets %d %.60s.", kind.what,
				kind.list.name, refused.status, refused.code)
		case err != nil:
			return err
		case n > 0:
			m.report.say("Not copied: %s (%d): %s.", kind.what, n, kind.advice)
		}
	}
	return nil
}
