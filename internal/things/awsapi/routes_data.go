package awsapi

import "github.com/uniomq/unio/internal/things/shadow"

// dataRoutes returns the operations on messages, shadows and connections.
func (v *Services) dataRoutes() []route {
	const shadows = " /things/{thingName}/shadow"
	return []route{
		{
			"Publish", "POST /topics/{topic+}", topicResource, dataPlane,
			withRawBody(requestHandler(v.publish)),
		},
		{
			"GetRetainedMessage", "GET /retainedMessage/{topic+}", topicResource, dataPlane,
			requestHandler(v.getRetained),
		},
		{
			"ListRetainedMessages", "GET /retainedMessage", all, dataPlane,
			requestHandler(v.listRetained),
		},
		{"GetThingShadow", "GET" + shadows, shadowResource, dataPlane, v.shadowHandler(shadow.Get)},
		{
			"UpdateThingShadow", "POST" + shadows, shadowResource, dataPlane,
			v.shadowHandler(shadow.Update),
		},
		{
			"DeleteThingShadow", "DELETE" + shadows, shadowResource, dataPlane,
			v.shadowHandler(shadow.Delete),
		},
		{
			"ListNamedShadowsForThing", "GET /api/things/shadow/ListNamedShadowsForThing/{thingName}",
			thing, dataPlane, callHandler(v.listShadows),
		},
		{
			"DeleteConnection", "DELETE /connections/{clientId}", "client/{clientId}", dataPlane,
			callHandler(v.Fleet.DeleteConnection),
		},
		{
			"GetConnection", "GET /connections/{clientId}", "client/{clientId}", dataPlane,
			callHandler(v.Fleet.GetConnection),
		},
		{
			"ListSubscriptions", "GET /connections/{clientId}/subscriptions", "client/{clientId}",
			dataPlane, callHandler(v.Fleet.ListSubscriptions),
		},
		{
			sendDirectMessage, "POST /connections/{clientId}/messages", "client/{clientId}",
			dataPlane, withRawBody(requestHandler(v.sendDirect)),
		},
	}
}
