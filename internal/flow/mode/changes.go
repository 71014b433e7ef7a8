package mode

import (
	"bytes"
	"encoding/binary"
	"math"

	"github.com/uniomq/unio/internal/lib/value"
)

// For changes, entry.state is the last value that has passed. For throttle, entry.since is the
// start of the interval, and entry.held has the value and the origin that pass at its end.

// addSelected handles an input for changes, throttle, or both.
func (t *Table) addSelected(e *entry, in Input, at int64) {
	within := tolerance{t.settings.Deadband, in.BareNumber}
	switch {
	case t.settings.Changes && e.state != nil && !differ(e.state, in.Value, within):
		if e.held == nil {
			return
		}
		e.held = nil // The actions have the newest value already.
	case e.isThrottled:
		t.scratch = appendBytes(appendTime(t.scratch[:0], at), in.Value)
		t.scratch = append(t.scratch, in.Origin...)
		e.held = assign(e.held, t.scratch)
	default:
		t.pass(e, Result{Time: at, Value: in.Value, Origin: in.Origin}, t.clock)
	}
	t.journal.touch(e)
}

// pass yields a result, and begins an interval of throttle.
func (t *Table) pass(e *entry, r Result, now int64) {
	r.Shape, r.Key = Selected, e.key
	t.yield(r)
	if t.settings.Changes {
		e.state = assign(e.state, r.Value)
	}
	e.isThrottled, e.since, e.held = t.settings.Throttle > 0, now, nil
}

// endInterval passes the value that throttle has held back, if there is one.
func (t *Table) endInterval(e *entry, now int64) {
	switch {
	case e.held != nil:
		held := scanner{rest: e.held}
		r := Result{IsTimed: true, Time: held.time()}
		r.Value = held.bytes()
		r.Origin = held.rest
		t.pass(e, r, now)
	case t.settings.Changes:
		e.isThrottled = false
	default:
		e.isRemoved = true
	}
}

// selectedSize returns the most that changes and throttle remember after an input.
func (t *Table) selectedSize(in Input) (size int, _ error) {
	if t.settings.Throttle > 0 {
		size = len(in.Value) + len(in.Origin)
		if size > MaxStateBytes {
			return 0, ErrStateSize
		}
		size += 2 * binary.MaxVarintLen64
	}
	if t.settings.Changes {
		size += len(in.Value)
	}
	return size, nil
}

// A tolerance says by how much numbers must differ.
type tolerance struct {
	deadband   float64
	bareNumber []byte // This is Input.BareNumber of the newer value.
}

// differ reports whether a value y differs from an older one. The tolerance applies to numbers at
// any depth.
func differ(x, y Packed, within tolerance) bool {
	switch {
	case bytes.Equal(x, y):
		return false
	case x.tag() == tagObject && y.tag() == tagObject:
		return objectsDiffer(x, y, within)
	case x.tag() == tagArray && y.tag() == tagArray:
		return arraysDiffer(x, y, within)
	case x.isMissing() && y.isMissing():
		return false
	}
	a, b, deadband := x.number(), y.number(), within.deadband
	if deadband > 0 {
		isBare := y.equalsText(within.bareNumber)
		a, b = x.measurement(isBare), y.measurement(isBare)
	}
	if !a.IsNumber() || !b.IsNumber() {
		return true
	}
	if deadband == 0 {
		return !value.Equal(a, b)
	}
	// In binary, 0.4 - 0.1 is a little more than 0.3.
	const epsilon = 0x1p-52
	largest := min(max(math.Abs(a.Float()), math.Abs(b.Float())), math.MaxFloat64)
	return math.Abs(a.Float()-b.Float()) > deadband+2*epsilon*largest
}

func arraysDiffer(x, y Packed, within tolerance) bool {
	xs, ys := scanner{rest: x[1:]}, scanner{rest: y[1:]}
	for xs.more() && ys.more() {
		if differ(xs.bytes(), ys.bytes(), within) {
			return true
		}
	}
	return xs.more() || ys.more()
}

// objectsDiffer ignores the order of the members, but is fastest if it is the same.
func objectsDiffer(x, y Packed, within tolerance) bool {
	xs, ys := scanner{rest: x[1:]}, scanner{rest: y[1:]}
	for xs.more() && ys.more() {
		if !bytes.Equal(xs.bytes(), ys.bytes()) {
			return shuffledObjectsDiffer(x, y, within)
		}
		if differ(xs.bytes(), ys.bytes(), within) {
			return true
		}
	}
	return xs.more() || ys.more()
}

func shuffledObjectsDiffer(x, y Packed, within tolerance) bool {
	xs, ys := x.byName(), y.byName()
	for name, member := range xs {
		other, found := ys[name]
		if !found || differ(member, other, within) {
			return true
		}
	}
	return len(xs) != len(ys)
}

func (p Packed) byName() map[string]Packed {
	all := make(map[string]Packed)
	for name, member := range p.members() {
		all[string(name)] = member
	}
	return all
}
