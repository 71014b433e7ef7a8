package lang

import (
	"errors"

	"github.com/uniomq/unio/internal/flow/lang/function"
	"github.com/uniomq/unio/internal/flow/lang/syntax"
	"github.com/uniomq/unio/internal/lib/value"
)

// expression returns the value of a part of a statement.
type expression func(e *env) value.Value

// env is where a statement is evaluated: what it has found out so far for one message. Its memory
// is used again for the next statement.
type env struct {
	function.Env
	m      *Message
	slots  []slot
	stack  []value.Value // arguments of the functions that are being called
	output value.Value   // what the names of a template are members of

	// the first problem that ends the evaluation
	problem string
	where   place

	// lacksInput is set when a column of a group has read a key, an aggregate or another column
	// that has no value.
	lacksInput bool
}

// slot keeps a value that is needed more than once, such as that of a variable.
type slot struct {
	value value.Value
	known bool
}

// place is a place in a statement.
type place struct {
	text string
	at   int
}

// needs is what the evaluation of a statement or of a template needs.
type needs struct {
	slots int
	// steps is how many values, names and operators there are. They are counted before they run, so
	// an operator counts only what grows with its values.
	steps int
}

// begin prepares the evaluation of a template for a result.
func (t *Template) begin(o Output) *env {
	e := &o.m.templates
	e.begin(o.m, t.profile, t.needs.slots)
	steps := t.needs.steps
	for i := range t.parts { // texts are looked at for escaping
		steps += 4 + len(t.parts[i].text)/8
	}
	e.Spend(steps)
	e.output = o.value
	return e
}

// hand counts a value that a target gets as it is.
func (e *env) hand(v value.Value) {
	before, _ := e.Spent()
	e.Read(v)
	after, _ := e.Spent()
	if v.Len() > 0 { // the target may write it as JSON
		e.Alloc(int(after-before), 8)
	}
	e.m.written += len(v.Text()) + 16*v.Len()
}

// begin prepares the evaluation of a statement.
func (m *Message) begin(s *Statement) *env {
	m.env.begin(m, s.profile, s.needs.slots)
	m.ingested = s.ingests
	m.Budget.FreeAll() // the values of the statement before are gone
	m.Budget.Spend(s.needs.steps)
	return &m.env
}

// begin is short enough to be inlined: most conditions have nothing to prepare.
func (e *env) begin(m *Message, profile Profile, slots int) {
	if e.Profile = profile; e.m != m || slots|len(e.problem)|len(e.stack) != 0 {
		e.prepare(m, slots)
	}
}

func (e *env) prepare(m *Message, slots int) {
	e.m, e.Message, e.Budget, e.problem = m, m, &m.Budget, ""
	if slots > cap(e.slots) {
		e.slots = make([]slot, slots)
	}
	e.slots = e.slots[:slots]
	clear(e.slots)
	e.stack = e.stack[:0]
}

func (e *env) failed() bool { return e.problem != "" }

// err returns the problem that has ended the evaluation, or nil.
func (e *env) err() error {
	if e.problem == "" {
		return nil
	}
	if e.where.text == "" {
		return errors.New(e.problem)
	}
	return syntax.ErrorAt(e.where.text, e.where.at, "%s", e.problem)
}

// fail ends the evaluation, unless there is no problem.
func (e *env) fail(p place, problem string) value.Value {
	if e.problem == "" {
		e.problem, e.where = problem, p
	}
	return value.Value{}
}

// wrong handles an operation that has no result: in the profile emqx it ends the evaluation, in aws
// the result is undefined.
func (e *env) wrong(p place, why string) value.Value {
	if e.Profile == syntax.AWS {
		return value.Value{}
	}
	return e.fail(p, why)
}

// member returns a member of a value. In the profile emqx a text that is an object in JSON has
// members, too.
func (e *env) member(v value.Value, key string) value.Value {
	return e.Get(e.opened(v), key)
}

// opened returns what a text is in JSON, in the profile emqx. It is an error if the text is the
// payload, and is not JSON.
func (e *env) opened(v value.Value) value.Value {
	if v.Kind() != value.Text || e.Profile.Dialect() != syntax.EMQX {
		return v
	}
	inner := e.m.Parse(v.Text())
	if inner.Kind() == value.Undefined && e.m.IsPayload(v.Text()) && !e.failed() {
		return e.fail(place{}, e.m.NoFields())
	}
	return inner
}
