package registry

import (
	"cmp"
	"slices"

	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/shard"
)

type attachmentOps struct {
	linkThing     shard.Change[link]       // to a principal
	linkPrincipal shard.Change[link]       // to a thing
	detachAll     shard.FollowUp[[]string] // the things of a deleted principal
}

func (r *Registry) addAttachments() {
	r.linkThing = shard.NewChange(r.s, "link-thing", func(tx *shard.Tx, l link) error {
		return changePrincipal(tx, l.Add, func(p *Principal) error {
			return l.apply(&p.Things, maxThings, "things of a principal")
		})
	})
	mirror := shard.NewFollowUp(r.s, "mirror-attachment", r.mirror)
	r.linkPrincipal = shard.NewChange(r.s, "link-principal", func(tx *shard.Tx, l link) error {
		mirror.Add(tx, l.Name)
		t := Things.Get(tx)
		if t == nil && !l.Add {
			return nil
		} else if t == nil {
			return iot.Missing("thing", tx.Key)
		}
		err := l.apply(&t.Principals, maxPrincipals, "principals of a thing")
		Things.Put(tx, t)
		return err
	})
	r.detachAll = shard.NewFollowUp(r.s, "detach-things",
		func(c iot.Call, principal string, things []string) error {
			_, err := r.linkPrincipal.DoAll(c, things, link{Name: principal})
			return err
		})
}

// mirror copies the thing's side of an attachment to the principal, until that side stays the same.
// If the principal refuses, the thing's side is removed.
func (r *Registry) mirror(c iot.Call, thing, principal string) error {
	for copied := (link{}); ; {
		t, err := Things.Read(r.s, c, thing)
		if err != nil {
			return err
		}
		now := link{thing, t != nil && slices.Contains(t.Principals, principal)}
		if now == copied {
			return r.Changed(c, "thing/"+thing)
		}
		err = r.linkThing.Do(c, principal, now)
		if iot.Is(err, iot.NotFound) || iot.Is(err, iot.LimitExceeded) {
			err = cmp.Or(r.linkPrincipal.Do(c, thing, link{Name: principal}), err)
		}
		if copied = now; err != nil {
			return err
		}
	}
}

// Attachment is the input of AttachThingPrincipal and DetachThingPrincipal.
type Attachment struct {
	ThingName
	Principal string `json:"principal"`
}

// AttachThingPrincipal lets the policies of a principal refer to a thing.
func (r *Registry) AttachThingPrincipal(c iot.Call, in *Attachment) (iot.Object, error) {
	if _, err := r.principal(c, in.Principal); err != nil {
		return nil, err
	}
	return nil, r.relink(c, in, true)
}

// DetachThingPrincipal succeeds if they are not attached.
func (r *Registry) DetachThingPrincipal(c iot.Call, in *Attachment) (iot.Object, error) {
	return nil, r.relink(c, in, false)
}

func (r *Registry) relink(c iot.Call, in *Attachment, add bool) error {
	key, err := principalKey(in.Principal)
	if err = cmp.Or(err, iot.ThingName.Check(in.Name)); err != nil {
		return err
	}
	return r.linkPrincipal.Do(c, in.Name, link{key, add})
}

// ListThingPrincipals returns their ARNs.
func (r *Registry) ListThingPrincipals(c iot.Call, in *ThingPage) (iot.Object, error) {
	t, err := Things.Need(r.s, c, "thing", in.Name)
	if err != nil {
		return nil, err
	}
	page, next := Slice(t.Principals, in.Page)
	return iot.Object{"principals": iot.Map(page, iot.ARN)}.With("nextToken", next), nil
}

// PrincipalPage is the input of ListPrincipalThings.
type PrincipalPage struct {
	iot.Page
	Principal string `json:"principal"`
}

// ListPrincipalThings returns their names.
func (r *Registry) ListPrincipalThings(c iot.Call, in *PrincipalPage) (iot.Object, error) {
	p, err := r.principal(c, in.Principal)
	if err != nil {
		return nil, err
	}
	page, next := Slice(p.Things, in.Page)
	return iot.Object{"things": page}.With("nextToken", next), nil
}
