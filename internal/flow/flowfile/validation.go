package flowfile

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/BurntSushi/toml"

	"github.com/uniomq/unio/internal/flow/lang"
	"github.com/uniomq/unio/internal/flow/lang/schema"
	"github.com/uniomq/unio/internal/flow/sink"
	"github.com/uniomq/unio/internal/lib/amount"
	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/topic"
)

// What happens to a message that is not valid.
const (
	Reject     = "reject"
	Drop       = "drop"
	Disconnect = "disconnect"
	Redirect   = "redirect"
	Tag        = "tag"
	Pass       = "pass" // only if the hook fails
)

// Validation checks messages before the broker routes them.
type Validation struct {
	Name      string
	Statement *lang.Statement // FROM says which messages, and WHERE what they must fulfil
	Schema    *schema.Schema  // nil: none
	Transform bool            // the result of SELECT replaces the payload
	OnFailure string
	Prefix    string // of the topic, for Redirect

	Hook    sink.Caller // is asked about the messages that are valid so far; nil: none
	Timeout time.Duration
	OnError string // Reject or Pass
}

var (
	errCondition = errors.New("the WHERE condition is not met")
	errResults   = errors.New("expected one result as the new payload")
)

// Check returns the payload with which a message goes on, or why the message is not valid.
func (v *Validation) Check(m *lang.Message) ([]byte, error) {
	if v.Schema != nil {
		if err := m.Fits(v.Schema); err != nil {
			return nil, err
		}
	}
	if valid, err := v.Statement.Check(m); !valid {
		return nil, cmp.Or(err, errCondition)
	}
	if !v.Transform {
		return m.Payload, nil
	}
	all, err := v.Statement.Results(m)
	if err != nil || len(all) != 1 {
		return nil, cmp.Or(err, errResults)
	}
	return []byte(all[0]), nil
}

// schema makes the schema of a table.
func (r *reader) schema(id string, options toml.Primitive) {
	t := r.table("schema."+id, nil, options)
	defer t.end()
	kind, text, path, message := t.Text("type"), t.Text("text"), t.Text("file"), t.Text("message")
	var err error
	if path != "" && t.Uses("file", path) {
		var data []byte
		data, err = files.Read(path, files.MaxText)
		text = string(data)
	}
	s, wrong := schema.Parse(kind, text, message)
	r.file.Schemas[id] = s
	if (t.Text("text") == "") == (path == "") {
		t.Wrong("text", "expected the schema in either text or file")
	} else if err = cmp.Or(err, wrong); err != nil {
		t.Wrong("", "%v", err)
	}
}

// validation makes the validation of a table.
func (r *reader) validation(id string, options toml.Primitive) *Validation {
	t := r.table("validation."+id, nil, options)
	defer t.end()
	var o struct {
		Transform bool `toml:"transform"`
	}
	t.Decode(&o)
	v := &Validation{
		Name: id, Statement: r.statement(t.name, t.Text("sql"), t.Text("profile")),
		Transform: o.Transform, OnFailure: cmp.Or(t.Text("on_failure"), Reject),
		Prefix: cmp.Or(t.Text("redirect_prefix"), "$invalid/"),
	}
	if v.Statement != nil && !v.Statement.HasFrom() {
		t.Wrong("sql", "expected FROM with the topics to check")
	}
	if v.Statement != nil && v.Statement.NeedsShadows() {
		t.Wrong("sql", "a validation cannot use get_thing_shadow")
	}
	if name := t.Text("schema"); name != "" {
		v.Schema = r.findSchema(t.name+".schema", name)
	}
	if !slices.Contains([]string{Reject, Drop, Disconnect, Redirect, Tag}, v.OnFailure) {
		t.Wrong("on_failure", "expected reject, drop, disconnect, redirect or tag")
	}
	if err := topic.ValidName(v.Prefix); err != nil {
		t.Wrong("redirect_prefix", "%v", err)
	} else if r.reach.Confined && v.Prefix[0] == '$' && !strings.HasPrefix(v.Prefix, "$invalid/") {
		t.Wrong("redirect_prefix", "expected $invalid/, or a prefix without $")
	}
	r.hook(t, v)
	return v
}

// hook reads the keys about the connector of a validation.
func (r *reader) hook(t *table, v *Validation) {
	name, timeout, onError := t.Text("connector"), t.Text("timeout"), t.Text("on_error")
	if name+timeout+onError == "" {
		return
	}
	if v.Hook, _ = r.file.Connectors[name].(sink.Caller); v.Hook == nil {
		t.Wrong("connector", "expected the name of a connector of the type http in flow_file")
	}
	v.Timeout, _ = amount.ParseDuration(cmp.Or(timeout, "1s")) // 0 after an error
	if v.Timeout < time.Millisecond || v.Timeout > time.Minute {
		t.Wrong("timeout", "expected a time from '1ms' to '1m'")
	}
	if v.OnError = cmp.Or(onError, Reject); v.OnError != Reject && v.OnError != Pass {
		t.Wrong("on_error", "expected reject or pass")
	}
}

// findSchema returns the schema that a key names, or reports that there is none.
func (r *reader) findSchema(key, name string) *schema.Schema {
	s := r.file.Schemas[name]
	if s == nil && r.reach.Confined {
		r.wrong(0, key[strings.LastIndexByte(key, '.')+1:], "there is no schema %s", name)
	} else if s == nil {
		r.wrong(r.lines.of(key), "", "there is no [schema.%s] in flow_file", name)
	}
	return s
}
