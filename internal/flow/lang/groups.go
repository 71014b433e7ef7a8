package lang

import (
	"cmp"
	"errors"
	"maps"
	"math"
	"slices"
	"strings"
	"unsafe"

	"github.com/uniomq/unio/internal/lib/value"
)

// Groups collects the messages of a query with aggregates. It belongs to one goroutine at a time.
type Groups struct {
	statement *Statement
	byKeys    map[string]*Group
	bytes     int
	skipped   int64

	// These are the results of Evaluate that Commit has not added yet.
	pending []sample
	failure error
}

// A Group has the messages whose keys are equal.
type Group struct {
	keys  string       // This is an array in JSON.
	stats []statistics // It has one item for each aggregate.
}

// sample is what one result of a message adds to its group.
type sample struct {
	keys    string
	stats   []statistics
	skipped int64
}

// statistics summarize the arguments of one aggregate.
type statistics struct {
	count         int64
	min, max, sum float64
}

func (s *statistics) merge(other statistics) {
	switch {
	case other.count == 0:
	case s.count == 0:
		*s = other
	default:
		s.count, s.sum = s.count+other.count, s.sum+other.sum
		s.min, s.max = min(s.min, other.min), max(s.max, other.max)
	}
}

// result returns the value of an aggregate. It is undefined without numbers, and if the sum has
// overflowed.
func (s *statistics) result(function string) value.Value {
	switch {
	case function == "count":
		return value.OfInt(s.count)
	case s.count == 0:
		return value.Value{}
	case function == "min":
		return plainNumber(s.min)
	case function == "max":
		return plainNumber(s.max)
	case math.IsInf(s.sum, 0):
		return value.Value{}
	case function == "sum":
		return plainNumber(s.sum)
	}
	return plainNumber(min(max(s.sum/float64(s.count), s.min), s.max)) // Rounding may exceed them.
}

// plainNumber returns a whole number as an integer, so that 1.0 and 1 are written alike.
func plainNumber(f float64) value.Value {
	if f == math.Trunc(f) && math.Abs(f) <= 1<<53 {
		return value.OfInt(int64(f))
	}
	return value.OfFloat(f)
}

// NewGroups returns nil unless the statement has aggregates or GROUP BY.
func (s *Statement) NewGroups() *Groups {
	if s.aggregation == nil {
		return nil
	}
	g := &Groups{statement: s, byKeys: make(map[string]*Group)}
	if len(s.aggregation.keys) == 0 { // As in SQL, there is a row even without messages.
		g.groupOf("[]")
	}
	return g
}

// Columns returns the names of the values of a row. There are none after SELECT VALUE, whose rows
// have one value.
func (g *Groups) Columns() []string {
	if g.statement.aggregation.single {
		return nil
	}
	return g.statement.aggregation.names
}

// Size returns about how many bytes the groups take.
func (g *Groups) Size() int { return g.bytes }

// Skipped returns how many results had an argument of min, max, avg or sum that is neither a number
// nor null nor missing.
func (g *Groups) Skipped() int64 { return g.skipped }

// Evaluate applies the statement to a message, but not its FROM. The groups change only at Commit,
// so a caller can evaluate the message again with a larger budget. After an error, do not commit.
func (g *Groups) Evaluate(m *Message) error {
	g.pending, g.failure = g.pending[:0], nil
	if passes, err := g.statement.Check(m); !passes {
		return err
	}
	return g.statement.Run(m, func(o Output) error {
		return g.addSample(m, o.value.Get(operandsName).List())
	})
}

func (g *Groups) addSample(m *Message, operands []value.Value) error {
	a := g.statement.aggregation
	keys, arguments := operands[:len(a.keys)], operands[len(a.keys):]
	for i, key := range keys {
		if !key.Defined() {
			keys[i] = value.OfNull()
		} else if key.Kind() == value.Float && !key.IsBig() {
			keys[i] = cmp.Or(plainNumber(key.Float()), value.OfNull())
		}
	}
	text, err := m.Budget.AppendJSON(nil, value.OfArray(keys))
	if err != nil {
		return err
	}
	m.Budget.Alloc(1, len(text)+g.groupBytes())
	s := sample{keys: string(text), stats: make([]statistics, len(a.functions))}
	for i, function := range a.functions {
		v := arguments[i]
		if v.Kind() == value.Text && function != "count" {
			v = m.valueOfText(v)
		}
		switch f := v.Float(); {
		case !v.Defined():
		case function == "count" || v.IsNumber() && !math.IsInf(f, 0):
			s.stats[i] = statistics{1, f, f, f}
		default:
			s.skipped = 1
		}
	}
	if failure := arguments[len(a.functions)]; failure.Defined() && g.failure == nil {
		g.failure = errors.New(failure.Text())
	}
	g.pending = append(g.pending, s)
	return nil
}

// valueOfText returns the value of a payload such as 21.5 or nan, or the number in a text such as
// "21.5". Any other text stays as it is.
func (m *Message) valueOfText(text value.Value) value.Value {
	v := text
	if m.IsPayload(text.Text()) && m.root().Kind() != value.Undefined {
		v = m.root()
	}
	if v.Kind() != value.Text {
		return v
	}
	m.Budget.Spend(8)
	if number := value.Measurement(v.Text()); number.IsNumber() {
		return number
	}
	return v
}

// Commit adds the message of the last Evaluate. It returns why the argument of an aggregate has
// failed, if one has. The message still counts in the other aggregates.
func (g *Groups) Commit() error {
	for _, s := range g.pending {
		group := g.groupOf(s.keys)
		for i := range s.stats {
			group.stats[i].merge(s.stats[i])
		}
		g.skipped += s.skipped
	}
	clear(g.pending)
	g.pending = g.pending[:0]
	return g.failure
}

func (g *Groups) groupOf(keys string) *Group {
	group := g.byKeys[keys]
	if group == nil {
		group = &Group{keys, make([]statistics, len(g.statement.aggregation.functions))}
		g.byKeys[keys] = group
		g.bytes += len(keys) + g.groupBytes()
	}
	return group
}

// groupBytes returns about the memory of a group without the text of its keys.
func (g *Groups) groupBytes() int {
	const overhead = 96
	return overhead + len(g.statement.aggregation.functions)*int(unsafe.Sizeof(statistics{}))
}

// Sorted returns the groups in the ascending order of their keys. With newestFirst, the keys that
// are a time_bucket descend.
func (g *Groups) Sorted(newestFirst bool) []*Group {
	keysOf := make(map[*Group][]value.Value, len(g.byKeys))
	for _, group := range g.byKeys {
		keys := group.parseKeys()
		for i, key := range keys {
			if key.Kind() >= value.Array { // It would keep the index of the whole text in memory.
				keys[i] = value.OfArray(nil)
			} else if zoneArgument(g.statement.aggregation.keys[i].Expr) != nil {
				keys[i] = instantOf(key)
			}
		}
		keysOf[group] = keys
	}
	return slices.SortedFunc(maps.Values(g.byKeys), func(a, b *Group) int {
		x, y := keysOf[a], keysOf[b]
		for i := range min(len(x), len(y)) {
			order := compareKeys(x[i], y[i])
			if newestFirst && isTimeBucket(g.statement.aggregation.keys[i].Expr) {
				order = -order
			}
			if order != 0 {
				return order
			}
		}
		return strings.Compare(a.keys, b.keys)
	})
}

// parseKeys returns nothing if the keys are too long or too deep to be read again.
func (group *Group) parseKeys() []value.Value {
	keys, _ := value.Parse(group.keys)
	return keys.List()
}

// compareKeys orders values of different kinds by their kinds.
func compareKeys(a, b value.Value) int {
	if a.IsNumber() && b.IsNumber() {
		return cmp.Compare(a.Float(), b.Float())
	}
	return cmp.Or(cmp.Compare(a.Kind(), b.Kind()), strings.Compare(a.Text(), b.Text()))
}

// Row returns the values of a group's columns as JSON. It uses m only for its memory and budget. A
// column without a value is null, and so is one that fails after it has read such a value.
func (g *Groups) Row(m *Message, group *Group) (row []string, err error) {
	defer value.Contain(&err)
	a, operands := g.statement.aggregation, group.parseKeys()
	if len(operands) != len(a.keys) {
		return nil, errors.New("a key of GROUP BY is too long, or nested too deeply")
	}
	for i, function := range a.functions {
		operands = append(operands, group.stats[i].result(function))
	}
	m.Reset()
	m.Fields = value.OfArray(operands)
	e := m.begin(&a.context)
	for _, column := range a.columns {
		e.lacksInput = false
		v := column(e)
		if e.failed() && !e.lacksInput {
			return nil, e.err()
		}
		if e.failed() || !v.Defined() {
			v, e.problem = value.OfNull(), ""
		}
		text, err := m.Budget.AppendJSON(nil, v)
		if err != nil {
			return nil, err
		}
		m.Budget.Alloc(len(text), 1)
		row = append(row, string(text))
	}
	return row, nil
}
