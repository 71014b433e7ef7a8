package registry

import (
	"slices"

	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/shard"
)

// The values of thingPrincipalType.
const (
	ExclusiveThing    = "EXCLUSIVE_THING"
	NonExclusiveThing = "NON_EXCLUSIVE_THING"
)

// attachmentChange attaches a thing and a principal, or detaches them. It names the one whose
// record the transaction does not change. It travels between nodes as JSON, so the names of its
// fields must stay.
type attachmentChange struct {
	listChange
	// Exclusive is true if the principal may have no other thing.
	Exclusive bool `json:",omitempty"`
}

func detachment(name string) attachmentChange {
	return attachmentChange{listChange: listChange{Name: name}}
}

// attachmentService has the transactions that attach things and principals to each other.
type attachmentService struct {
	*environment
	// changeThingsOfPrincipal adds a thing to a principal's list of things, or removes it.
	changeThingsOfPrincipal shard.Change[attachmentChange]
	// changePrincipalsOfThing adds a principal to a thing's list of principals, or removes it. The
	// principal's own list is changed after the commit.
	changePrincipalsOfThing shard.Change[attachmentChange]
	// detachThings removes a deleted principal from the things in its argument.
	detachThings shard.FollowUp[[]string]
}

func (r *attachmentService) registerAttachmentOps() {
	r.changeThingsOfPrincipal = shard.NewChange(r.shards, "link-thing", r.linkThing)
	mirror := shard.NewFollowUp(r.shards, "mirror-attachment", r.mirrorAttachment)
	r.changePrincipalsOfThing = shard.NewChange(r.shards, "link-principal",
		func(tx *shard.Tx, link attachmentChange) error {
			mirror.Add(tx, link.Name)
			return linkPrincipal(tx, link)
		})
	r.detachThings = shard.NewFollowUp(r.shards, "detach-things",
		func(c iot.Call, principal string, things []string) error {
			_, err := r.changePrincipalsOfThing.DoAll(c, things, detachment(principal))
			return err
		})
}

// linkPrincipal changes the thing's side of an attachment. An attachment that exists keeps its
// type.
func linkPrincipal(tx *shard.Tx, link attachmentChange) error {
	const what = "principals of a thing"
	t := Things.Get(tx)
	switch {
	case t == nil && link.Add:
		return iot.Missing("thing", tx.Key)
	case t == nil, link.Add && slices.Contains(t.Principals, link.Name):
		return nil
	}
	var failure iot.FirstError
	failure.Add(link.apply(&t.Principals, maxPrincipals, what))
	exclusive := listChange{Name: link.Name, Add: link.Exclusive}
	failure.Add(exclusive.apply(&t.ExclusivePrincipals, maxPrincipals, what))
	Things.Put(tx, t)
	return failure.Err()
}

// linkThing is the function of the Op changeThingsOfPrincipal.
func (r *attachmentService) linkThing(tx *shard.Tx, link attachmentChange) error {
	return changePrincipal(tx, link.Add, func(p *Principal) error {
		if err := p.checkExclusivity(link); err != nil {
			return err
		}
		wasExclusive := p.Exclusive
		if link.Add || slices.Contains(p.Things, link.Name) {
			p.Exclusive = link.Exclusive
		}
		// The clients of an exclusive thing cannot be found by the thing's name.
		if p.Exclusive != wasExclusive {
			r.announceChange.Add(tx, tx.Key)
		}
		return r.changeThings(tx, p, link.listChange)
	})
}

// checkExclusivity returns an error if a change would give the principal an exclusive thing
// together with another one.
func (p *Principal) checkExclusivity(link attachmentChange) error {
	if !link.Add || !link.Exclusive && !p.Exclusive {
		return nil
	}
	if p.OverflowCount > 0 {
		return iot.InvalidRequest.Errorf("a principal with an exclusive thing can have no " +
			"other thing: detach the others first")
	}
	for _, other := range p.Things {
		if other != link.Name {
			return iot.InvalidRequest.Errorf("a principal with an exclusive thing can have no "+
				"other thing: detach %s first", other)
		}
	}
	return nil
}

// mirrorAttachment copies the thing's side of an attachment to the principal, and repeats that
// until the thing's side has not changed meanwhile. If the principal refuses the attachment, the
// thing's side is removed.
func (r *attachmentService) mirrorAttachment(c iot.Call, thing, principal string) error {
	for copied := (attachmentChange{}); ; {
		t, err := Things.Read(r.shards, c, thing)
		if err != nil {
			return err
		}
		current := detachment(thing)
		if t != nil {
			current.Add = slices.Contains(t.Principals, principal)
			current.Exclusive = slices.Contains(t.ExclusivePrincipals, principal)
		}
		if current == copied {
			return r.hooks.Changed(c, "thing/"+thing)
		}
		err = r.changeThingsOfPrincipal.Do(c, principal, current)
		if iot.Is(err, iot.NotFound) || iot.Is(err, iot.LimitExceeded) ||
			iot.Is(err, iot.InvalidRequest) {
			undoErr := r.changePrincipalsOfThing.Do(c, thing, detachment(principal))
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
	AttachmentType
	// Principal identifies the certificate, access key or user, by its ARN or by its key in the
	// store.
	Principal string `json:"principal"`
}

// AttachmentType is the parameter thingPrincipalType.
type AttachmentType struct {
	// Type is ExclusiveThing, NonExclusiveThing or empty.
	Type string `json:"thingPrincipalType"`
}

// Check returns an error for an unknown type.
func (a AttachmentType) Check() error {
	if a.Type != "" && a.Type != ExclusiveThing && a.Type != NonExclusiveThing {
		return iot.InvalidRequest.Errorf("expected the thingPrincipalType %s or %s, not %.40q",
			ExclusiveThing, NonExclusiveThing, a.Type)
	}
	return nil
}

// admits reports whether an attachment has the type. The empty type admits all.
func (a AttachmentType) admits(exclusive bool) bool {
	return a.Type == "" || a.Type == attachmentTypeName(exclusive)
}

func attachmentTypeName(exclusive bool) string {
	if exclusive {
		return ExclusiveThing
	}
	return NonExclusiveThing
}

// AttachThingPrincipal lets the policies of a principal refer to a thing.
func (r *attachmentService) AttachThingPrincipal(c iot.Call, in *Attachment) (iot.Object, error) {
	if err := in.Check(); err != nil {
		return nil, err
	}
	exclusive := in.Type == ExclusiveThing
	p, err := readPrincipal(r.shards, c, in.Principal)
	if err != nil {
		return nil, err
	}
	if slices.Contains(p.Things, in.Name) && !in.admits(p.Exclusive) {
		return nil, iot.InvalidRequest.Errorf("the thing is attached as %s: detach it first",
			attachmentTypeName(p.Exclusive))
	}
	link := attachmentChange{listChange{Name: in.Name, Add: true}, exclusive}
	if err := p.checkExclusivity(link); err != nil {
		return nil, err
	}
	return nil, r.changeAttachment(c, in, true, exclusive)
}

// DetachThingPrincipal undoes AttachThingPrincipal. It also succeeds if the two are not attached.
func (r *attachmentService) DetachThingPrincipal(c iot.Call, in *Attachment) (iot.Object, error) {
	return nil, r.changeAttachment(c, in, false, false)
}

// changeAttachment checks the names of a request, and runs changePrincipalsOfThing.
func (r *attachmentService) changeAttachment(
	c iot.Call, in *Attachment, add, exclusive bool,
) error {
	key, err := principalKey(in.Principal)
	if err != nil {
		return err
	}
	if err := iot.ThingName.Check(in.Name); err != nil {
		return err
	}
	return r.changePrincipalsOfThing.Do(c, in.Name,
		attachmentChange{listChange{Name: key, Add: add}, exclusive})
}

// ListThingPrincipals returns the ARNs of a thing's principals.
func (r *attachmentService) ListThingPrincipals(c iot.Call, in *ThingPage) (iot.Object, error) {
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
func (r *attachmentService) ListPrincipalThings(c iot.Call, in *PrincipalPage) (iot.Object, error) {
	p, err := readPrincipal(r.shards, c, in.Principal)
	if err != nil {
		return nil, err
	}
	page, next, err := r.pageOfThings(c, p, in)
	return iot.Object{"things": page}.With("nextToken", next), err
}

// TypedThingPage has the parameters of the API call ListThingPrincipalsV2.
type TypedThingPage struct {
	ThingPage
	AttachmentType
}

// ListThingPrincipalsV2 returns the principals of a thing, with the types of their attachments.
func (r *attachmentService) ListThingPrincipalsV2(
	c iot.Call, in *TypedThingPage,
) (iot.Object, error) {
	if err := in.Check(); err != nil {
		return nil, err
	}
	t, err := Things.Require(r.shards, c, "thing", in.Name)
	if err != nil {
		return nil, err
	}
	isExclusive := func(key string) bool { return slices.Contains(t.ExclusivePrincipals, key) }
	keys := slices.DeleteFunc(t.Principals,
		func(key string) bool { return !in.admits(isExclusive(key)) })
	page, next := PageOf(keys, in.Page)
	items := iot.Map(page, func(key string) iot.Object {
		return iot.Object{
			"principal": iot.ARN(key), "thingPrincipalType": attachmentTypeName(isExclusive(key)),
		}
	})
	return iot.Object{"thingPrincipalObjects": items}.With("nextToken", next), nil
}

// TypedPrincipalPage has the parameters of the API call ListPrincipalThingsV2.
type TypedPrincipalPage struct {
	PrincipalPage
	AttachmentType
}

// ListPrincipalThingsV2 returns the things of a principal, with the types of their attachments.
func (r *attachmentService) ListPrincipalThingsV2(
	c iot.Call, in *TypedPrincipalPage,
) (iot.Object, error) {
	if err := in.Check(); err != nil {
		return nil, err
	}
	p, err := readPrincipal(r.shards, c, in.Principal)
	if err != nil {
		return nil, err
	}
	if !in.admits(p.Exclusive) {
		return iot.Object{"principalThingObjects": []any{}}, nil
	}
	page, next, err := r.pageOfThings(c, p, &in.PrincipalPage)
	items := iot.Map(page, func(name string) iot.Object {
		return iot.Object{"thingName": name, "thingPrincipalType": attachmentTypeName(p.Exclusive)}
	})
	return iot.Object{"principalThingObjects": items}.With("nextToken", next), err
}
