// Package function has the functions of flows: those of AWS IoT and EMQX, and some of Unio's own.
//
// manual.txt says how each function is called and what it does, with an example. The manual is made
// from that, and a test evaluates the examples.
//
// The package does no I/O and reads no clock. What would be the current time is the time at which
// the broker has received the message. So a flow gives the same result when it is repeated.
package function

import (
	"strings"
	"sync"

	"github.com/uniomq/unio/internal/flow/lang/schema"
	"github.com/uniomq/unio/internal/flow/lang/syntax"
	"github.com/uniomq/unio/internal/lib/value"
)

// MaxText is the length of the longest text that a function returns, in bytes.
const MaxText = 1 << 20

// mostCopies is how many copies of a text a call needs at most, whatever its effort is.
const mostCopies = 8

// Function is a function of the language.
type Function struct {
	Name string
	// These are from manual.txt: the parameters, a sentence or more, a call, and its value as JSON.
	// The value is "" if it is undefined, or different each time.
	Params, Doc, Example, Result string

	Only   Only // the profile that knows the function, if not all do
	Random bool // it returns something else each time, so a condition cannot use it

	Births  bool // it needs the births of Sparkplug
	Shadows bool // it reads the shadow of a thing

	// A call counts as one pass over its arguments, a copy of them, and its result. effort says how
	// many times as much the texts among the arguments cost; 0 is 1. A function whose work grows
	// faster than its arguments counts the rest itself.
	effort int
	// picks says that the function only looks at a part of its arguments, and returns nothing new.
	// It counts all of its work itself.
	picks bool

	// takes has a letter for each parameter, see [Env.Convert]. Those after ? may be left out,
	// and the one before * may be repeated.
	takes string
	call  func(e *Env, a []value.Value) (result value.Value, wrong string)
	// prepare turns an argument into something that takes long to make, such as a regular
	// expression. If the argument is constant, that is done when the flow is loaded.
	prepare  func(v value.Value) (prepared any, wrong string)
	prepares int // the number of that argument, from 1
	// weigh returns about how many bytes the result of prepare has; nil: few
	weigh func(text string) int
	// pattern is the number of the argument that is the pattern of a time, from 1
	pattern int
}

// Only says which profile knows a function.
type Only uint8

// The zero Only means that all profiles know it.
const (
	OnlyEMQX Only = iota + 1
	OnlyAWS
)

// In reports whether a profile knows the function.
func (f *Function) In(p syntax.Profile) bool {
	switch f.Only {
	case OnlyEMQX:
		return p.Dialect() == syntax.EMQX
	case OnlyAWS:
		return p == syntax.AWS
	default:
		return true
	}
}

// Group is a part of the manual.
type Group struct {
	Title     string
	Functions []Function
}

// Groups returns all functions, as the manual lists them.
var Groups = sync.OnceValue(func() []Group {
	groups := []Group{
		{"The message", messageFunctions},
		{"Numbers", numberFunctions},
		{"Strings", textFunctions},
		{"Regular expressions", patternFunctions},
		{"Arrays and objects", arrayFunctions},
		{"Types", typeFunctions},
		{"Time", timeFunctions},
		{"Encodings and hashes", encodingFunctions},
		{"Binary formats", schemaFunctions},
		{"Things", thingFunctions},
		{"Bits", bitFunctions},
		{"Random values", randomFunctions},
	}
	describe(groups)
	return groups
})

// byName returns the functions by their names in lower case.
var byName = sync.OnceValue(func() map[string][]*Function {
	all := map[string][]*Function{}
	for _, g := range Groups() {
		for i := range g.Functions {
			f := &g.Functions[i]
			name := strings.ToLower(f.Name)
			all[name] = append(all[name], f)
		}
	}
	return all
})

// Find returns the function with a name, or nil. Case does not count.
func Find(name string, p syntax.Profile) *Function {
	for _, f := range byName()[strings.ToLower(name)] {
		if f.In(p) {
			return f
		}
	}
	return nil
}

// Names returns the names of all functions that a profile knows, in lower case.
func Names(p syntax.Profile) []string {
	var names []string
	for name := range byName() {
		if Find(name, p) != nil {
			names = append(names, name)
		}
	}
	return names
}

// Source is the message that a statement works on.
type Source interface {
	// Attribute returns an attribute by its name in EMQX, such as clientid.
	Attribute(name string) value.Value
	// Schema returns the schema with a name, or nil.
	Schema(name string) *schema.Schema
	// Parse returns the value that a text is in JSON, or undefined.
	Parse(text string) value.Value
	// IsPayload reports whether a text is the payload, and NoFields why that is not JSON.
	IsPayload(text string) bool
	NoFields() string
	// FindBirth returns the birth of Sparkplug that applies. kept is false if nobody keeps births.
	FindBirth() (birth schema.Birth, kept bool)
	// FindShadow returns the document of a shadow, or "" if there is none. It may end the work.
	FindShadow(thing, name string) string
}

// Env is what a function can use besides its arguments.
type Env struct {
	*value.Budget
	Profile  syntax.Profile
	Message  Source
	Prepared any // what [Function.Prepare] has returned for this call, or nil
}

// Accepts reports whether the function can be called with n arguments.
func (f *Function) Accepts(n int) bool {
	required, _, optional := strings.Cut(f.takes, "?")
	if strings.HasSuffix(f.takes, "*") {
		return n >= len(strings.Trim(required, "*"))
	}
	if !optional {
		return n == len(f.takes)
	}
	return n >= len(required) && n <= len(f.takes)-1
}

// kind returns the letter for an argument, counted from 0.
func (f *Function) kind(i int) byte {
	takes := f.takes
	if question := strings.IndexByte(takes, '?'); question >= 0 && i >= question {
		i++
	}
	if last := len(takes) - 1; takes[last] == '*' && i >= last {
		i = last - 1
	}
	return takes[i]
}

// TakesText reports whether an argument, counted from 0, must be a text.
func (f *Function) TakesText(i int) bool { return f.kind(i) == 't' }

// Wants returns a letter for each of n arguments, see [Env.Convert].
func (f *Function) Wants(n int) string {
	letters := make([]byte, n)
	for i := range letters {
		letters[i] = f.kind(i)
	}
	return string(letters)
}

// Convert returns an argument as the function wants it. If that is impossible, wrong says what was
// expected.
func (e *Env) Convert(letter byte, v value.Value) (converted value.Value, wrong string) {
	switch letter {
	case 't': // a text
		if v.Kind() == value.Text {
			return v, ""
		}
		if s, ok := e.convertText(v); ok {
			return value.OfText(s), ""
		}
		return v, "expected a text"
	case 'n': // a number
		if v, ok := e.NumberOf(v); ok {
			return v, ""
		}
		return v, "expected a number"
	case 'i': // an integer
		if v, ok := e.convertInt(v); ok {
			return v, ""
		}
		if v.IsBig() {
			return v, "expected an integer of 64 bits with a sign"
		}
		return v, "expected an integer"
	case 'a':
		if v.Kind() != value.Array {
			return v, "expected an array"
		}
	case 'o':
		if v.Kind() != value.Object {
			return v, "expected an object"
		}
	}
	return v, "" // 'v': any value
}

// Prepare prepares a constant argument, counted from 0. It returns nil if there is nothing to do.
func (f *Function) Prepare(i int, v value.Value) (prepared any, wrong string) {
	if f.prepare == nil || f.prepares != i+1 {
		return nil, ""
	}
	return f.prepare(v)
}

// Doubt returns why a call never has a result with a constant argument, counted from 0, or "".
func (f *Function) Doubt(i int, v value.Value) (wrong string) {
	if f.pattern == i+1 {
		_, wrong = new(Env).letterFormat(v.Text())
	}
	return wrong
}

// PreparedSize returns about how many bytes it takes to prepare a constant argument.
func (f *Function) PreparedSize(i int, v value.Value) int {
	if f.weigh == nil || f.prepares != i+1 {
		return 0
	}
	return f.weigh(v.Text())
}

// Call calls the function with converted arguments. If there is no result, wrong says why.
func (f *Function) Call(e *Env, a []value.Value) (result value.Value, wrong string) {
	if f.picks {
		return f.call(e, a)
	}
	return f.counted(e, a)
}

func (f *Function) counted(e *Env, a []value.Value) (result value.Value, wrong string) {
	effort, held := max(f.effort, 1), int64(0)
	for _, v := range a {
		if v.Kind() <= value.Int {
			continue
		}
		e.Read(v)
		if effort > 1 {
			e.SpendProduct(len(v.Text()), effort, 16)
		}
		held += int64(len(v.Text()))*int64(min(effort, mostCopies)) + int64(v.Len())*value.ItemBytes
	}
	e.Hold(held)
	result, wrong = f.call(e, a)
	e.Free(held)
	if result.Kind() >= value.Text {
		e.Made(result)
	} else if wrong == textTooLong {
		e.Spend(MaxText / 16)
	}
	return result, wrong
}

// text returns a text, if it is not too long.
func text(s string) (value.Value, string) {
	if len(s) > MaxText {
		return tooLong()
	}
	return value.OfText(s), ""
}

const textTooLong = "the result is longer than 1 MiB"

func tooLong() (value.Value, string) { return value.Value{}, textTooLong }

// wrong returns no result.
func wrong(why string) (value.Value, string) { return value.Value{}, why }
