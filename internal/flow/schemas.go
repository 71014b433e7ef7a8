package flow

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/uniomq/unio/internal/flow/flowfile"
	"github.com/uniomq/unio/internal/flow/hook"
	"github.com/uniomq/unio/internal/flow/lang/schema"
	"github.com/uniomq/unio/internal/flow/sink"
	"github.com/uniomq/unio/internal/lib/state"
)

// SchemaDefinition is a schema that an operator has made.
type SchemaDefinition struct {
	Type    string `json:"type" toml:"type" enum:"json,protobuf,avro"`
	Text    string `json:"text" toml:"text" maxLength:"262144"`
	Message string `json:"message,omitempty" toml:"message,omitempty" doc:"the default type of a protobuf schema"`
}

// ValidationDefinition is a validation that an operator has made.
type ValidationDefinition struct {
	SQL       string `json:"sql" toml:"sql" maxLength:"65536"`
	Profile   string `json:"profile,omitempty" toml:"profile,omitempty" enum:"emqx,aws"`
	Schema    string `json:"schema,omitempty" toml:"schema,omitempty"`
	Transform bool   `json:"transform,omitempty" toml:"transform,omitempty"`
	OnFailure string `json:"on_failure,omitempty" toml:"on_failure,omitempty" enum:"reject,drop,disconnect,redirect,tag"`
	Prefix    string `json:"redirect_prefix,omitempty" toml:"redirect_prefix,omitempty"`
}

// Definitions are the schemas and validations that operators have made, by name.
type Definitions struct {
	Schemas     map[string]SchemaDefinition     `json:"schemas"`
	Validations map[string]ValidationDefinition `json:"validations"`
}

// Definitions returns those in force. The caller must not change them.
func (s *Flows) Definitions() Definitions {
	m := s.current.Load().managed
	return Definitions{m.Schemas, m.Validations}
}

// Inactive says which of them flow_file has replaced, or made unusable.
func (s *Flows) Inactive() []error { return s.current.Load().broken }

// SetSchema adds a schema, or replaces it.
func (s *editor) SetSchema(name string, d SchemaDefinition) error {
	d.Text = strings.TrimPrefix(d.Text, "\ufeff")
	return s.define(func(m *managed, now *inForce) error {
		m.Schemas[name] = d
		_, err := d.compile(name, now.file)
		return err
	})
}

// DeleteSchema removes a schema that nothing uses.
func (s *editor) DeleteSchema(name string) error {
	return s.define(func(m *managed, now *inForce) error {
		if err := state.Remove(m.Schemas, name, now.file.Schemas[name] != nil); err != nil {
			return err
		}
		if err := now.breaks(m, now.file); err != nil {
			return Mistake{fmt.Errorf("this would break %w", err)}
		}
		return nil
	})
}

// SetValidation adds a validation, or replaces it.
func (s *editor) SetValidation(name string, d ValidationDefinition) error {
	return s.define(func(m *managed, now *inForce) error {
		m.Validations[name] = d
		_, err := m.validation(name, now.base)
		return err
	})
}

// DeleteValidation removes a validation.
func (s *editor) DeleteValidation(name string) error {
	return s.define(func(m *managed, now *inForce) error {
		return state.Remove(m.Validations, name, now.file.hasValidation(name))
	})
}

// define is edit for a change that depends on what is in force.
func (s *editor) define(change func(*managed, *inForce) error) error {
	return s.edit(func(m *managed, _ *source) error { return change(m, s.current.Load()) })
}

func (d SchemaDefinition) compile(name string, file *source) (*schema.Schema, error) {
	if file.Schemas[name] != nil {
		return nil, ErrInFile
	}
	compiled, err := schema.Parse(d.Type, d.Text, d.Message)
	if err != nil {
		return nil, Mistake{fmt.Errorf("text: %w", err)}
	}
	return compiled, nil
}

func (s *source) hasValidation(name string) bool {
	return slices.ContainsFunc(s.Validations,
		func(v *flowfile.Validation) bool { return v.Name == name })
}

// validation returns a source with one validation.
func (m *managed) validation(name string, base *source) (*source, error) {
	if base.hasValidation(name) {
		return nil, ErrInFile
	}
	d := m.Validations[name]
	from, err := base.extend(Keys{"validation": Keys{name: d}}, sink.Reach{Confined: true}, nil)
	if err == nil {
		from.sum = sha256.Sum256(fmt.Append(nil, from.sum, base.sum, m.schemasIn(d)))
	}
	return from, err
}

// schemasIn returns the schemas that a definition may name. Only their changes restart it.
func (m *managed) schemasIn(definition any) map[string]SchemaDefinition {
	text, some := fmt.Sprint(definition), maps.Clone(m.Schemas)
	maps.DeleteFunc(some,
		func(name string, _ SchemaDefinition) bool { return !strings.Contains(text, name) })
	return some
}

// compile returns a file with the schemas of m, a source for each validation of m, and what is
// wrong with the rest. It reuses the schemas in force.
func (now *inForce) compile(
	m *managed, file *source,
) (base *source, each []*source, broken []error) {
	base = &source{File: new(*file.File), sum: file.sum}
	base.Schemas = make(map[string]*schema.Schema)
	maps.Copy(base.Schemas, file.Schemas)
	for _, name := range slices.Sorted(maps.Keys(m.Schemas)) {
		d, old := m.Schemas[name], now.base.Schemas[name]
		if d == now.managed.Schemas[name] && file == now.file && old != file.Schemas[name] {
			base.Schemas[name] = old
		} else if compiled, err := d.compile(name, file); err != nil {
			broken = append(broken, unusable("schema", name, err))
		} else {
			base.Schemas[name] = compiled
		}
	}
	for _, name := range slices.Sorted(maps.Keys(m.Validations)) {
		if from, err := m.validation(name, base); err != nil {
			broken = append(broken, unusable("validation", name, err))
		} else {
			each = append(each, from)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(file.Flows)) {
		if _, isMade := m.Flows[name]; isMade {
			broken = append(broken, unusable("flow", name, ErrInFile))
		}
	}
	return base, each, broken
}

// ErrReplaced is wrapped by those errors of Inactive that are about a name.
var ErrReplaced = errors.New("flow_file has one with this name")

// unusable says why something that an operator has made does not go with a file.
func unusable(kind, name string, err error) error {
	if errors.Is(err, ErrInFile) {
		err = ErrReplaced
	}
	return fmt.Errorf("the %s %s: %w", kind, name, err)
}

// breaks returns an error about something of m that works now, but would not with a file. The file
// may replace schemas, validations, and flows whose queues it takes over.
func (now *inForce) breaks(m *managed, file *source) error {
	base, _, broken := now.compile(m, file)
	for _, err := range broken {
		if !errors.Is(err, ErrReplaced) && !slices.ContainsFunc(now.broken,
			func(e error) bool { return e.Error() == err.Error() }) {
			return err
		}
	}
	for name := range m.Flows {
		f := now.flows[name]
		if f == nil || f.definition == nil || f.problem != nil || f.tenant != "" {
			continue // The flow of a tenant uses nothing of the file.
		}
		err := m.check(name, base)
		if errors.Is(err, ErrInFile) {
			err = f.checkReplacement(file.Flows[name])
		}
		if err != nil {
			return unusable("flow", name, err)
		}
	}
	return nil
}

// checkReplacement returns an error if the queue of an action would be lost.
func (f *running) checkReplacement(by *flowfile.Flow) error {
	for _, r := range f.actionRunners() {
		same := func(a *flowfile.Action) bool { return a.Name == r.a.Name }
		if !slices.ContainsFunc(by.Actions, same) {
			return fmt.Errorf("%w, but without the action %s to take over its queue",
				ErrReplaced, r.a.Name)
		}
	}
	return nil
}

// planValidations gives next its schemas and validations. Those that stay keep their counters.
func (s *Flows) planValidations(next, old *inForce) {
	var each []*source
	next.base, each, next.broken = old.compile(next.managed, next.file)
	next.validators = nil
	for _, from := range append([]*source{next.file}, each...) {
		for _, v := range from.Validations {
			one := &validator{
				Validation: v, file: from, events: s.executor.events,
				slots: s.executor.slots,
			}
			if v.Hook != nil {
				one.hook = hook.New(v.Hook, v.Timeout)
			}
			same := func(o *validator) bool { return o.Name == v.Name && o.file.sum == from.sum }
			if i := slices.IndexFunc(old.validators, same); i >= 0 {
				one = old.validators[i]
			}
			next.validators = append(next.validators, one)
		}
	}
	for _, err := range next.broken {
		s.o.Log.Error("Not active, from the console: " + err.Error() + ".")
	}
}
