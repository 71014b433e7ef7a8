package jobs

import (
	"bytes"
	"cmp"
	"encoding/json"
	"strings"

	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/things/iot"
)

const maxRequest = 32 << 10

// IsRequest reports whether what follows $aws/things/THING/jobs/ is for Serve.
func IsRequest(path string) bool {
	return path != "notify" && path != "notify-next" && !strings.HasSuffix(path, "/accepted") &&
		!strings.HasSuffix(path, "/rejected")
}

// codes are those that differ from the kinds of errors.
var codes = map[iot.Kind]string{
	iot.VersionConflict: "VersionMismatch", iot.Unavailable: "InternalError",
	iot.Internal: "InternalError",
}

type mqttRequest struct {
	Request
	Token string `json:"clientToken"`
}

// Serve returns the response to an MQTT request. path is as for IsRequest.
func (j *Jobs) Serve(c iot.Call, thing, path string, payload []byte) (_ []byte, accepted bool) {
	var in mqttRequest
	o, err := j.serve(c, thing, path, bytes.TrimSpace(payload), &in)
	if err != nil {
		e := iot.ErrorOf(err)
		o = iot.Object{"code": cmp.Or(codes[e.Kind], string(e.Kind)), "message": e.Message}.
			With("executionState", e.Details["executionState"])
	}
	execution, _ := o["execution"].(map[string]any)
	for _, part := range []map[string]any{o, execution} {
		if text, ok := part["jobDocument"].(string); ok { // over HTTP it is text
			part["jobDocument"] = json.RawMessage(text)
		}
	}
	o.With("clientToken", in.Token).With("timestamp", clock.Now().Unix())
	response, _ := json.Marshal(o) // it has come from JSON
	return response, err == nil
}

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
		return nil, iot.InvalidRequest.Errorf("%s", iot.Mistake(err))
	}
	id, verb, _ := strings.Cut(path, "/")
	op := map[string]deviceOp{"get": j.describe, "update": j.update}[verb]
	if id == path {
		id, op = "", map[string]deviceOp{"get": j.getPending, "start-next": j.startNext}[path]
	}
	if op == nil {
		return nil, iot.Kind("InvalidTopic").Errorf("expected get, start-next, ID/get or ID/update")
	}
	in.Thing, in.Job = thing, id
	return j.do(c, &in.Request, op)
}
