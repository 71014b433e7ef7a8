package function

import (
	"math"
	"strings"
	"time"
	_ "time/tzdata" // Windows and small containers have no time zones that package time can read.

	"github.com/uniomq/unio/internal/lib/value"
)

var timeFunctions = []Function{
	{Name: "timestamp", takes: "", call: millis},
	{Name: "first_received_at", takes: "", call: attribute("first_received_at")},
	{Name: "now_timestamp", takes: "?t", call: nowTimestamp},
	{Name: "now_rfc3339", takes: "?t", call: nowText},
	{Name: "unix_ts_to_rfc3339", takes: "i?t", call: timestampText},
	{Name: "rfc3339_to_unix_ts", takes: "t?t", call: textTimestamp},
	{Name: "format_date", takes: "tvt?i", call: formatDate},
	{Name: "date_to_unix_ts", takes: "tvt?t", call: parseDate},
	{Name: "timezone_to_offset_seconds", takes: "v", call: offsetSeconds},
	{Name: "timezone_to_second", takes: "v", call: offsetSeconds},
	{Name: "parse_time", takes: "ti?t", call: formatTime, prepare: zone, prepares: 3, pattern: 1},
	{Name: "time_to_epoch", takes: "tt", call: parseTime, pattern: 2},
}

// now returns when the broker has received the message.
func (e *Env) now() time.Time {
	return time.UnixMilli(e.Message.Attribute("timestamp").Int()).UTC()
}

// units are how many of each there are in a second.
var units = map[string]int64{
	"second": 1, "millisecond": 1e3, "microsecond": 1e6, "nanosecond": 1e9,
}

// unitOf returns how many units there are in a second. Without an argument it is 1.
func unitOf(a []value.Value) (perSecond int64, wrong string) {
	if len(a) == 0 {
		return 1, ""
	}
	n, ok := units[a[0].Text()]
	if !ok {
		return 0, "expected the unit second, millisecond, microsecond or nanosecond"
	}
	return n, ""
}

// since1970 returns t in a unit.
func since1970(t time.Time, perSecond int64) (value.Value, string) {
	if s := t.Unix(); s > math.MaxInt64/perSecond || s < math.MinInt64/perSecond {
		return wrong("the time is too far away")
	}
	return value.OfInt(t.Unix()*perSecond + int64(t.Nanosecond())/(1e9/perSecond)), ""
}

// after1970 returns the time that is n units after 1970.
func after1970(n, perSecond int64) time.Time {
	return time.Unix(n/perSecond, n%perSecond*(1e9/perSecond)).UTC()
}

func millis(e *Env, _ []value.Value) (value.Value, string) {
	return e.Message.Attribute("timestamp"), ""
}

func nowTimestamp(e *Env, a []value.Value) (value.Value, string) {
	perSecond, problem := unitOf(a)
	if problem != "" {
		return wrong(problem)
	}
	return since1970(e.now(), perSecond)
}

// rfc3339 returns t as text, as exactly as a unit is.
func rfc3339(t time.Time, perSecond int64) (value.Value, string) {
	if t.Year() < 0 || t.Year() > 9999 {
		return wrong("the time is too far away")
	}
	fraction := map[int64]string{1: "", 1e3: ".000", 1e6: ".000000", 1e9: ".000000000"}[perSecond]
	return value.OfText(t.Format("2006-01-02T15:04:05" + fraction + "Z07:00")), ""
}

func nowText(e *Env, a []value.Value) (value.Value, string) {
	perSecond, problem := unitOf(a)
	if problem != "" {
		return wrong(problem)
	}
	return rfc3339(e.now(), perSecond)
}

func timestampText(_ *Env, a []value.Value) (value.Value, string) {
	perSecond, problem := unitOf(a[1:])
	if problem != "" {
		return wrong(problem)
	}
	return rfc3339(after1970(a[0].Int(), perSecond), perSecond)
}

func textTimestamp(_ *Env, a []value.Value) (value.Value, string) {
	perSecond, problem := unitOf(a[1:])
	if problem != "" {
		return wrong(problem)
	}
	t, err := time.Parse(time.RFC3339Nano, a[0].Text())
	if err != nil {
		return wrong("expected a time such as 2024-02-23T15:56:30Z")
	}
	return since1970(t, perSecond)
}

// offset returns the seconds of the offset of a time zone.
func offset(v value.Value) (seconds int, wrong string) {
	const day = 24 * 60 * 60
	s := v.Text()
	switch {
	case v.Kind() == value.Int && v.Int() > -day && v.Int() < day:
		return int(v.Int()), ""
	case s == "z", s == "Z", s == "local": // a broker's own zone should not matter
		return 0, ""
	}
	if seconds, rest, ok := readOffset(s); ok && rest == "" {
		return seconds, ""
	}
	return 0, "expected an offset such as +08:00, Z, or a number of seconds"
}

func offsetSeconds(_ *Env, a []value.Value) (value.Value, string) {
	seconds, problem := offset(a[0])
	if problem != "" {
		return wrong(problem)
	}
	return value.OfInt(int64(seconds)), ""
}

func formatDate(e *Env, a []value.Value) (value.Value, string) {
	perSecond, problem := unitOf(a[:1])
	if problem != "" {
		return wrong(problem)
	}
	seconds, problem := offset(a[1])
	if problem != "" {
		return wrong(problem)
	}
	t := e.now()
	if len(a) == 4 {
		t = after1970(a[3].Int(), perSecond)
	}
	fields, problem := e.percentFormat(a[2].Text())
	if problem != "" {
		return wrong(problem)
	}
	return text(format(fields, t.In(time.FixedZone("", seconds))))
}

// parseDate has an offset only if there are four arguments.
func parseDate(e *Env, a []value.Value) (value.Value, string) {
	perSecond, problem := unitOf(a[:1])
	if problem != "" {
		return wrong(problem)
	}
	pattern, s, seconds := a[1].Text(), a[2].Text(), 0
	if len(a) == 4 {
		if seconds, problem = offset(a[1]); problem != "" {
			return wrong(problem)
		}
		pattern, s = a[2].Text(), a[3].Text()
	}
	fields, problem := e.percentFormat(pattern)
	if problem != "" {
		return wrong(problem)
	}
	t, ok := e.parse(fields, s, time.FixedZone("", seconds))
	if !ok {
		return wrong("the text does not have this format")
	}
	return since1970(t, perSecond)
}

// zone loads a time zone.
func zone(v value.Value) (any, string) {
	z, problem := LoadZone(v.Text())
	return z, problem
}

// zoneSteps is what it costs to load a time zone.
const zoneSteps = 1000

// LoadZone returns the time zone with a name such as Europe/Paris, or else nil and the problem.
func LoadZone(name string) (*time.Location, string) {
	const longest = 40
	if len(name) > longest || strings.EqualFold(name, "local") {
		return nil, "expected a time zone such as Europe/Paris"
	}
	z, err := time.LoadLocation(name)
	if err != nil {
		return nil, "this time zone is not known on this host"
	}
	return z, ""
}

func formatTime(e *Env, a []value.Value) (value.Value, string) {
	z, known := e.Prepared.(*time.Location)
	if !known {
		z = time.UTC
		if len(a) == 3 {
			e.Spend(zoneSteps)
			var problem string
			z, problem = LoadZone(a[2].Text())
			if problem != "" {
				return wrong(problem)
			}
		}
	}
	fields, problem := e.letterFormat(a[0].Text())
	if problem != "" {
		return wrong(problem)
	}
	return text(format(fields, after1970(a[1].Int(), 1e3).In(z)))
}

func parseTime(e *Env, a []value.Value) (value.Value, string) {
	fields, problem := e.letterFormat(a[1].Text())
	if problem != "" {
		return wrong(problem)
	}
	t, ok := e.parse(fields, a[0].Text(), time.UTC)
	if !ok {
		return wrong("the text does not have this pattern")
	}
	return since1970(t, 1e3)
}
