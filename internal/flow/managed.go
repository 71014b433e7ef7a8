package flow

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/BurntSushi/toml"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/flow/flowfile"
	"github.com/uniomq/unio/internal/flow/lang"
	"github.com/uniomq/unio/internal/flow/sink"
	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/internal/lib/jsondepth"
	"github.com/uniomq/unio/internal/lib/state"
)

// Document is the name of the text that has all flows and connectors which operators have made. A
// cluster shares it. A broker that is alone has it in the store, in managedTable.
const (
	Document     = "flows"
	managedTable = format.FlowTable

	managedVersion = format.Flows
)

// Keys are the keys of a connector or of an action, as in flow_file.
type Keys = map[string]any

// Definition is a flow that an operator has made.
type Definition struct {
	SQL         string `json:"sql" maxLength:"65536"`
	Profile     string `json:"profile,omitempty" enum:"emqx,aws"`
	User        string `json:"user,omitempty" doc:"the MQTT user whose rights the flow has; none: those of an anonymous client"`
	Actions     []Keys `json:"actions" minItems:"1" maxItems:"16" nullable:"false" doc:"each with the keys of an action in flow_file"`
	ErrorAction Keys   `json:"error_action,omitempty"`
	flowfile.ModeKeys

	ByAdmin bool `json:"by_admin,omitempty" readOnly:"true" doc:"an admin of the broker has saved it, and nobody else has changed it or its connectors since; so it needs no user if it only notifies"`
}

// managed is the content of the Document. In memory Connectors also has the sealed ones that a key
// has opened.
type managed struct {
	Flows      map[string]Definition `json:"flows"`
	Connectors map[string]Keys       `json:"connectors"`
	Sealed     map[string]sealed     `json:"sealed,omitempty"`
	Paused     map[string]bool       `json:"paused,omitempty"` // also flows of the file
	// Watched has the flows that may have watched topics without a user before they were changed.
	// Their queues may still have messages from that time.
	Watched map[string]bool `json:"watched,omitempty"`
	// Crashes has the times of the last two crashes of an action or a connector: see crash.go.
	Crashes map[string][]int64 `json:"crashes,omitempty"`

	Schemas     map[string]SchemaDefinition     `json:"schemas,omitempty"`
	Validations map[string]ValidationDefinition `json:"validations,omitempty"`

	// TopicRules has the rules of AWS's API. Flows has the flow of each, under the same name.
	TopicRules map[string]storedRule `json:"topic_rules,omitempty"`
}

func (m *managed) isEmpty() bool {
	return len(m.Flows)+len(m.Connectors)+len(m.Sealed)+len(m.Schemas)+len(m.Validations) == 0
}

// The errors of changes.
var (
	ErrUnknown = state.ErrUnknown
	ErrInFile  = state.ErrInFile
)

// Mistake says why a flow or a connector cannot be as an operator wants it.
type Mistake struct{ error }

func (m Mistake) Unwrap() error { return m.error }

// managedJSON decodes the Document. To encode it, use a codec, which chooses the version.
var managedJSON = state.JSON[managed]{Version: managedVersion, Empty: newManaged}

func newManaged() *managed {
	return &managed{
		Flows:       map[string]Definition{},
		Connectors:  map[string]Keys{},
		Sealed:      map[string]sealed{},
		Paused:      map[string]bool{},
		Watched:     map[string]bool{},
		Crashes:     map[string][]int64{},
		Schemas:     map[string]SchemaDefinition{},
		Validations: map[string]ValidationDefinition{},
		TopicRules:  map[string]storedRule{},
	}
}

// noteWatching updates Watched. It is called before a flow or one of its connectors is changed.
func (m *managed) noteWatching(flow string) {
	if d := m.Flows[flow]; d.ByAdmin && d.Silence != "" {
		m.Watched[flow] = true
	}
}

// table returns the flow as flow_file would have it.
func (d Definition) table() Keys {
	actions := make([]Keys, len(d.Actions))
	for i, a := range d.Actions {
		actions[i] = flattened(a)
	}
	f := Keys{"sql": d.SQL, "profile": d.Profile, "action": actions}
	maps.Copy(f, d.Table())
	if len(d.ErrorAction) > 0 {
		f["error_action"] = flattened(d.ErrorAction)
	}
	return f
}

// uses reports whether an action of a flow names a connector.
func (m *managed) uses(flow, connector string) bool {
	if ownerOf(flow) != ownerOf(connector) {
		return false
	}
	d := m.Flows[flow]
	names := func(a Keys) bool { return a["connector"] == shortName(connector) }
	return names(d.ErrorAction) || slices.ContainsFunc(d.Actions, names)
}

// users returns the flows that use a connector.
func (m *managed) users(connector string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(m.Flows)),
		func(name string) bool { return !m.uses(name, connector) })
}

// compile reads a flow with its connectors, in the same way as those of a file. maxBytes is the
// lang.Quota.Limit for the flow of a tenant.
func (m *managed) compile(
	name string, file *source, hosts allowedHosts, maxBytes int64,
) (*source, error) {
	tenant, short := split(name)
	if file = file.baseOf(tenant); file.Flows[name] != nil {
		return nil, ErrInFile
	}
	d, connectors := m.Flows[name], make(Keys)
	quota := new(lang.Quota)
	if tenant != "" {
		d, quota.Limit = d.ofTenant(), maxBytes
	}
	for _, id := range m.locked() {
		if m.uses(name, id) {
			d, file = d.forStandIn(shortName(id)), file.withStandIn(id)
		}
	}
	for id, keys := range m.Connectors {
		if m.uses(name, id) {
			connectors[shortName(id)] = flattened(keys)
		}
	}
	for id, keys := range m.TopicRules[name].Connectors {
		connectors[id] = keys
	}
	reach := hosts.of(tenant)
	tables := Keys{"connector": connectors, "flow": Keys{short: d.table()}}
	from, err := file.extend(tables, reach, quota)
	if err == nil && tenant != "" {
		if err := checkForTenant(from.Flows[short]); err != nil {
			from.Close()
			return nil, Mistake{err}
		}
	}
	if err == nil {
		from.sum = sha256.Sum256(fmt.Append(nil, from.sum, file.sum, reach.Hosts, d.User,
			m.schemasIn(d)))
		from.compiledBytes = quota.Used
	}
	return from, err
}

func (m *managed) check(name string, file *source) error {
	from, err := m.compile(name, file, allowedHosts{}, 0)
	if err == nil {
		from.Close()
	}
	return err
}

// maxMistakes is how many mistakes an error lists.
const maxMistakes = 20

// extend reads tables that an operator has made. They may use what the file has. quota may be
// nil.
func (s *source) extend(tables Keys, reach sink.Reach, quota *lang.Quota) (*source, error) {
	text, err := toml.Marshal(withIntegers(tables))
	if err != nil {
		return nil, Mistake{err}
	}
	f, err := s.ExtendWith("", text, flowfile.Options{
		Kinds: Kinds, Reach: reach, Quota: quota, AroundConnector: labelConnectorsOf(s.tenant),
	})
	if all, ok := errors.AsType[config.Errors](err); ok {
		var texts []string
		all = all[:min(len(all), maxMistakes)]
		for _, m := range all { // without the lines, which nobody has written
			if text, ok := strings.CutSuffix(m.Msg, "password_file"); ok &&
				strings.HasPrefix(text, "expected no password in the URL") {
				m.Msg = text + "password" // the API has it in the key itself
			}
			texts = append(texts, strings.TrimPrefix(m.Option+": "+m.Msg, ": "))
		}
		err = Mistake{errors.New(strings.Join(texts, "; "))}
	}
	return &source{File: f, sum: sha256.Sum256(text), tenant: s.tenant, mount: s.mount}, err
}

// maxDepth is how deeply the JSON of a flow or a connector may be nested. A valid one has 4 levels.
const maxDepth = 16

// checkDefinition refuses the JSON of a flow or a connector that is nested too deeply, or that is
// too large for a tenant.
func checkDefinition(tenant string, definition any) error {
	text, err := json.Marshal(definition)
	if err == nil {
		err = jsondepth.Check(text, maxDepth)
	}
	if err != nil {
		return Mistake{err}
	}
	if tenant != "" && len(text) > tenantDefinition {
		return Mistake{fmt.Errorf("expected at most %d bytes of JSON", tenantDefinition)}
	}
	return nil
}

// flattened returns the keys of a connector or an action without the contents of those tables and
// lists that no valid one has. They stay as empty tables, so they are reported as mistakes. TOML
// repeats the whole path of each key, so their cost would grow with the square of their size.
func flattened(keys Keys) Keys {
	const longestKey = 64
	all := make(Keys, len(keys))
	for key, v := range keys {
		if len(key) > longestKey {
			all[key] = emptied(v)
			continue
		}
		switch v := v.(type) {
		case Keys:
			table := make(Keys, len(v))
			for name, item := range v {
				table[name] = emptied(item)
			}
			all[key] = table
		case []any:
			list := make([]any, len(v))
			for i, item := range v {
				list[i] = emptied(item)
			}
			all[key] = list
		default:
			all[key] = v
		}
	}
	return all
}

// emptied returns an empty table for a table or a list, and any other value as it is.
func emptied(v any) any {
	switch v.(type) {
	case Keys, []any:
		return Keys{}
	}
	return v
}

// withIntegers returns tables from JSON with whole numbers as integers, which TOML tells apart.
func withIntegers(v any) any {
	switch v := v.(type) {
	case float64:
		if v == math.Trunc(v) && math.Abs(v) < 1<<63 {
			return int64(v)
		}
	case []Keys:
		all := make([]any, len(v))
		for i := range v {
			all[i] = withIntegers(v[i])
		}
		return all
	case Keys:
		all := make(Keys, len(v))
		for key := range v {
			all[key] = withIntegers(v[key])
		}
		return all
	}
	return v
}
