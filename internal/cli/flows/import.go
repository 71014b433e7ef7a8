package flows

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/BurntSushi/toml"
	"github.com/spf13/cobra"

	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/flow"
	"github.com/uniomq/unio/internal/flow/flowfile"
)

func importCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "import FILE...",
		Short: "Convert AWS IoT or EMQX rules to flows",
		Long: `Import reads rules in JSON, and prints a flow file. It accepts the output of "aws iot
get-topic-rule", the files for "aws iot create-topic-rule", and one rule or the list from EMQX's
/api/v5/rules. The FILE - is standard input.

Remaining manual steps, such as adding passwords, are listed on standard error. The exit status
is then 1.`,
		Example: "  aws iot get-topic-rule --rule-name hot | unio flow import - > flows.toml",
		Args:    exit.AtLeastOne("FILE"),
		RunE: func(cmd *cobra.Command, names []string) error {
			im := importer{Connectors: make(keys), Flows: make(keys)}
			for _, name := range names {
				text, err := readAll(name, cmd.InOrStdin())
				if err == nil {
					err = im.read(text)
				}
				if err != nil {
					return exit.With(exit.Invalid, fmt.Errorf("%s: %w", name, err))
				}
			}
			return im.write(cmd.OutOrStdout())
		},
	}
}

type keys = flow.Keys

// importer collects a file with flows.
type importer struct {
	Connectors keys `toml:"connector,omitempty"`
	Flows      keys `toml:"flow"`
	left       []error
}

// object is a part of a rule. Its members are removed when they are converted, so that the others
// can be named. The case of their keys does not count.
type object map[string]any

func (o object) take(key string) any {
	for name, v := range o {
		if strings.EqualFold(name, key) {
			delete(o, name)
			return v
		}
	}
	return nil
}

// take removes a member and returns it, if it has the type.
func take[T any](o object, key string) T {
	found := o.take(key)
	v, ok := found.(T)
	if !ok && found != nil {
		o[key] = found
	}
	return v
}

func (o object) text(key string) string { return take[string](o, key) }

// inner returns a member that is an object. It stays, with what is left of it.
func (o object) inner(key string) object {
	v := take[map[string]any](o, key)
	if v != nil {
		o[key] = v
	}
	return v
}

func (o object) has(names ...string) bool {
	o = maps.Clone(o)
	return slices.ContainsFunc(names, func(key string) bool { return o.take(key) != nil })
}

func (o object) ignore(names ...string) {
	for _, key := range names {
		o.take(key)
	}
}

func (im *importer) leave(format string, args ...any) {
	im.left = append(im.left, fmt.Errorf(format, args...))
}

// nameRest names the members that were not converted, without their values, which may be secrets.
func (im *importer) nameRest(path string, o object) {
	for _, key := range slices.Sorted(maps.Keys(o)) {
		if inner, ok := o[key].(map[string]any); ok {
			im.nameRest(path+key+".", inner)
		} else if !isEmpty(o[key]) {
			im.leave("%s%s is not converted", path, key)
		}
	}
}

func isEmpty(v any) bool {
	r := reflect.ValueOf(v)
	return v == nil || v == "" || v == false ||
		(r.Kind() == reflect.Slice || r.Kind() == reflect.Map) && r.Len() == 0
}

func (im *importer) read(text []byte) error {
	var in object
	if err := json.Unmarshal(bytes.TrimPrefix(text, []byte("\ufeff")), &in); err != nil {
		return fmt.Errorf("expected a rule in JSON: %w", err)
	}
	region := strings.Split(in.text("ruleArn")+":::", ":")[3] // arn:aws:iot:REGION:...
	switch list := take[[]any](in, "data"); {
	case in.has("rule"):
		im.addAWS(in.inner("rule"), "", region)
	case in.has("topicRulePayload"):
		im.addAWS(in.inner("topicRulePayload"), in.text("ruleName"), region)
	case in.has("sql") && isOfAWS(in):
		im.addAWS(in, "", region)
	case in.has("sql"):
		im.addEMQX(in)
	case len(list) == 0:
		return errors.New(`expected "rule" as in AWS IoT, or "sql" or "data" as in EMQX`)
	default:
		for _, item := range list {
			rule, _ := item.(map[string]any)
			im.addEMQX(rule)
		}
		if in.inner("meta").take("hasnext") == true {
			im.leave("the list has further pages: import them too")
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

var notInNames = regexp.MustCompile(`[^A-Za-z0-9_-]`)

// converter returns an action, or nil if Unio has none like it. name is free for a connector.
type converter func(name string, action object) keys

// add adds the flow of a rule.
func (im *importer) add(rule object, name, profile string, disabled bool, convert converter) {
	name = notInNames.ReplaceAllString(cmp.Or(name, "rule"), "_")
	for im.Flows[name] != nil {
		name += "_"
	}
	if disabled {
		im.leave("%s was skipped because it is disabled", name)
		return
	}
	action := func(id string, v any) keys {
		text, _ := json.Marshal(v) // it was JSON
		from, _ := v.(map[string]any)
		a := convert(name+"-"+id, from)
		if a == nil {
			im.leave("%s: write this action by hand: %.60s", name, text)
			return nil
		}
		im.nameRest(name+", action "+id+": ", from)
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
	f := keys{"sql": rule.text("sql"), "profile": profile, "action": actions}
	if v := rule.take("errorAction"); !isEmpty(v) {
		f["error_action"] = action("error", v)
	}
	rule.ignore("description")
	im.nameRest(name+": ", rule)
	im.Flows[name] = f
}

// write prints the file, and returns what is left to do in it.
func (im *importer) write(out io.Writer) error {
	var text bytes.Buffer
	e := toml.NewEncoder(io.MultiWriter(out, &text))
	e.Indent = ""
	if err := e.Encode(im); err != nil {
		return err
	}
	f, err := flowfile.Parse("output", text.Bytes(), flow.Kinds)
	if err == nil {
		for _, doubt := range f.Warnings {
			im.left = append(im.left, doubt)
		}
		f.Close()
	}
	if err := errors.Join(append(im.left, err)...); err != nil {
		return exit.With(exit.Failure, err)
	}
	return nil
}
