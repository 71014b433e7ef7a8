package jobs

import (
	"bytes"
	"cmp"
	"encoding/json"
	"strings"

	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/lib/plainjson"
	"github.com/uniomq/unio/internal/things/iot"
)

const maxRequest = 32 << 10

// IsRequest reports whether what follows $aws/things/THING/jobs/ is for Serve.
func IsRequest(path string) bool {
	return path != "notify" && path != "notify-next" && !strings.HasSuffix(path, "/accepted") &&
		!strings.HasSuffix(path, "/rejected")
}

// IsKnown reports whether a request is for an operation that Serve has. path is as for IsRequest.
func IsKnown(path string) bool {
	_, verb, hasID := strings.Cut(path, "/")
	if hasID {
		return verb == "get" || verb == "update"
	}
	return path == "get" || path == "start-next"
}

// mqttErrorCodes has the error codes of MQTT responses that differ from the names of their kinds.
var mqttErrorCodes = map[iot.Kind]string{
	iot.VersionConflict: "VersionMismatch", iot.Unavailable: "InternalError",
	iot.Internal: "InternalError",
}

// mqttRequest is the payload of a device's MQTT request.
type mqttRequest struct {
	Request
	// ClientToken is chosen by the device, and is repeated in the response.
	ClientToken string `json:"clientToken"`
}

// Serve returns the response to an MQTT request. path is as for IsRequest.
func (j *Jobs) Serve(c iot.Call, thing, path string, payload []byte) (_ []byte, accepted bool) {
	var in mqttRequest
	o, err := j.serve(c, thing, path, bytes.TrimSpace(payload), &in)
	if err != nil {
		e := iot.ErrorOf(err)
		o = iot.Object{"code": cmp.Or(mqttErrorCodes[e.Kind], string(e.Kind)), "message": e.Message}.
			With("executionState", e.Details["executionState"])
	}
	execution, _ := o["execution"].(map[string]any)
	for _, part := range []map[string]any{o, execution} {
		// The document is a string over HTTP, but an object over MQTT.
		if text, ok := part["jobDocument"].(string); ok {
			part["jobDocument"] = json.RawMessage(text)
		}
	}
	o.With("clientToken", in.ClientToken).With("timestamp", clock.Now().Unix())
	// Encoding cannot fail, because all values were decoded from JSON.
	response, _ := plainjson.Marshal(o)
	return response, err == nil
}

// serve parses an MQTT request into in, and runs the operation that its topic names.
func (j *Jobs) serve(
	c iot.Call, thing, path string, payload []byte, in *mqttRequest,
) (iot.Object, error) {
	if err := iot.CheckDepth(payload); err != nil {
		return nil, err
	}
	if len(payload) > maxRequest || len(payload) > 0 && !json.Valid(payload) {
		return nil, iot.Kind("InvalidJson").Errorf("expected JSON of at most 32 KiB")
	}
	if err := json.Unmarshal(payload, in); err != nil && len(payload) > 0 {
		return nil, iot.InvalidRequest.Errorf("%s", iot.DescribeJSONError(err))
	}
	id, verb, _ := strings.Cut(path, "/")
	op := map[string]deviceOp{"get": j.describeExecutionOp, "update": j.updateExecutionOp}[verb]
	if id == path {
		id = ""
		op = map[string]deviceOp{"get": j.listPendingOp, "start-next": j.startNextOp}[path]
	}
	if op == nil {
		return nil, iot.Kind("InvalidTopic").Errorf("expected get, start-next, ID/get or ID/update")
	}
	in.Thing = thing
	in.Job = id
	return j.runDeviceOp(c, &in.Request, op)
}
