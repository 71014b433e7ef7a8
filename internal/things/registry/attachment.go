package registry

import (
	"slices"

	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/shard"
)

// attachmentOps are the transactions that attach things and principals to each other.
type attachmentOps struct {
	// changeThingsOfPrincipal adds a thing to a principal's list of things, or removes it.
	changeThingsOfPrincipal shard.Change[listChange]
	// changePrincipalsOfThing adds a principal to a thing's list of principals, or removes it. The
	// principal's own list is changed after the commit.
	changePrincipalsOfThing shard.Change[listChange]
	// detachThings removes a deleted principal from the things in its argument.
	detachThings shard.FollowUp[[]string]
}

func (r *Registry) registerAttachmentOps() {
	r.changeThingsOfPrincipal = shard.NewChange(r.shards, "link-thing",
		func(tx *shard.Tx, link listChange) error {
			return changePrincipal(tx, link.Add, func(p *Principal) error {
				return link.apply(&p.Things, maxThings, "things of a principal")
			})
		})
	mirror := shard.NewFollowUp(r.shards, "mirror-attachment", r.mirrorAttachment)
	r.changePrincipalsOfThing = shard.NewChange(r.shards, "link-principal",
		func(tx *shard.Tx, link listChange) error {
			mirror.Add(tx, link.Name)
			t := Things.Get(tx)
			if t == nil && !link.Add {
				return nil
			} else if t == nil {
				return iot.Missing("thing", tx.Key)
			}
			err := link.apply(&t.Principals, maxPrincipals, "principals of a thing")
			Things.Put(tx, t)
			return err
		})
	r.detachThings = shard.NewFollowUp(r.shards, "detach-things",
		func(c iot.Call, principal string, things []string) error {
			_, err := r.changePrincipalsOfThing.DoAll(c, things, listChange{Name: principal})
			return err
		})
}

// mirrorAttachment copies the thing's side of an attachment to the principal, and repeats that
// until the thing's side has not changed meanwhile. If the principal refuses the attachment, the
// thing's side is removed.
func (r *Registry) mirrorAttachment(c iot.Call, thing, principal string) error {
	for copied := (listChange{}); ; {
		t, err := Things.Read(r.shards, c, thing)
		if err != nil {
			return err
		}
		current := listChange{thing, t != nil && slices.Contains(t.Principals, principal)}
		if current == copied {
			return r.Changed(c, "thing/"+thing)
		}
		err = r.changeThingsOfPrincipal.Do(c, principal, current)
		if iot.Is(err, iot.NotFound) || iot.Is(err, iot.LimitExceeded) {
			undoErr := r.changePrincipalsOfThing.Do(c, thing, listChange{Name: principal})
			if undoErr != nil {
				return undoErr
			}
		}
		copied = current
		if err != nil {
			return err
		}
	}
}

// Attachment has the parameters of the API calls AttachThingPrincipal and DetachThingPrincipal.
type Attachment struct {
	ThingName
	// Principal identifies the certificate, access key or user, by its ARN or by its key in the
	// store.
	Principal string `json:"principal"`
}

// AttachThingPrincipal lets the policies of a principal refer to a thing.
func (r *Registry) AttachThingPrincipal(c iot.Call, in *Attachment) (iot.Object, error) {
	if _, err := r.readPrincipal(c, in.Principal); err != nil {
		return nil, err
	}
	return nil, r.attachOrDetachPrincipal(c, in, true)
}

// DetachThingPrincipal undoes AttachThingPrincipal. It also succeeds if the two are not attached.
func (r *Registry) DetachThingPrincipal(c iot.Call, in *Attachment) (iot.Object, error) {
	return nil, r.attachOrDetachPrincipal(c, in, false)
}

// attachOrDetachPrincipal checks the names of a request, and runs changePrincipalsOfThing.
func (r *Registry) attachOrDetachPrincipal(c iot.Call, in *Attachment, add bool) error {
	key, err := principalKey(in.Principal)
	if err != nil {
		return err
	}
	if err := iot.ThingName.Check(in.Name); err != nil {
		return err
	}
	return r.changePrincipalsOfThing.Do(c, in.Name, listChange{key, add})
}

// ListThingPrincipals returns the ARNs of a thing's principals.
func (r *Registry) ListThingPrincipals(c iot.Call, in *ThingPage) (iot.Object, error) {
	t, err := Things.Require(r.shards, c, "thing", in.Name)
	if err != nil {
		return nil, err
	}
	page, next := PageOf(t.Principals, in.Page)
	return iot.Object{"principals": iot.Map(page, iot.ARN)}.With("nextToken", next), nil
}

// PrincipalPage has the parameters of the API call ListPrincipalThings.
type PrincipalPage struct {
	iot.Page
	// Principal identifies the certificate, access key or user, by its ARN or by its key in the
	// store.
	Principal string `json:"principal"`
}

// ListPrincipalThings returns the names of a principal's things.
func (r *Registry) ListPrincipalThings(c iot.Call, in *PrincipalPage) (iot.Object, error) {
	p, err := r.readPrincipal(c, in.Principal)
	if err != nil {
		return nil, err
	}
	page, next := PageOf(p.Things, in.Page)
	return iot.Object{"things": page}.With("nextToken", next), nil
}
