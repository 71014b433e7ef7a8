package value

import (
	"errors"
	"fmt"
	"path"
	"runtime"
	"strings"
)

// What the work for one message may cost. A step is some tens of nanoseconds. The bytes are those
// of the values that are made.
const (
	MaxSteps = 20_000_000
	MaxBytes = 64 << 20
	// BriefSteps and BriefBytes are so little that any goroutine may spend them at any time.
	BriefSteps = 100_000
	BriefBytes = 4 << 20
)

// The reasons for which a Budget ends the work.
var (
	ErrSteps   = errors.New("the work for this message takes too long: over 20 million steps")
	ErrBytes   = errors.New("the work for this message needs more than 64 MiB of memory")
	ErrBrief   = errors.New("the work for this message is not brief")
	ErrStopped = errors.New("the work for this message was stopped")
)

// What some things cost.
const (
	// ItemBytes is the memory of an item, MemberBytes that of a member, and BodyBytes that of an
	// array or an object without them.
	ItemBytes   = 32
	MemberBytes = 48
	BodyBytes   = 128

	textPerStep    = 16   // bytes that are looked at one by one
	memoryPerStep  = 32   // bytes that are allocated
	comparePerStep = 256  // bytes that are compared
	hopsPerStep    = 8    // members or items that are passed over
	slowNumber     = 1000 // steps for a number whose digits need long arithmetic
)

// Budget counts the work for one message, and ends it at a limit. The zero Budget is unused. A nil
// Budget has no limit.
//
// Work ends by a panic, because it may be deep in a library that has no other way out. So whoever
// begins work defers [Contain].
type Budget struct {
	// Brief ends the work after BriefSteps or BriefBytes.
	Brief bool
	// Stop ends work that is not brief, when it is closed.
	Stop <-chan struct{}
	// ByteLimit lowers MaxBytes, but not below BriefBytes. 0 leaves it as it is.
	ByteLimit int64

	steps, bytes int64
	polled       int64 // steps when Stop was last looked at
}

// ended is the panic of a Budget.
type ended struct{ error }

// Contain turns a panic into an error: the end of a [Budget], or a fault of the program. It must be
// deferred itself.
func Contain(err *error) {
	if p := recover(); p != nil {
		*err = Caught(p)
	}
}

// Ended reports whether a panic is that of a Budget.
func Ended(p any) bool {
	_, ok := p.(ended)
	return ok
}

// Caught returns the error for a panic that is being recovered, with the place of a fault.
func Caught(p any) error {
	if e, ok := p.(ended); ok {
		return e.error
	}
	var calls [16]uintptr
	frames := runtime.CallersFrames(calls[:runtime.Callers(3, calls[:])])
	f, more := frames.Next()
	for more && strings.HasPrefix(f.Function, "runtime.") {
		f, more = frames.Next()
	}
	return fmt.Errorf("a fault in Unio, please report it: %.200s (%s:%d)",
		fmt.Sprint(p), path.Base(f.File), f.Line)
}

// End ends the work with an error, as a limit does.
func (*Budget) End(err error) { panic(ended{err}) }

// Reset forgets what was spent.
func (b *Budget) Reset() { b.steps, b.bytes, b.polled = 0, 0, 0 }

// Shorten leaves brief work at most so many more steps. The others count as spent.
func (b *Budget) Shorten(steps int64) { b.steps = max(b.steps, BriefSteps-steps) }

// Spent returns the steps that were spent, and the bytes that are in use.
func (b *Budget) Spent() (steps, bytes int64) { return b.steps, b.bytes }

// Spend counts steps.
func (b *Budget) Spend(steps int) {
	if b != nil {
		if b.steps += int64(steps); b.steps > BriefSteps {
			b.check()
		}
	}
}

// SpendProduct counts the steps of work that grows with two sizes: x * y / perStep.
func (b *Budget) SpendProduct(x, y, perStep int) {
	b.Spend(int(min(int64(x)*int64(y)/int64(perStep), MaxSteps+1)))
}

// Scan counts that the bytes of a text are looked at.
func (b *Budget) Scan(text string) { b.Spend(len(text) / textPerStep) }

// Alloc counts the memory for n things of a size, before they are made.
func (b *Budget) Alloc(n, size int) {
	if b != nil {
		bytes := int64(n) * int64(size)
		b.bytes += bytes
		b.steps += bytes / memoryPerStep
		if b.bytes > BriefBytes || b.steps > BriefSteps {
			b.check()
		}
	}
}

// Hold counts memory that is in use until Free, without the steps to fill it.
func (b *Budget) Hold(bytes int64) {
	if b != nil {
		if b.bytes += bytes; b.bytes > BriefBytes {
			b.check()
		}
	}
}

// Free says that memory is not needed any more.
func (b *Budget) Free(bytes int64) {
	if b != nil {
		b.bytes -= bytes
	}
}

// FreeAll says that no value that was made so far is needed any more.
func (b *Budget) FreeAll() { b.bytes = 0 }

// check looks at work that is not brief any more.
func (b *Budget) check() {
	switch {
	case b.Brief:
		panic(ended{ErrBrief})
	case b.bytes > MaxBytes:
		panic(ended{ErrBytes})
	case b.ByteLimit > 0 && b.bytes > max(b.ByteLimit, BriefBytes):
		panic(ended{fmt.Errorf("the work for this message needs more than %d MiB of memory, "+
			"which is its share of memory_limit", max(b.ByteLimit, BriefBytes)>>20)})
	case b.steps > MaxSteps:
		panic(ended{ErrSteps})
	case b.steps-b.polled > BriefSteps:
		b.polled = b.steps
		select {
		case <-b.Stop:
			panic(ended{ErrStopped})
		default:
		}
	}
}

// Read counts one pass over a value and all that it contains. A value that is in it twice counts
// twice.
func (b *Budget) Read(v Value) {
	body := v.body()
	switch {
	case v.kind == Float:
		b.Digits(v.Float(), v.length)
	case body == nil:
		b.Spend(1 + v.length/textPerStep)
	case body.nodes != nil:
		n := &body.nodes[v.bits]
		b.Spend(int(n.next-uint32(v.bits)) + int(n.end-n.start)/textPerStep)
	default:
		b.Spend(1 + len(body.keys))
		for _, key := range body.keys {
			b.Scan(key)
		}
		for _, item := range body.items {
			b.Read(item)
		}
	}
}

// Digits counts that a number is read from so many digits, or is written. That takes a thousand
// times as long if it is very large, very small or very exact.
func (b *Budget) Digits(f float64, digits int) {
	const usual = 24
	if f = max(f, -f); digits > usual || f > 1e40 || f != 0 && f < 1e-40 {
		b.Spend(slowNumber + digits/4)
	} else {
		b.Spend(4)
	}
}

// Made counts the memory of a value that was just made, without the values in it.
func (b *Budget) Made(v Value) {
	if body := v.body(); body == nil {
		b.Alloc(v.length, 1)
	} else if body.nodes == nil {
		b.Alloc(1, BodyBytes+ItemBytes*len(body.items)+(MemberBytes-ItemBytes)*len(body.keys))
	}
}

// Get is [Value.Get], counted.
func (b *Budget) Get(v Value, key string) Value {
	return v.get(b, key)
}

// Index is [Value.Index], counted.
func (b *Budget) Index(v Value, i int64) Value {
	if i > 0 && i < int64(v.Len()) && !v.flat() {
		b.Spend(int(i) / hopsPerStep)
	}
	return v.Index(i)
}

// List is [Value.List], counted.
func (b *Budget) List(v Value) []Value {
	b.Alloc(v.Len(), ItemBytes)
	return v.List()
}

// Parse is [Parse], counted. So is what it takes to read the values later.
func (b *Budget) Parse(text string) (Value, error) {
	b.Alloc(1, 2*BodyBytes)
	var d Document
	if !d.ParseWithin(b, text) {
		return Value{}, d.Err()
	}
	return d.Root(), nil
}

// AppendJSON is [Value.AppendJSON], counted.
func (b *Budget) AppendJSON(dst []byte, v Value) ([]byte, error) {
	b.Read(v)
	out, err := v.AppendJSON(dst)
	if err != nil {
		b.Spend(MaxOutput / textPerStep)
	}
	b.Alloc(len(out)-len(dst), 1)
	return out, err
}
