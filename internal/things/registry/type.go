package registry

import (
	"cmp"
	"slices"

	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/shard"
)

type thingType struct {
	ID         string         `json:"id"`
	Properties TypeProperties `json:"properties"`
	Created    int64          `json:"created"`
	Deprecated int64          `json:"deprecated,omitempty"`
}

// TypeProperties describe a type. All attributes are searchable, whatever they say.
type TypeProperties struct {
	Description string   `json:"thingTypeDescription,omitempty"`
	Searchable  []string `json:"searchableAttributes,omitempty"`
}

// TypeName is the input of the operations that need only the name of a type.
type TypeName struct {
	Name string `json:"thingTypeName"`
}

// NewType is the input of CreateThingType.
type NewType struct {
	TypeName
	Properties TypeProperties `json:"thingTypeProperties"`
}

// Deprecation is the input of DeprecateThingType.
type Deprecation struct {
	TypeName
	Undo bool `json:"undoDeprecate"`
}

type typeOps struct {
	createType    *shard.Op[TypeProperties, *thingType]
	deprecateType shard.Change[bool]
	deleteType    shard.Change[struct{}]
}

func (r *Registry) addTypes() {
	r.createType = shard.NewOp(r.s, "create-type", createType)
	r.deprecateType = shard.NewChange(r.s, "deprecate-type", func(tx *shard.Tx, undo bool) error {
		t := types.Get(tx)
		if t == nil {
			return iot.Missing("type", tx.Key)
		}
		if t.Deprecated = cmp.Or(t.Deprecated, tx.Now.Unix()); undo {
			t.Deprecated = 0
		}
		types.Put(tx, t)
		return nil
	})
	r.deleteType = shard.NewChange(r.s, "delete-type", func(tx *shard.Tx, _ struct{}) error {
		if t := types.Get(tx); t != nil && t.Deprecated == 0 {
			return iot.InvalidRequest.Errorf("the type %s must be deprecated first", tx.Key)
		}
		types.Put(tx, nil)
		return nil
	})
}

func createType(tx *shard.Tx, p TypeProperties) (*thingType, error) {
	t := cmp.Or(types.Get(tx), &thingType{ID: NewID(), Properties: p, Created: tx.Now.Unix()})
	if t.Properties.Description != p.Description ||
		!slices.Equal(t.Properties.Searchable, p.Searchable) {
		return nil, iot.Exists.Errorf("the type %s exists with other properties", tx.Key)
	}
	types.Put(tx, t)
	return t, nil
}

// checkType returns an error unless a thing may get a type, which may be empty.
func (r *Registry) checkType(c iot.Call, name string) error {
	if name == "" {
		return nil
	}
	t, err := types.Need(r.s, c, "type", name)
	if err == nil && t.Deprecated != 0 {
		return iot.InvalidRequest.Errorf("the type %s is deprecated", name)
	}
	return err
}

func (t *thingType) describe(name string) iot.Object {
	return iot.Object{
		"thingTypeName": name, "thingTypeId": t.ID, "thingTypeArn": iot.ARN("thingtype/" + name),
		"thingTypeProperties": t.Properties,
		"thingTypeMetadata": iot.Object{"deprecated": t.Deprecated != 0, "creationDate": t.Created}.
			With("deprecationDate", t.Deprecated),
	}
}

// CreateThingType succeeds if the type exists as requested.
func (r *Registry) CreateThingType(c iot.Call, in *NewType) (iot.Object, error) {
	if err := iot.TypeName.Check(in.Name); err != nil {
		return nil, err
	}
	t, err := r.createType.Do(c, in.Name, in.Properties)
	if err != nil {
		return nil, err
	}
	return t.describe(in.Name), nil
}

// DescribeThingType returns a type.
func (r *Registry) DescribeThingType(c iot.Call, in *TypeName) (iot.Object, error) {
	t, err := types.Need(r.s, c, "type", in.Name)
	if err != nil {
		return nil, err
	}
	return t.describe(in.Name), nil
}

// TypeQuery is the input of ListThingTypes.
type TypeQuery struct {
	iot.Page
	TypeName
}

// ListThingTypes returns types in the order of their names.
func (r *Registry) ListThingTypes(c iot.Call, in *TypeQuery) (iot.Object, error) {
	return list(r, c, types, in.Name, in.Page, "thingTypes", "nextToken",
		func(name string, t *thingType) any {
			if cmp.Or(in.Name, name) != name {
				return nil
			}
			return t.describe(name)
		})
}

// DeprecateThingType keeps further things from getting a type, or undoes that.
func (r *Registry) DeprecateThingType(c iot.Call, in *Deprecation) (iot.Object, error) {
	return nil, r.deprecateType.Do(c, in.Name, in.Undo)
}

// DeleteThingType deletes a deprecated type that no thing has.
func (r *Registry) DeleteThingType(c iot.Call, in *TypeName) (iot.Object, error) {
	if err := Things.Each(r.s, c, "", func(page []shard.Entry[Thing]) error {
		for _, e := range page {
			if e.Record.Type == in.Name {
				return iot.InvalidRequest.Errorf("the thing %s has the type %s", e.Key, in.Name)
			}
		}
		return nil
	}); err != nil {
		return nil, err
	}
	return nil, r.deleteType.Do(c, in.Name, struct{}{})
}
