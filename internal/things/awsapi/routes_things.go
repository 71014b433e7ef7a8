package awsapi

import (
	"slices"

	"github.com/uniomq/unio/internal/things/login"
	"github.com/uniomq/unio/internal/things/registry"
)

// thingRoutes returns the operations on things, their types and their groups.
func (v *Services) thingRoutes() []route {
	r := v.Registry
	return []route{
		{
			"CreateThing", "POST /things/{thingName}", thing, controlPlane,
			callHandler(r.CreateThing),
		},
		{
			"DescribeThing", "GET /things/{thingName}", thing, controlPlane,
			callHandler(r.DescribeThing),
		},
		{
			"UpdateThing", "PATCH /things/{thingName}", thing, controlPlane,
			callHandler(r.UpdateThing),
		},
		{
			"DeleteThing", "DELETE /things/{thingName}", thing, controlPlane,
			callHandler(r.DeleteThing),
		},
		{"ListThings", "GET /things", all, controlPlane, callHandler(r.ListThings)},
		{
			"CreateThingType", "POST /thing-types/{thingTypeName}",
			thingType, controlPlane, callHandler(r.CreateThingType),
		},
		{
			"DescribeThingType", "GET /thing-types/{thingTypeName}",
			thingType, controlPlane, callHandler(r.DescribeThingType),
		},
		{
			"UpdateThingType", "PATCH /thing-types/{thingTypeName}",
			thingType, controlPlane, callHandler(r.UpdateThingType),
		},
		{"ListThingTypes", "GET /thing-types", all, controlPlane, callHandler(r.ListThingTypes)},
		{
			"DeprecateThingType", "POST /thing-types/{thingTypeName}/deprecate",
			thingType, controlPlane, callHandler(r.DeprecateThingType),
		},
		{
			"DeleteThingType", "DELETE /thing-types/{thingTypeName}",
			thingType, controlPlane, callHandler(r.DeleteThingType),
		},
		{
			"CreateThingGroup", "POST /thing-groups/{thingGroupName}",
			group, controlPlane, callHandler(r.CreateThingGroup),
		},
		{
			"DescribeThingGroup", "GET /thing-groups/{thingGroupName}",
			group, controlPlane, callHandler(r.DescribeThingGroup),
		},
		{
			"UpdateThingGroup", "PATCH /thing-groups/{thingGroupName}",
			group, controlPlane, callHandler(r.UpdateThingGroup),
		},
		{
			"DeleteThingGroup", "DELETE /thing-groups/{thingGroupName}",
			group, controlPlane, callHandler(r.DeleteThingGroup),
		},
		{"ListThingGroups", "GET /thing-groups", all, controlPlane, callHandler(r.ListThingGroups)},
		{
			"AddThingToThingGroup", "PUT /thing-groups/addThingToThingGroup",
			group, controlPlane, callHandler(r.AddThingToThingGroup),
		},
		{
			"RemoveThingFromThingGroup", "PUT /thing-groups/removeThingFromThingGroup",
			group, controlPlane, callHandler(r.RemoveThingFromThingGroup),
		},
		{
			"UpdateThingGroupsForThing", "PUT /thing-groups/updateThingGroupsForThing",
			thing, controlPlane, requestHandler(v.updateThingGroupsForThing),
		},
		{
			"ListThingsInThingGroup", "GET /thing-groups/{thingGroupName}/things",
			group, controlPlane, callHandler(r.ListThingsInThingGroup),
		},
		{
			"ListThingGroupsForThing", "GET /things/{thingName}/thing-groups",
			thing, controlPlane, callHandler(r.ListThingGroupsForThing),
		},
		{
			"SearchIndex", "POST /indices/search", "index/AWS_Things", controlPlane,
			callHandler(v.Fleet.SearchIndex),
		},
		{
			"GetThingConnectivityData", "POST /things/{thingName}/connectivity-data", thing,
			controlPlane, callHandler(v.Fleet.GetThingConnectivityData),
		},
		{"DescribeEndpoint", "GET /endpoint", all, controlPlane, requestHandler(describeEndpoint)},
	}
}

// updateThingGroupsForThing needs the right for each group too, because groups have policies.
func (v *Services) updateThingGroupsForThing(r *request, in *registry.GroupsChange) (any, error) {
	const action = "iot:UpdateThingGroupsForThing"
	for _, name := range slices.Concat(in.Add, in.Remove) {
		if err := login.MayCall(r.client, []string{"thinggroup/" + name}, action); err != nil {
			return nil, err
		}
	}
	return v.Registry.UpdateThingGroupsForThing(r.Call, in)
}
