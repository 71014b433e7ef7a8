// Package lang is the language of flows: SQL over messages. A statement says which messages it is
// about, and what it makes of each of them.
//
//	s, err := flow.Parse(`SELECT payload.temp AS t FROM "plant/#" WHERE t > 30`, flow.Unio)
//	if s.Match(m) {
//		err = s.Run(m, func(o flow.Output) error { ... })
//	}
//
// Statements have the syntax and the rules of AWS IoT or of EMQX, by their [Profile]. What
// comments say of the profile emqx holds for the default too, unless they name both. Package syntax
// reads statements, package value has the values, and package function the functions.
//
// The package does no I/O, starts no goroutine and reads no clock. Statements and Templates never
// change, so many goroutines may use them. A [Message] belongs to one goroutine at a time. It keeps
// what was decoded for all statements that work on it.
//
// All work for a Message is counted in its [value.Budget]. The end of that is an error, and so is a
// panic.
package lang

import (
	"cmp"
	"slices"

	"github.com/uniomq/unio/internal/flow/lang/syntax"
	"github.com/uniomq/unio/internal/lib/value"
	"github.com/uniomq/unio/topic"
)

// Profile says whose rules a statement follows.
type Profile = syntax.Profile

// The profiles.
const (
	Unio = syntax.Unio // the default
	EMQX = syntax.EMQX
	AWS  = syntax.AWS
)

// Statement is a statement that can be applied to messages.
type Statement struct {
	profile    Profile
	text       string
	topics     []string
	schemas    []string
	warnings   []error
	ingests    bool // it has no FROM
	sparkplug  bool
	shadows    bool
	attributes bool
	where      condition // nil: all messages match
	variables  map[string]variable
	needs      needs

	// array is the array that FOREACH goes through; nil in a SELECT
	array  expression
	item   int       // the slot of the item; the slots after it are made anew for each item
	incase condition // nil: all items match
	// the steps of INCASE, and of the rest of what is done for an item
	incaseSteps, resultSteps int
	result                   selection
	whole                    bool // the result is the payload as it is

	aggregation *aggregation // It is nil except in a query with aggregates.
}

// Topics returns the topic filters of FROM.
func (s *Statement) Topics() []string { return s.topics }

// IngestTopics is how the topics of Basic Ingest begin in AWS IoT. The name of a rule follows.
const IngestTopics = "$aws/rules/"

// HasFrom reports whether the statement has a FROM.
func (s *Statement) HasFrom() bool { return !s.ingests }

// Named returns the statement for a flow. Without FROM it takes what is published to
// $aws/rules/NAME and below.
func (s *Statement) Named(flow string) *Statement {
	if s == nil || !s.ingests {
		return s
	}
	named := *s
	named.topics = []string{IngestTopics + flow + "/#"}
	return &named
}

// Warnings returns the parts of the statement that never have a value or a message.
func (s *Statement) Warnings() []error { return s.warnings }

// NeedsBirths reports whether the statement decodes Sparkplug B: see [Message.Birth].
func (s *Statement) NeedsBirths() bool { return s.sparkplug }

// NeedsShadows reports whether the statement reads shadows: see [Message.Shadow].
func (s *Statement) NeedsShadows() bool { return s.shadows }

// NeedsClientAttrs reports whether the statement reads [Message.ClientAttrs].
func (s *Statement) NeedsClientAttrs() bool { return s.attributes }

// Text returns the statement as it was written.
func (s *Statement) Text() string { return s.text }

// Schemas returns the names of the schemas that the statement uses.
func (s *Statement) Schemas() []string { return s.schemas }

// Always reports whether each message has a result.
func (s *Statement) Always() bool { return s.where == nil && s.array == nil }

// FieldNames returns the names that the statement itself gives to the members of its results. A *
// may add others.
func (s *Statement) FieldNames() (names []string) {
	for _, c := range s.result.columns {
		if !c.merge {
			names = append(names, c.path[0])
		}
	}
	return names
}

// NestedFields returns the paths of the selected fields that are below another one in the result,
// such as payload.temp without AS.
func (s *Statement) NestedFields() (paths [][]string) {
	for _, c := range s.result.columns {
		if !c.merge && len(c.path) > 1 {
			paths = append(paths, c.path)
		}
	}
	return paths
}

// Profile returns the profile that the statement follows.
func (s *Statement) Profile() Profile { return s.profile }

// Takes reports whether a topic is one of those of FROM.
func (s *Statement) Takes(name string) bool {
	name = presentTopic(name)
	return slices.ContainsFunc(
		s.topics,
		func(filter string) bool { return topic.Match(filter, name) },
	)
}

// Match reports whether a message fulfils the condition of WHERE. It does not look at the topic. A
// condition that cannot be decided is not fulfilled, see [Statement.Check].
func (s *Statement) Match(m *Message) bool {
	matches, _ := s.Check(m)
	return matches
}

// Check does the same as Match, and says why a condition cannot be decided.
func (s *Statement) Check(m *Message) (matches bool, err error) {
	if m.Event != "" && s.profile != EMQX && m.isOnlyForEMQX() {
		return false, nil
	}
	if s.where == nil {
		return true, nil
	}
	returned := false // publishers wait for this, and to ask recover takes time
	defer func() {
		if !returned {
			err = value.Caught(recover())
		}
	}()
	e := m.begin(s)
	t := s.where(e)
	if returned = true; e.failed() {
		return false, e.err()
	}
	return t == yes, nil
}

// Run calls emit for each result that the statement has for a message: once for a SELECT, and for
// each item that fulfils INCASE for a FOREACH. It does not look at the condition of WHERE. It stops
// at the first error of emit, and returns it. A panic of emit is an error, too.
func (s *Statement) Run(m *Message, emit func(Output) error) (err error) {
	defer value.Contain(&err)
	e := m.begin(s)
	if s.array == nil {
		return s.emit(e, emit)
	}
	array := e.opened(s.array(e))
	for item := range array.Items() {
		e.Spend(2 + s.incaseSteps + len(e.slots[s.item:])/8)
		e.slots[s.item] = slot{value: item, known: true}
		clear(e.slots[s.item+1:])
		if s.incase != nil && s.incase(e) != yes {
			continue
		}
		e.Spend(s.resultSteps)
		if err := s.emit(e, emit); err != nil {
			return err
		}
	}
	return e.err()
}

// Results returns what Run emits, as JSON. Together they have at most value.MaxOutput bytes.
func (s *Statement) Results(m *Message) (all []string, err error) {
	size := 0
	err = s.Run(m, func(o Output) error {
		text, err := o.AppendJSON(nil)
		if size += len(text); err != nil || size > value.MaxOutput {
			return cmp.Or(err, value.ErrOutput)
		}
		m.Budget.Alloc(1, value.ItemBytes)
		all = append(all, string(text))
		return nil
	})
	return all, err
}

func (s *Statement) emit(e *env, emit func(Output) error) error {
	o := Output{m: e.m, profile: s.profile, whole: s.whole}
	if !s.whole {
		o.value = s.result.build(e)
	}
	if err := e.err(); err != nil {
		return err
	}
	return emit(o)
}

// Output is a result of a statement. It is valid until the function that gets it returns.
type Output struct {
	m       *Message
	profile Profile
	value   value.Value
	whole   bool
}

// Value returns the result.
func (o Output) Value() value.Value {
	if !o.whole {
		return o.value
	}
	if v := o.m.root(); v.Kind() != value.Undefined {
		return v
	}
	return o.m.Attribute("payload")
}

// AppendJSON appends the result as JSON. If the statement selects the payload as it is, that is
// appended, even if it is not JSON.
func (o Output) AppendJSON(dst []byte) (text []byte, _ error) {
	defer func() { o.m.written += len(text) - len(dst) }()
	switch {
	case o.whole:
		return append(dst, o.m.Payload...), nil
	case o.value.Kind() == value.Undefined:
		return dst, nil
	default:
		return o.m.Budget.AppendJSON(dst, o.value)
	}
}

// Expression is a single expression, without a statement around it.
type Expression struct {
	statement Statement
	read      expression
}

// ParseExpression reads an expression.
func ParseExpression(text string, profile Profile) (*Expression, error) {
	return (*Quota)(nil).ParseExpression(text, profile)
}

// ParseExpression reads an expression.
func (q *Quota) ParseExpression(text string, profile Profile) (_ *Expression, err error) {
	defer value.Contain(&err)
	tree, err := syntax.ParseExpression(text, profile)
	if err != nil {
		return nil, err
	}
	c := compiler{text: text, profile: profile, quota: q}
	x := &Expression{read: c.expression(tree)}
	if c.err != nil {
		return nil, c.err
	}
	x.statement = Statement{
		profile: profile, text: text, needs: c.needs, attributes: c.attributes, shadows: c.shadows,
	}
	return x, nil
}

// NeedsShadows is like [Statement.NeedsShadows].
func (x *Expression) NeedsShadows() bool { return x.statement.shadows }

// NeedsClientAttrs is like [Statement.NeedsClientAttrs].
func (x *Expression) NeedsClientAttrs() bool { return x.statement.attributes }

// Eval returns the value of the expression for a message.
func (x *Expression) Eval(m *Message) (_ value.Value, err error) {
	defer value.Contain(&err)
	e := m.begin(&x.statement)
	v := x.read(e)
	e.Read(v) // as the caller will
	return v, e.err()
}
