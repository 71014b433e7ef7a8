package control

import (
	"bytes"
	"encoding/json"

	"github.com/uniomq/unio/broker"
)

// The texts for invalid commands are those of Mosquitto.
const (
	unknownCommand = "Unknown command" // also used as the name of a command without a name
	notJSON        = "Payload not valid JSON"
	noCommands     = "Invalid/missing commands"
	notAnObject    = "Command not an object"
	missingCommand = "Missing command"
	badCorrelation = "Invalid correlationData data type."
)

// A Run executes one command of a client. name is the name as the client wrote it. Run returns the
// correct name of the command and the data for the response. known is false if there is no such
// command.
type Run func(c *broker.Client, name string) (command string, data any, known bool)

// response is the response to one command.
type response struct {
	Command         string  `json:"command"`
	Error           string  `json:"error,omitempty"`
	Data            any     `json:"data,omitempty"`
	CorrelationData *string `json:"correlationData,omitempty"`
}

// Commands returns a handler for requests of the form
// {"commands":[{"command":NAME,"correlationData":TEXT}]}. The response is {"responses":[...]}, in
// the order of the commands. After a malformed command, the remaining commands are ignored, as in
// Mosquitto.
func Commands(run Run) Handler {
	return func(c *broker.Client, payload []byte) []byte {
		b, _ := json.Marshal(struct {
			Responses []response `json:"responses"`
		}{answer(c, payload, run)}) // all these values can be written as JSON
		return b
	}
}

func answer(c *broker.Client, payload []byte, run Run) []response {
	// Like Mosquitto, this ignores data after the request, and the case of names.
	var tree json.RawMessage
	if err := json.NewDecoder(bytes.NewReader(payload)).Decode(&tree); err != nil {
		return []response{{Command: unknownCommand, Error: notJSON}}
	}
	var request struct{ Commands []json.RawMessage }
	if err := json.Unmarshal(tree, &request); err != nil || request.Commands == nil {
		return []response{{Command: unknownCommand, Error: noCommands}}
	}
	responses := []response{}
	for _, raw := range request.Commands {
		r, ok := one(c, raw, run)
		responses = append(responses, r)
		if !ok {
			break
		}
	}
	return responses
}

// one handles one command. ok is false if the remaining commands must be ignored.
func one(c *broker.Client, raw json.RawMessage, run Run) (r response, ok bool) {
	var fields struct{ Command, CorrelationData json.RawMessage }
	if raw[0] != '{' || json.Unmarshal(raw, &fields) != nil {
		return response{Command: unknownCommand, Error: notAnObject}, false
	}
	name, isText := text(fields.Command)
	if !isText {
		return response{Command: unknownCommand, Error: missingCommand}, false
	}
	r.Command = name
	if fields.CorrelationData != nil {
		correlation, isText := text(fields.CorrelationData)
		if !isText {
			r.Error = badCorrelation
			return r, false
		}
		r.CorrelationData = &correlation
	}
	if command, data, known := run(c, name); known {
		r.Command, r.Data = command, data
	} else {
		r.Error = unknownCommand
	}
	return r, true
}

// text returns the value of a JSON string. ok is false if raw is not a string.
func text(raw json.RawMessage) (s string, ok bool) {
	if len(raw) == 0 || raw[0] != '"' {
		return "", false
	}
	return s, json.Unmarshal(raw, &s) == nil
}
