package flow

import (
	"errors"

	"github.com/uniomq/unio/internal/flow/function"
	"github.com/uniomq/unio/internal/flow/syntax"
	"github.com/uniomq/unio/internal/flow/value"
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
	steps  int           // that are left

	// the first problem that ends the evaluation
	problem string
	where   place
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
}

// begin prepares the evaluation of a template for a result.
func (t *Template) begin(o Output) *env {
	e := &o.m.templates
	e.begin(o.m, t.profile, t.needs.slots, maxSteps)
	e.output = o.value
	return e
}

// hand counts a value that a target gets as it is.
func (e *env) hand(v value.Value) { e.m.written += len(v.Text()) + 16*v.Len() }

// begin prepares the evaluation of a statement.
func (m *Message) begin(s *Statement, steps int) *env {
	m.env.begin(m, s.profile, s.slots, steps)
	return &m.env
}

func (e *env) begin(m *Message, profile Profile, slots, steps int) {
	e.m, e.Message, e.Profile, e.steps, e.problem = m, m, profile, steps, ""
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
	switch {
	case e.problem == "":
		return nil
	case e.where.text == "":
		return errors.New(e.problem)
	}
	return syntax.ErrorAt(e.where.text, e.where.at, "%s", e.problem)
}

// fail ends the evaluation.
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

// spend counts steps.
func (e *env) spend(steps int) {
	if e.steps -= steps; e.steps < 0 {
		e.fail(place{}, "the statement takes too long for this message")
	}
}

// member returns a member of a value. In the profile emqx a text that is an object in JSON has
// members, too.
func (e *env) member(v value.Value, key string) value.Value {
	if v.Kind() == value.Text && e.Profile == syntax.EMQX {
		e.spend(len(v.Text()) / 64)
		v, _ = value.Parse(v.Text()) // undefined if it is not JSON
	}
	e.spend(1 + v.Len()/16)
	return v.Get(key)
}
