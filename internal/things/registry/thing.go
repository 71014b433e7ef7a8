package registry

import (
	"cmp"
	"maps"
	"strings"

	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/shard"
)

const (
	// maxAttributes is the number of attributes of a thing or a group.
	maxAttributes = 50
	// maxGroups is the number of groups that a thing can be a direct member of.
	maxGroups = 10
	// maxPrincipals is the number of principals that can be attached to a thing.
	maxPrincipals = 20
)

// Thing is the stored form of a thing.
type Thing struct {
	// ID is a random UUID. It distinguishes the thing from earlier things of the same name.
	ID string `json:"id"`
	// Revision starts at 1, and grows with each UpdateThing. The API calls it the version.
	Revision int64 `json:"revision"`
	// Type is the name of the thing's type. It is empty if the thing has none.
	Type string `json:"type,omitempty"`
	// Attributes has the values of the thing's attributes, by name.
	Attributes map[string]string `json:"attributes"`
	// Groups has the sorted names of the groups that the thing is a direct member of.
	Groups []string `json:"groups,omitempty"`
	// Principals has the sorted keys of the principals that are attached to the thing.
	Principals []string `json:"principals,omitempty"`
	// ExclusivePrincipals has those of Principals that may have no other thing, sorted.
	ExclusivePrincipals []string `json:"exclusivePrincipals,omitempty"`
}

// AttributePayload is a change of the attributes of a thing or a group.
type AttributePayload struct {
	// Attributes has the new values, by name. An empty value removes the attribute.
	Attributes map[string]string `json:"attributes"`
	// Merge keeps the attributes that are not listed. Without it they are removed.
	Merge bool `json:"merge"`
}

var attributeName = iot.NameRule{Field: "attributes", Punctuation: "_.,@/:#-", MaxLength: 128}

// apply returns the attributes that result from the change. A nil receiver changes nothing.
func (p *AttributePayload) apply(old map[string]string) (map[string]string, error) {
	all := make(map[string]string)
	if p == nil || p.Merge {
		maps.Copy(all, old)
	}
	for name, value := range cmp.Or(p, new(AttributePayload)).Attributes {
		if err := attributeName.Check(name); err != nil {
			return nil, err
		}
		all[name] = value
		if value == "" {
			delete(all, name)
		} else if len(value) > 800 {
			return nil, iot.InvalidRequest.Errorf("the attribute %s: expected at most 800 bytes",
				name)
		}
	}
	if len(all) > maxAttributes {
		return nil, iot.InvalidRequest.Errorf("expected at most %d attributes", maxAttributes)
	}
	return all, nil
}

// ThingName has the parameters of the API calls that need only the name of a thing.
type ThingName struct {
	Name string `json:"thingName"`
}

// NewThing has the parameters of the API call CreateThing.
type NewThing struct {
	ThingName
	// Type is the name of an existing thing type, or empty.
	Type string `json:"thingTypeName"`
	// Attributes has the names and values of the thing's attributes. It may be nil.
	Attributes *AttributePayload `json:"attributePayload"`
}

// ThingVersion has the parameters of the API call DeleteThing.
type ThingVersion struct {
	ThingName
	// ExpectedVersion makes the request fail if the thing has another version. It may be nil.
	ExpectedVersion *int64 `json:"expectedVersion"`
}

// ThingChange has the parameters of the API call UpdateThing.
type ThingChange struct {
	NewThing
	// ExpectedVersion makes the request fail if the thing has another version. It may be nil.
	ExpectedVersion *int64 `json:"expectedVersion"`
	// RemoveType leaves the thing without a type.
	RemoveType bool `json:"removeThingType"`
}

// thingService has the transactions on a thing. Each runs on the node that owns the shard of the
// thing's name.
type thingService struct {
	*environment
	types *typeService

	// createThing creates a thing, or returns the existing one if it is the same.
	createThing *shard.Op[*NewThing, *Thing]
	// updateThing changes the type and the attributes of a thing.
	updateThing shard.Change[*ThingChange]
	// deleteThing deletes a thing. Its argument is the version that it must have, or nil.
	deleteThing shard.Change[*int64]
}

func (r *thingService) registerThingOps() {
	r.createThing = shard.NewOp(r.shards, "create-thing", r.putThing)
	r.updateThing = shard.NewChange(r.shards, "update-thing", r.changeThing)
	r.deleteThing = shard.NewChange(r.shards, "delete-thing",
		func(tx *shard.Tx, expected *int64) error {
			t := Things.Get(tx)
			switch {
			case t == nil:
				return nil
			case len(t.Principals) > 0:
				return iot.InvalidRequest.Errorf("the thing %s is attached to %s: detach it first",
					tx.Key, t.Principals[0])
			}
			for _, group := range t.Groups {
				Members.Of(group).Put(tx, nil)
			}
			Things.Put(tx, nil)
			r.hooks.Deleting(tx)
			t.publishEvent(tx, "deleted")
			return iot.CheckVersion(expected, t.Revision)
		})
}

// putThing is the function of the Op createThing.
func (r *thingService) putThing(tx *shard.Tx, in *NewThing) (*Thing, error) {
	attributes, err := in.Attributes.apply(nil)
	if err != nil {
		return nil, err
	}
	t := Things.Get(tx)
	if t == nil {
		t = &Thing{ID: NewID(), Revision: 1, Type: in.Type, Attributes: attributes}
		Things.Put(tx, t)
		r.hooks.Creating(tx)
		t.publishEvent(tx, "created")
	} else if t.Type != in.Type || !maps.Equal(t.Attributes, attributes) {
		return nil, iot.Exists.Errorf("the thing %s exists with another type or other attributes",
			tx.Key)
	}
	return t, nil
}

// changeThing is the function of the Op updateThing.
func (r *thingService) changeThing(tx *shard.Tx, in *ThingChange) (err error) {
	t := Things.Get(tx)
	if t == nil {
		return iot.Missing("thing", tx.Key)
	}
	t.Attributes, err = in.Attributes.apply(t.Attributes)
	if err != nil {
		return err
	}
	err = iot.CheckVersion(in.ExpectedVersion, t.Revision)
	t.Revision++
	t.Type = cmp.Or(in.Type, t.Type)
	if in.RemoveType {
		t.Type = ""
	}
	r.replaceThing(tx, t)
	t.publishEvent(tx, "updated")
	return err
}

// replaceThing stores a changed thing, and announces the change if the rights of clients may depend
// on it.
func (r *thingService) replaceThing(tx *shard.Tx, t *Thing) {
	Things.Put(tx, t)
	if len(t.Principals) > 0 {
		r.announceChange.Add(tx, "thing/"+tx.Key)
	}
}

// publishEvent publishes the event that the thing was created, updated or deleted.
func (t *Thing) publishEvent(tx *shard.Tx, operation string) {
	tx.PublishJSON("$aws/events/thing/"+tx.Key+"/"+operation, iot.Object{
		"eventType": "THING_EVENT", "eventId": NewID(), "timestamp": tx.Now.UnixMilli(),
		"operation": strings.ToUpper(operation), "thingId": t.ID, "thingName": tx.Key,
		"versionNumber": t.Revision, "attributes": t.Attributes,
	}.With("thingTypeName", t.Type))
}

// describe returns the thing as AWS's API shows it.
func (t *Thing) describe(name string) iot.Object {
	return iot.Object{
		"thingName": name, "thingId": t.ID, "thingArn": iot.ARN("thing/" + name),
		"attributes": t.Attributes, "version": t.Revision,
	}.With("thingTypeName", t.Type)
}

// CreateThing creates a thing. It also succeeds if the thing exists with the same type and
// attributes.
func (r *thingService) CreateThing(c iot.Call, in *NewThing) (iot.Object, error) {
	var failure iot.FirstError
	failure.Add(iot.ThingName.Check(in.Name))
	failure.Add(r.types.checkType(c, in.Type))
	if err := failure.Err(); err != nil {
		return nil, err
	}
	t, err := r.createThing.Do(c, in.Name, in)
	if err != nil {
		return nil, err
	}
	return t.describe(in.Name), nil
}

// DescribeThing returns a thing.
func (r *thingService) DescribeThing(c iot.Call, in *ThingName) (iot.Object, error) {
	t, err := Things.Require(r.shards, c, "thing", in.Name)
	if err != nil {
		return nil, err
	}
	return t.describe(in.Name).With("defaultClientId", in.Name), nil
}

// UpdateThing changes the type and the attributes.
func (r *thingService) UpdateThing(c iot.Call, in *ThingChange) (iot.Object, error) {
	if err := r.types.checkType(c, in.Type); err != nil {
		return nil, err
	}
	return nil, r.updateThing.Do(c, in.Name, in)
}

// DeleteThing deletes a thing, but not its shadows. It also succeeds if there is no such thing.
func (r *thingService) DeleteThing(c iot.Call, in *ThingVersion) (iot.Object, error) {
	return nil, r.deleteThing.Do(c, in.Name, in.ExpectedVersion)
}

// ThingQuery has the parameters of the API call ListThings.
type ThingQuery struct {
	iot.Page
	// Attribute is the name of an attribute that the listed things must have. It may be empty.
	Attribute string `json:"attributeName"`
	// Value is the value that Attribute must have.
	Value string `json:"attributeValue"`
	// IsPrefix makes it enough that the attribute begins with Value.
	IsPrefix bool `json:"usePrefixAttributeValue"`
	// Type is the type that the listed things must have. It may be empty.
	Type string `json:"thingTypeName"`
}

// ListThings returns things in the order of their names.
func (r *thingService) ListThings(c iot.Call, in *ThingQuery) (iot.Object, error) {
	if (in.Attribute == "") != (in.Value == "") {
		return nil, iot.InvalidRequest.Errorf("expected attributeName with attributeValue")
	}
	return listPage(r.shards, c, Things, "", in.Page, "things", "nextToken",
		func(name string, t *Thing) any {
			rest, has := strings.CutPrefix(t.Attributes[in.Attribute], in.Value)
			if !has || rest != "" && !in.IsPrefix || cmp.Or(in.Type, t.Type) != t.Type {
				return nil
			}
			return t.describe(name)
		})
}
