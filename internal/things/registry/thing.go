package registry

import (
	"cmp"
	"maps"
	"strings"

	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/shard"
)

const (
	maxAttributes = 50
	maxGroups     = 10 // of a thing
	maxPrincipals = 20 // of a thing
)

// Thing is the record of a thing.
type Thing struct {
	ID         string            `json:"id"`
	Revision   int64             `json:"revision"`
	Type       string            `json:"type,omitempty"`
	Attributes map[string]string `json:"attributes"`
	Groups     []string          `json:"groups,omitempty"`
	Principals []string          `json:"principals,omitempty"`
}

// AttributePayload replaces attributes, or changes some. An empty value removes one.
type AttributePayload struct {
	Attributes map[string]string `json:"attributes"`
	Merge      bool              `json:"merge"`
}

var attributeName = iot.Names{Field: "attributes", Others: "_.,@/:#-", Max: 128}

// apply returns the new attributes. p may be nil.
func (p *AttributePayload) apply(old map[string]string) (map[string]string, error) {
	all := make(map[string]string)
	if p == nil || p.Merge {
		maps.Copy(all, old)
	}
	for name, value := range cmp.Or(p, new(AttributePayload)).Attributes {
		if err := attributeName.Check(name); err != nil {
			return nil, err
		}
		if all[name] = value; value == "" {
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

// ThingName is the input of the operations that need only the name of a thing.
type ThingName struct {
	Name string `json:"thingName"`
}

// NewThing is the input of CreateThing.
type NewThing struct {
	ThingName
	Type       string            `json:"thingTypeName"`
	Attributes *AttributePayload `json:"attributePayload"`
}

// ThingVersion is the input of DeleteThing.
type ThingVersion struct {
	ThingName
	Expected *int64 `json:"expectedVersion"`
}

// ThingChange is the input of UpdateThing.
type ThingChange struct {
	NewThing
	Expected   *int64 `json:"expectedVersion"`
	RemoveType bool   `json:"removeThingType"`
}

type thingOps struct {
	createThing *shard.Op[*NewThing, *Thing]
	updateThing shard.Change[*ThingChange]
	deleteThing shard.Change[*int64]
}

func (r *Registry) addThings() {
	r.createThing = shard.NewOp(r.s, "create-thing", r.putThing)
	r.updateThing = shard.NewChange(r.s, "update-thing", r.changeThing)
	r.deleteThing = shard.NewChange(r.s, "delete-thing", func(tx *shard.Tx, expected *int64) error {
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
		r.Deleting(tx)
		t.publish(tx, "deleted")
		return iot.CheckVersion(expected, t.Revision)
	})
}

func (r *Registry) putThing(tx *shard.Tx, in *NewThing) (*Thing, error) {
	attributes, err := in.Attributes.apply(nil)
	if err != nil {
		return nil, err
	}
	t := Things.Get(tx)
	if t == nil {
		t = &Thing{ID: NewID(), Revision: 1, Type: in.Type, Attributes: attributes}
		Things.Put(tx, t)
		r.Creating(tx)
		t.publish(tx, "created")
	} else if t.Type != in.Type || !maps.Equal(t.Attributes, attributes) {
		return nil, iot.Exists.Errorf("the thing %s exists with another type or other attributes",
			tx.Key)
	}
	return t, nil
}

func (r *Registry) changeThing(tx *shard.Tx, in *ThingChange) (err error) {
	t := Things.Get(tx)
	if t == nil {
		return iot.Missing("thing", tx.Key)
	}
	if t.Attributes, err = in.Attributes.apply(t.Attributes); err != nil {
		return err
	}
	err = iot.CheckVersion(in.Expected, t.Revision)
	if t.Revision, t.Type = t.Revision+1, cmp.Or(in.Type, t.Type); in.RemoveType {
		t.Type = ""
	}
	r.replaceThing(tx, t)
	t.publish(tx, "updated")
	return err
}

// replaceThing stores a change on which the rights of its clients may depend.
func (r *Registry) replaceThing(tx *shard.Tx, t *Thing) {
	if Things.Put(tx, t); len(t.Principals) > 0 {
		r.announce.Add(tx, "thing/"+tx.Key)
	}
}

func (t *Thing) publish(tx *shard.Tx, operation string) {
	tx.PublishJSON("$aws/events/thing/"+tx.Key+"/"+operation, iot.Object{
		"eventType": "THING_EVENT", "eventId": NewID(), "timestamp": tx.Now.UnixMilli(),
		"operation": strings.ToUpper(operation), "thingId": t.ID, "thingName": tx.Key,
		"versionNumber": t.Revision, "attributes": t.Attributes,
	}.With("thingTypeName", t.Type))
}

func (t *Thing) describe(name string) iot.Object {
	return iot.Object{
		"thingName": name, "thingId": t.ID, "thingArn": iot.ARN("thing/" + name),
		"attributes": t.Attributes, "version": t.Revision,
	}.With("thingTypeName", t.Type)
}

// CreateThing succeeds if the thing exists as requested.
func (r *Registry) CreateThing(c iot.Call, in *NewThing) (iot.Object, error) {
	if err := cmp.Or(iot.ThingName.Check(in.Name), r.checkType(c, in.Type)); err != nil {
		return nil, err
	}
	t, err := r.createThing.Do(c, in.Name, in)
	if err != nil {
		return nil, err
	}
	return t.describe(in.Name), nil
}

// DescribeThing returns a thing.
func (r *Registry) DescribeThing(c iot.Call, in *ThingName) (iot.Object, error) {
	t, err := Things.Need(r.s, c, "thing", in.Name)
	if err != nil {
		return nil, err
	}
	return t.describe(in.Name).With("defaultClientId", in.Name), nil
}

// UpdateThing changes the type and the attributes.
func (r *Registry) UpdateThing(c iot.Call, in *ThingChange) (iot.Object, error) {
	if err := r.checkType(c, in.Type); err != nil {
		return nil, err
	}
	return nil, r.updateThing.Do(c, in.Name, in)
}

// DeleteThing succeeds if there is no such thing. Its shadows stay.
func (r *Registry) DeleteThing(c iot.Call, in *ThingVersion) (iot.Object, error) {
	return nil, r.deleteThing.Do(c, in.Name, in.Expected)
}

// ThingQuery is the input of ListThings.
type ThingQuery struct {
	iot.Page
	Attribute string `json:"attributeName"`
	Value     string `json:"attributeValue"`
	IsPrefix  bool   `json:"usePrefixAttributeValue"`
	Type      string `json:"thingTypeName"`
}

// ListThings returns things in the order of their names.
func (r *Registry) ListThings(c iot.Call, in *ThingQuery) (iot.Object, error) {
	if (in.Attribute == "") != (in.Value == "") {
		return nil, iot.InvalidRequest.Errorf("expected attributeName with attributeValue")
	}
	return list(r, c, Things, "", in.Page, "things", "nextToken", func(name string, t *Thing) any {
		rest, has := strings.CutPrefix(t.Attributes[in.Attribute], in.Value)
		if !has || rest != "" && !in.IsPrefix || cmp.Or(in.Type, t.Type) != t.Type {
			return nil
		}
		return t.describe(name)
	})
}
