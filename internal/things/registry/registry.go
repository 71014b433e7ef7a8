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
	"cmp"
	"crypto/rand"
	"fmt"
	"slices"
	"sync"

	"github.com/uniomq/unio/internal/lib/keyring"
	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/shard"
)

// The tables, by the names of their records.
const (
	Things     = shard.Table[Thing]("thing")
	Members    = shard.Table[Member]("member") // of a group
	Groups     = shard.Table[Group]("group")
	Principals = shard.Table[Principal]("principal") // by cert/ID, key/ID or user/NAME
	types      = shard.Table[thingType]("type")
	policies   = shard.Table[storedPolicy]("policy")
	targets    = shard.Table[Member]("target") // of a policy
)

// Hooks tell of changes. Set them before the service starts.
type Hooks struct {
	// Changed says that the rights of clients may have changed. subject is the key of a principal,
	// or thing/NAME, thinggroup/NAME or policy/NAME.
	Changed func(c iot.Call, subject string) error
	// Creating and Deleting are parts of the creation and the deletion of a thing.
	Creating, Deleting func(*shard.Tx)
	// Regrouping is a part of a change of its groups.
	Regrouping func(*shard.Tx)
}

// Registry has the operations, under AWS's names.
type Registry struct {
	Hooks
	s        *shard.Service
	keys     *keyring.Ring
	announce shard.FollowUp[string] // calls Changed
	thingOps
	groupOps
	typeOps
	principalOps
	policyOps
	authority authority
	parsed    parsedPolicies
	locked    sync.Map // has the ids of access keys: see Locked
}

// New adds the operations. keys encrypt the secrets of access keys.
func New(s *shard.Service, keys *keyring.Ring) *Registry {
	r := &Registry{s: s, keys: keys, authority: newAuthority()}
	r.announce = shard.NewFollowUp(s, "announce",
		func(c iot.Call, _, subject string) error { return r.Changed(c, subject) })
	r.addThings()
	r.addGroups()
	r.addTypes()
	r.addPrincipals()
	r.addPolicies()
	return r
}

// Purge removes all records of a tenant.
func (r *Registry) Purge(c iot.Call) error {
	return cmp.Or(
		Things.Purge(r.s, c, func(name string, t *Thing) (err error) {
			for _, group := range t.Groups {
				err = cmp.Or(err, Members.Of(group).Remove(r.s, c, name))
			}
			return err
		}),
		policies.Purge(r.s, c, func(name string, _ *storedPolicy) error {
			return targets.Of(name).Purge(r.s, c, nil)
		}),
		Groups.Purge(r.s, c, nil), deletedGroups.Purge(r.s, c, nil),
		Principals.Purge(r.s, c, nil), types.Purge(r.s, c, nil))
}

// link is the input of the operations that add a name to a record, or remove it.
type link struct {
	Name string
	Add  bool
}

// apply changes a sorted list of at most limit names.
func (l link) apply(all *[]string, limit int, what string) error {
	switch i, found := slices.BinarySearch(*all, l.Name); {
	case found && !l.Add:
		*all = slices.Delete(*all, i, i+1)
	case found || !l.Add:
	case len(*all) >= limit:
		return iot.LimitExceeded.Errorf("expected at most %d %s", limit, what)
	default:
		*all = slices.Insert(*all, i, l.Name)
	}
	return nil
}

// NewID returns a random UUID.
func NewID() string {
	var b [16]byte
	_, _ = rand.Read(b[:]) // it never fails
	b[6], b[8] = b[6]&0x0f|0x40, b[8]&0x3f|0x80
	return fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:])
}

// Slice returns a page of a short, sorted list, and the token for the next one.
func Slice(all []string, p iot.Page) (page []string, next string) {
	all = slices.DeleteFunc(append([]string{}, all...),
		func(name string) bool { return name <= p.NextToken+p.Marker })
	if len(all) <= p.Size() {
		return all, ""
	}
	return all[:p.Size()], all[p.Size()-1]
}

// list returns a page of a table as a response. token is the name of the member for the next page.
func list[T any](
	r *Registry, c iot.Call, t shard.Table[T], prefix string, p iot.Page, member, token string,
	item func(string, *T) any,
) (iot.Object, error) {
	items, next, err := t.List(r.s, c, prefix, p, shard.Items(item))
	return iot.Object{member: items}.With(token, next), err
}
