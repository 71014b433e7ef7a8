package registry

import (
	"cmp"
	"slices"

	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/shard"
)

// thingType is the stored form of a thing type.
type thingType struct {
	// ID is a random UUID.
	ID string `json:"id"`
	// Properties describe the type.
	Properties TypeProperties `json:"properties"`
	// Created is when the type was created, in seconds since 1970.
	Created int64 `json:"created"`
	// Deprecated is when the type was deprecated, in seconds since 1970. It is zero if the type is
	// not deprecated.
	Deprecated int64 `json:"deprecated,omitempty"`
}

// TypeProperties describe a thing type.
type TypeProperties struct {
	Description string `json:"thingTypeDescription,omitempty"`
	// Searchable names the attributes by which things of this type can be searched at AWS. It is
	// only stored, because Unio can search all attributes.
	Searchable []string `json:"searchableAttributes,omitempty"`
}

// TypeName has the parameters of the API calls that need only the name of a type.
type TypeName struct {
	Name string `json:"thingTypeName"`
}

// NewType has the parameters of the API calls CreateThingType and UpdateThingType.
type NewType struct {
	TypeName
	Properties TypeProperties `json:"thingTypeProperties"`
}

// Deprecation has the parameters of the API call DeprecateThingType.
type Deprecation struct {
	TypeName
	// Undo makes a deprecated type usable again.
	Undo bool `json:"undoDeprecate"`
}

// typeService has the transactions on a thing type. Each runs on the node that owns the shard of
// the type's name.
type typeService struct {
	*environment
	// createType creates a type, or returns the existing one if it is the same.
	createType *shard.Op[TypeProperties, *thingType]
	// updateType replaces the properties that are given.
	updateType shard.Change[TypeProperties]
	// deprecateType deprecates a type, or undoes that if its argument is true.
	deprecateType shard.Change[bool]
	// deleteType deletes a deprecated type.
	deleteType shard.Change[struct{}]
}

func (r *typeService) registerTypeOps() {
	r.createType = shard.NewOp(r.shards, "create-type", createType)
	r.updateType = shard.NewChange(r.shards, "update-type", updateType)
	r.deprecateType = shard.NewChange(r.shards, "deprecate-type",
		func(tx *shard.Tx, undo bool) error {
			t := thingTypes.Get(tx)
			if t == nil {
				return iot.Missing("type", tx.Key)
			}
			t.Deprecated = cmp.Or(t.Deprecated, tx.Now.Unix())
			if undo {
				t.Deprecated = 0
			}
			thingTypes.Put(tx, t)
			return nil
		})
	r.deleteType = shard.NewChange(r.shards, "delete-type", func(tx *shard.Tx, _ struct{}) error {
		if t := thingTypes.Get(tx); t != nil && t.Deprecated == 0 {
			return iot.InvalidRequest.Errorf("the type %s must be deprecated first", tx.Key)
		}
		thingTypes.Put(tx, nil)
		return nil
	})
}

func createType(tx *shard.Tx, p TypeProperties) (*thingType, error) {
	t := cmp.Or(thingTypes.Get(tx), &thingType{ID: NewID(), Properties: p, Created: tx.Now.Unix()})
	if t.Properties.Description != p.Description ||
		!slices.Equal(t.Properties.Searchable, p.Searchable) {
		return nil, iot.Exists.Errorf("the type %s exists with other properties", tx.Key)
	}
	thingTypes.Put(tx, t)
	return t, nil
}

func updateType(tx *shard.Tx, p TypeProperties) error {
	t := thingTypes.Get(tx)
	if t == nil {
		return iot.Missing("type", tx.Key)
	}
	t.Properties.Description = cmp.Or(p.Description, t.Properties.Description)
	if len(p.Searchable) > 0 {
		t.Properties.Searchable = p.Searchable
	}
	thingTypes.Put(tx, t)
	return nil
}

// checkType returns an error unless the name is empty, or is that of a type that is not deprecated.
func (r *typeService) checkType(c iot.Call, name string) error {
	if name == "" {
		return nil
	}
	t, err := thingTypes.Require(r.shards, c, "type", name)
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

// CreateThingType creates a type. It also succeeds if the type exists with the same properties.
func (r *typeService) CreateThingType(c iot.Call, in *NewType) (iot.Object, error) {
	if err := iot.TypeName.Check(in.Name); err != nil {
		return nil, err
	}
	t, err := r.createType.Do(c, in.Name, in.Properties)
	if err != nil {
		return nil, err
	}
	return t.describe(in.Name), nil
}

// UpdateThingType replaces those properties of a type that are given.
func (r *typeService) UpdateThingType(c iot.Call, in *NewType) (iot.Object, error) {
	return nil, r.updateType.Do(c, in.Name, in.Properties)
}

// DescribeThingType returns a type.
func (r *typeService) DescribeThingType(c iot.Call, in *TypeName) (iot.Object, error) {
	t, err := thingTypes.Require(r.shards, c, "type", in.Name)
	if err != nil {
		return nil, err
	}
	return t.describe(in.Name), nil
}

// TypeQuery has the parameters of the API call ListThingTypes.
type TypeQuery struct {
	iot.Page
	TypeName
}

// ListThingTypes returns types in the order of their names.
func (r *typeService) ListThingTypes(c iot.Call, in *TypeQuery) (iot.Object, error) {
	return listPage(r.shards, c, thingTypes, in.Name, in.Page, "thingTypes", "nextToken",
		func(name string, t *thingType) any {
			if cmp.Or(in.Name, name) != name {
				return nil
			}
			return t.describe(name)
		})
}

// DeprecateThingType keeps further things from getting a type, or undoes that.
func (r *typeService) DeprecateThingType(c iot.Call, in *Deprecation) (iot.Object, error) {
	return nil, r.deprecateType.Do(c, in.Name, in.Undo)
}

// DeleteThingType deletes a deprecated type that no thing has.
func (r *typeService) DeleteThingType(c iot.Call, in *TypeName) (iot.Object, error) {
	err := Things.Each(r.shards, c, "", func(page []shard.Entry[Thing]) error {
		for _, e := range page {
			if e.Record.Type == in.Name {
				return iot.InvalidRequest.Errorf("the thing %s has the type %s", e.Key, in.Name)
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return nil, r.deleteType.Do(c, in.Name, struct{}{})
}
