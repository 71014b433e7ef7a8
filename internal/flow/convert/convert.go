// Package convert makes flows of the rules of AWS IoT and EMQX. It names each part of a rule that
// it does not convert. It does not compile the flows.
package convert

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/uniomq/unio/internal/lib/lazyregexp"
)

// keys are those of a connector, a flow or an action, as in flow_file.
type keys = map[string]any

// File collects the tables of a file with flows.
type File struct {
	Connectors map[string]any `toml:"connector,omitempty"`
	Flows      map[string]any `toml:"flow"`
	// Left has the manual steps that remain.
	Left []error `toml:"-"`
}

// NewFile returns a File without flows.
func NewFile() *File { return &File{Connectors: make(keys), Flows: make(keys)} }

func (f *File) leave(format string, args ...any) {
	f.Left = append(f.Left, fmt.Errorf(format, args...))
}

// nameRest names the members that were not converted, without their values, which may be secrets.
func (f *File) nameRest(prefix string, o object) {
	for _, path := range o.rest() {
		f.leave("%s%s is not converted", prefix, path)
	}
}

// Read adds the rules in a text: the output of "aws iot get-topic-rule", a file for "aws iot
// create-topic-rule", or one rule or the list from EMQX's /api/v5/rules.
func (f *File) Read(text []byte) error {
	var in object
	if err := json.Unmarshal(bytes.TrimPrefix(text, []byte("\ufeff")), &in); err != nil {
		return fmt.Errorf("expected a rule in JSON: %w", err)
	}
	region := strings.Split(in.text("ruleArn")+":::", ":")[3] // arn:aws:iot:REGION:...
	switch list := take[[]any](in, "data"); {
	case in.has("rule"):
		f.addAWS(in.inner("rule"), "", region)
	case in.has("topicRulePayload"):
		f.addAWS(in.inner("topicRulePayload"), in.text("ruleName"), region)
	case in.has("sql") && isOfAWS(in):
		f.addAWS(in, "", region)
	case in.has("sql"):
		f.addEMQX(in)
	case len(list) == 0:
		return errors.New(`expected "rule" as in AWS IoT, or "sql" or "data" as in EMQX`)
	default:
		for _, item := range list {
			rule, _ := item.(map[string]any)
			f.addEMQX(rule)
		}
		if in.inner("meta").take("hasnext") == true {
			f.leave("the list has further pages: import them too")
		}
	}
	return nil
}

// isOfAWS tells the rules of both apart. An action of EMQX is a text, or has a function.
func isOfAWS(rule object) bool {
	return rule.has("awsIotSqlVersion", "ruleDisabled", "ruleName", "errorAction") ||
		slices.ContainsFunc(take[[]any](maps.Clone(rule), "actions"), func(a any) bool {
			action, ok := a.(map[string]any)
			return ok && !object(action).has("function")
		})
}

var notInNames = lazyregexp.New(`[^A-Za-z0-9_-]`)

// converter returns an action, or nil if Unio has none like it. name is free for a connector.
type converter func(name string, action object) keys

// add adds the flow of a rule.
func (f *File) add(rule object, name, profile string, disabled bool, convert converter) {
	name = notInNames.ReplaceAllString(cmp.Or(name, "rule"), "_")
	for f.Flows[name] != nil {
		name += "_"
	}
	if disabled {
		f.leave("%s was skipped because it is disabled", name)
		return
	}
	action := func(id string, v any) keys {
		text, _ := json.Marshal(v) // it was JSON
		from, _ := v.(map[string]any)
		a := convert(name+"-"+id, from)
		if a == nil {
			f.leave("%s: write this action by hand: %.60s", name, text)
			return nil
		}
		f.nameRest(name+", action "+id+": ", from)
		maps.DeleteFunc(a, func(_ string, v any) bool { return isEmpty(v) })
		a["name"] = id
		return a
	}
	var actions []keys
	for i, v := range take[[]any](rule, "actions") {
		if a := action(fmt.Sprint(i+1), v); a != nil {
			actions = append(actions, a)
		}
	}
	flow := keys{"sql": rule.text("sql"), "profile": profile, "action": actions}
	if v := rule.take("errorAction"); !isEmpty(v) {
		flow["error_action"] = action("error", v)
	}
	rule.ignore("description")
	f.nameRest(name+": ", rule)
	f.Flows[name] = flow
}
