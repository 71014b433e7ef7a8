package lang

import (
	"strings"
	"time"

	"github.com/uniomq/unio/internal/flow/lang/function"
	"github.com/uniomq/unio/internal/flow/lang/syntax"
	"github.com/uniomq/unio/internal/lib/amount"
	"github.com/uniomq/unio/internal/lib/value"
)

// localOrigin is Monday, 3 January 2000, in seconds since 1970. As in TimescaleDB, the intervals of
// a time zone are counted from the midnight that begins this day there.
const localOrigin = 946_857_600

func isTimeBucket(x syntax.Expr) bool {
	call, ok := x.(*syntax.Call)
	return ok && strings.EqualFold(call.Name, "time_bucket")
}

// zoneArgument returns the time zone of a call of time_bucket, which is a text in quotes after the
// other arguments. It returns nil if there is none, or if x is something else.
func zoneArgument(x syntax.Expr) *syntax.Literal {
	call, ok := x.(*syntax.Call)
	if !ok || !isTimeBucket(call) || len(call.Args) < 2 {
		return nil
	}
	last, ok := call.Args[len(call.Args)-1].(*syntax.Literal)
	if !ok || last.Value.Kind() != value.Text {
		return nil
	}
	return last
}

// timeBucket compiles time_bucket(period, [time], [zone]), which is the start of an interval as a
// text.
func (c *compiler) timeBucket(x *syntax.Call) expression {
	const usage = "expected time_bucket('1h'), with a period in whole seconds such as '30s', " +
		"'15m' or '1d', which a time and a time zone such as 'Europe/Berlin' may follow"
	args := x.Args
	var zone *time.Location
	if name := zoneArgument(x); name != nil {
		args = args[:len(args)-1]
		zone, _ = function.LoadZone(name.Value.Text()) // It is nil if there is a problem.
		if zone == nil || name.Value.Text() == "" {
			return c.fail(name.Pos(), "unknown time zone %.40q: expected a name such as "+
				"'Europe/Berlin' or 'UTC'", name.Value.Text())
		}
	}
	if len(args) == 0 || len(args) > 2 {
		return c.fail(x.Pos(), usage)
	}
	literal, ok := args[0].(*syntax.Literal)
	if !ok {
		return c.fail(x.Pos(), usage)
	}
	period, err := amount.ParseDuration(literal.Value.Text())
	if err != nil || period < time.Second || period%time.Second != 0 {
		return c.fail(literal.Pos(), usage)
	}
	var timestamp expression = func(e *env) value.Value { return e.m.received() }
	if len(args) == 2 {
		timestamp = c.expression(args[1])
	}
	step, p := period.Milliseconds(), c.place(x.Pos())
	return func(e *env) value.Value {
		given := timestamp(e)
		at, ok := e.millisecondsOf(given)
		if !ok {
			return e.wrong(p, "time_bucket: expected a time since 1970, in seconds or a smaller "+
				"unit, not "+given.Kind().String())
		}
		start := time.UnixMilli(at - at%step).UTC()
		if zone != nil {
			e.Spend(int(period / (24 * time.Hour))) // A long interval has many changes of clocks.
			start = localStart(time.UnixMilli(at).In(zone), period)
		}
		return value.OfText(start.Format(time.RFC3339))
	}
}

// millisecondsOf converts a time since 1970. Its unit is the one in which it lies between 1973 and
// 5138: seconds, milliseconds, microseconds or nanoseconds. A smaller number is in milliseconds.
func (e *env) millisecondsOf(v value.Value) (milliseconds int64, ok bool) {
	if v.Kind() == value.Text {
		v, ok = e.ParseNumber(v.Text())
		if !ok {
			return 0, false
		}
	}
	size := v.Float()
	if !v.IsNumber() || size < 0 || size >= 1<<63 {
		return 0, false
	}
	whole := int64(size)
	if v.Kind() == value.Int {
		whole = v.Int() // A float has too few digits for nanoseconds.
	}
	switch {
	case size >= 1e17:
		return whole / 1e6, true
	case size >= 1e14:
		return whole / 1e3, true
	case size >= 1e11 || size < 1e8:
		return whole, true
	default:
		return whole * 1e3, true // Intervals begin at whole seconds.
	}
}

// localStart returns the start of the interval of a time, by the clocks of its zone.
//
// An interval lasts for as long as the clocks show a time within it, so a day can have 23 or 25
// hours. If the clocks skip its start, it begins when they change. If they are set back to its
// start, it goes on, unless it is an hour or shorter: an hour that is repeated is a new interval.
func localStart(at time.Time, period time.Duration) time.Time {
	wallStart := wallClockStart(at, period)
	for {
		_, offset := at.Zone()
		start := time.Unix(wallStart-int64(offset), 0).In(at.Location())
		changed, _ := at.ZoneBounds()
		if changed.IsZero() || start.After(changed) || start.Equal(changed) && period <= time.Hour {
			return start
		}
		at = changed.Add(-time.Second)
		if wallClockStart(at, period) != wallStart {
			return changed
		}
	}
}

// wallClockStart rounds what the local clocks show at a time down to a period. The result is in
// seconds since they showed the beginning of 1970.
func wallClockStart(at time.Time, period time.Duration) int64 {
	_, offset := at.Zone()
	wall, step := at.Unix()+int64(offset), int64(period/time.Second)
	elapsed := (wall - localOrigin) % step
	if elapsed < 0 {
		elapsed += step
	}
	return wall - elapsed
}

// instantOf returns a result of time_bucket as a number by which it can be sorted. The texts are
// out of order where the clocks are set back.
func instantOf(start value.Value) value.Value {
	at, err := time.Parse(time.RFC3339, start.Text())
	if err != nil {
		return start
	}
	return value.OfInt(at.Unix())
}
