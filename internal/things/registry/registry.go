// Package registry keeps things, their types and groups, certificates, access keys and policies.
//
// A member of a group and a target of a policy are stored in their own shards, together with their
// entries in the group's or policy's list. A request that adds one checks afterwards that the group
// or policy still exists, and a deletion looks for additions afterwards. So one of two concurrent
// requests notices the other, and undoes its change. Both may fail.
//
// An attachment is in both the thing and the principal, and grants nothing until it is in both. A
// request changes the thing's side, which the principal's follows.
package registry

import (
	"slices"
	"uuid"

	"github.com/uniomq/unio/internal/lib/keyring"
	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/shard"
)

// The tables of the registry.
const (
	// Things has the things, by name.
	Things = shard.Table[Thing]("thing")
	// Members has the members of one group, by the name of the thing. Select the group with Of.
	Members = shard.Table[Member]("member")
	// Groups has the thing groups, by name.
	Groups = shard.Table[Group]("group")
	// Principals has the principals, by cert/ID, key/ID or user/NAME.
	Principals = shard.Table[Principal]("principal")
	// thingTypes has the thing types, by name.
	thingTypes = shard.Table[thingType]("type")
	// policies has the policies, by name.
	policies = shard.Table[storedPolicy]("policy")
	// targets has the principals and groups that one policy is attached to. Select the policy with
	// Of.
	targets = shard.Table[Member]("target")
)

// Hooks are the functions by which other services learn of changes. Set them before the service
// starts.
type Hooks struct {
	// Changed is called after a change that may alter the rights of clients. subject is the key of
	// a principal, or thing/NAME, thinggroup/NAME or policy/NAME.
	Changed func(c iot.Call, subject string) error
	// Creating is called in the transaction that creates a thing.
	Creating func(*shard.Tx)
	// Deleting is called in the transaction that deletes a thing.
	Deleting func(*shard.Tx)
	// Regrouping is called in the transaction that changes the groups of a thing.
	Regrouping func(*shard.Tx)
}

// Registry has the operations on things, groups, types, principals and policies. Its methods have
// the names of AWS's API calls. Each kind of record is a part, which knows only the parts that New
// gives it.
type Registry struct {
	Hooks
	// shards is needed for Purge.
	shards *shard.Service
	*typeService
	*thingService
	*groupService
	*attachmentService
	*principalService
	*keyService
	*caService
	*certificateService
	*applicantService
	*policyService
}

// environment is what all parts of a Registry use.
type environment struct {
	hooks *Hooks
	// shards reads and changes the stored data, on the nodes that own its shards.
	shards *shard.Service
	// announceChange reports, after a commit, which principal, thing, group or policy has changed,
	// so that the permissions of clients are updated. It calls Hooks.Changed.
	announceChange shard.FollowUp[string]
}

// New adds the operations. keys encrypt the secrets of access keys.
func New(s *shard.Service, keys *keyring.Ring) *Registry {
	r := &Registry{shards: s}
	env := &environment{hooks: &r.Hooks, shards: s}
	env.announceChange = shard.NewFollowUp(s, "announce",
		func(c iot.Call, _, subject string) error { return r.Changed(c, subject) })

	r.typeService = &typeService{environment: env}
	r.thingService = &thingService{environment: env, types: r.typeService}
	r.groupService = &groupService{environment: env, things: r.thingService}
	r.policyService = &policyService{environment: env, groups: r.groupService}
	r.attachmentService = &attachmentService{environment: env}
	r.caService = &caService{environment: env}
	principals := &principalService{environment: env, attachments: r.attachmentService}
	r.principalService = principals
	r.keyService = &keyService{environment: env, principals: principals, keyring: keys}
	r.certificateService = &certificateService{
		environment: env, cas: r.caService,
		principals: principals, authority: newAuthority(),
	}
	r.applicantService = &applicantService{
		environment: env, cas: r.caService,
		principals: principals,
	}

	r.registerThingOps()
	r.registerGroupOps()
	r.registerTypeOps()
	r.registerPrincipalOps()
	r.registerAttachmentOps()
	r.registerCAOps()
	r.registerJustInTimeOps()
	r.registerPolicyOps()
	return r
}

// Purge removes all records of a tenant.
func (r *Registry) Purge(c iot.Call) error {
	leaveGroups := func(name string, t *Thing) error {
		var failure iot.FirstError
		for _, group := range t.Groups {
			failure.Add(Members.Of(group).Remove(r.shards, c, name))
		}
		return failure.Err()
	}
	purgeTargets := func(name string, _ *storedPolicy) error {
		return targets.Of(name).Purge(r.shards, c, nil)
	}
	var failure iot.FirstError
	failure.Add(Things.Purge(r.shards, c, leaveGroups))
	failure.Add(policies.Purge(r.shards, c, purgeTargets))
	failure.Add(Groups.Purge(r.shards, c, nil))
	failure.Add(deletedGroups.Purge(r.shards, c, nil))
	failure.Add(r.purgePrincipals(c))
	failure.Add(r.purgeCAs(c))
	failure.Add(thingTypes.Purge(r.shards, c, nil))
	return failure.Err()
}

// listChange adds a name to a sorted list in a record, or removes it. It travels between nodes as
// JSON, so the names of its fields must stay.
type listChange struct {
	// Name is the name to add or remove.
	Name string
	// Add is true to add the name, and false to remove it.
	Add bool
}

// apply changes a sorted list, which may have at most limit names. what names the list's items in
// the error.
func (change listChange) apply(all *[]string, limit int, what string) error {
	switch i, found := slices.BinarySearch(*all, change.Name); {
	case found && !change.Add:
		*all = slices.Delete(*all, i, i+1)
	case found || !change.Add:
	case len(*all) >= limit:
		return iot.LimitExceeded.Errorf("expected at most %d %s", limit, what)
	default:
		*all = slices.Insert(*all, i, change.Name)
	}
	return nil
}

// NewID returns a random UUID.
func NewID() string { return uuid.NewV4().String() }

// PageOf returns a page of a short, sorted list, and the token for the next one.
func PageOf(all []string, p iot.Page) (page []string, next string) {
	all = slices.DeleteFunc(append([]string{}, all...),
		func(name string) bool { return name <= p.NextToken+p.Marker })
	if len(all) <= p.Size() {
		return all, ""
	}
	return all[:p.Size()], all[p.Size()-1]
}

// listPage returns a page of a table as a response. itemsName and tokenName are the names of the
// response's members for the items and for the token of the next page.
func listPage[T any](
	s *shard.Service, c iot.Call, t shard.Table[T], prefix string, p iot.Page,
	itemsName, tokenName string,
	item func(string, *T) any,
) (iot.Object, error) {
	items, next, err := t.List(s, c, prefix, p, shard.Items(item))
	return iot.Object{itemsName: items}.With(tokenName, next), err
}
