package things

import (
	"encoding/json"
	"net/http"
	"slices"
	"strings"

	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/jobs"
	"github.com/uniomq/unio/internal/things/provision"
	"github.com/uniomq/unio/internal/things/shadow"
	"github.com/uniomq/unio/internal/things/streams"
)

// The services of AWS IoT to which a request that Unio does not serve may belong.
const (
	shadowService       = "shadows"
	jobService          = "jobs"
	streamService       = "file streams"
	provisioningService = "provisioning"
	defenderService     = "Device Defender"
	tunnelService       = "secure tunnels"
	commandService      = "commands"
	locationService     = "Device Location"
	unknownService      = "unknown"
)

// unservedRequest describes a request that Unio does not serve.
type unservedRequest struct {
	// service is one of the constants above.
	service string
	// rejectedTopic is where the client expects an error, without the tenant's prefix. It is empty
	// if there is no such topic, or if the service itself responds.
	rejectedTopic string
	// isOrdinary is true if the topic is not reserved in Unio, so that the message is routed.
	isOrdinary bool
}

// responseLevels are the last levels of the topics on which the services publish.
var responseLevels = []string{"accepted", "rejected", "delta", "documents", "notify", "notify-next"}

// findUnserved returns nil unless a topic below $aws/ is that of a request that Unio does not
// serve. The topic is without the tenant's prefix.
func findUnserved(topic string) *unservedRequest {
	if _, ok := shadow.ParseTopic(topic); ok {
		return nil
	}
	// No topic of AWS has more levels. So the last element may be the rest of the topic.
	const maxLevels = 9
	levels := strings.SplitN(topic, "/", maxLevels)
	last := topic[strings.LastIndexByte(topic, '/')+1:]
	switch n := len(levels); {
	case n > 3 && levels[1] == "things" && levels[3] == "tunnels":
		return &unservedRequest{service: tunnelService}
	case n < 3 || slices.Contains(responseLevels, last):
		return nil
	case levels[1] == "things":
		return findUnservedOfThing(topic, levels)
	case levels[1] == "certificates" || levels[1] == "provisioning-templates":
		if _, ok := provision.ParseTopic(topic); ok {
			return nil
		}
		return &unservedRequest{service: provisioningService, rejectedTopic: topic + "/rejected"}
	case levels[1] == "device_location" && n == 4 && last == "get_position_estimate":
		return &unservedRequest{
			service: locationService, rejectedTopic: topic + "/rejected", isOrdinary: true,
		}
	case levels[1] == "commands" && n == 8 && levels[4] == "executions" &&
		levels[6] == "response" && (last == "json" || last == "cbor"):
		rejected := strings.TrimSuffix(topic, last) + "rejected/" + last
		return &unservedRequest{service: commandService, rejectedTopic: rejected, isOrdinary: true}
	}
	return nil
}

// findUnservedOfThing is findUnserved for a topic below $aws/things/, which has these levels.
func findUnservedOfThing(topic string, levels []string) *unservedRequest {
	if len(levels) < 5 {
		return &unservedRequest{service: unknownService}
	}
	switch levels[3] {
	case "shadow":
		return &unservedRequest{service: shadowService, rejectedTopic: topic + "/rejected"}
	case "defender":
		return &unservedRequest{service: defenderService, rejectedTopic: topic + "/rejected"}
	case "jobs":
		if _, path, _ := parseJobTopic(topic); jobs.IsKnown(path) {
			return nil
		}
		return &unservedRequest{service: jobService}
	case "streams":
		_, isKnown := streams.ParseTopic(topic)
		if isKnown || len(levels) == 7 && slices.Contains(streamResponseLevels, levels[5]) {
			return nil
		}
		rejected := strings.Join(levels[:5], "/") + "/rejected/json"
		if strings.HasSuffix(topic, "/cbor") {
			rejected = strings.TrimSuffix(rejected, "json") + "cbor"
		}
		return &unservedRequest{service: streamService, rejectedTopic: rejected}
	}
	return &unservedRequest{service: unknownService}
}

// streamResponseLevels are the levels after a stream's id in the topics of its responses.
var streamResponseLevels = []string{"data", "description", "rejected"}

// requestIDs are the members by which clients of the services match responses to their requests.
type requestIDs struct {
	ClientToken string `json:"clientToken"`
	MessageID   string `json:"MessageId"`
}

// readRequestIDs returns the ids in the payload of a request, as far as that is short JSON.
func readRequestIDs(payload []byte) (ids requestIDs) {
	const maxPayload = 32 << 10
	if len(payload) <= maxPayload && iot.CheckDepth(payload) == nil {
		// Without the ids, the request still gets its response.
		_ = json.Unmarshal(payload, &ids)
	}
	return ids
}

// rejection returns the error response in the form that the request's service has.
func (r *unservedRequest) rejection(topic string, payload []byte) iot.Object {
	const code = "InvalidTopic"
	const badTopic = "the topic has an invalid name, or an unknown operation or format"
	missing := "Unio does not have " + r.service
	levels := strings.Split(topic, "/")
	switch r.service {
	case shadowService:
		return iot.Object{
			"code": http.StatusBadRequest, "message": badTopic, "timestamp": clock.Now().Unix(),
		}.With("clientToken", readRequestIDs(payload).ClientToken)
	case streamService:
		return iot.Object{"o": code, "m": badTopic}
	case defenderService:
		return iot.Object{
			"thingName": levels[2], "status": "REJECTED", "timestamp": clock.Now().UnixMilli(),
			"statusDetails": iot.Object{"ErrorCode": code, "ErrorMessage": missing},
		}
	case commandService:
		return iot.Object{"error": code, "errorMessage": missing, "executionId": levels[5]}
	case locationService:
		return iot.Object{"errorCode": http.StatusBadRequest, "errorMessage": missing}.
			With("messageId", readRequestIDs(payload).MessageID)
	}
	return iot.Object{
		"statusCode": http.StatusBadRequest, "errorCode": code, "errorMessage": badTopic,
	}
}
