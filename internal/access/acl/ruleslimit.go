package acl

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
)

// maxLimits bounds the work of a login, which looks at all of them.
const maxLimits = 1000

// limit handles "limit CONDITION... [per=WHO] QUANTITY=VALUE...", in any order.
func (p *rulesParser) limit(words []word) {
	r := &Rule{File: p.file.model.Name, Line: p.line, Text: p.text}
	given, who := map[string]string{}, ""
	for _, w := range words {
		key, negate, values, _ := w.cut()
		k, name := findKey(key)
		_, twice := given[key]
		switch {
		case k != nil && !k.perRequest:
			if who += w.raw + " "; !p.condition(r, k, name, w, negate, values) {
				return
			}
		case key != "per" && key != "over" && key != "burst" &&
			!slices.Contains(quantityNames[:], key):
			p.wrong("expected a condition about the client, or KEY=VALUE with per, over, burst, "+
				"%s, not %s", strings.Join(quantityNames[:], ", "), w.raw)
			return
		case negate || twice || len(values) != 1 || joined(values[0]) == "":
			p.wrong("expected %s=VALUE, once, not %s", key, w.raw)
			return
		default:
			given[key] = joined(values[0])
		}
	}
	r.clients = len(r.conditions)
	all, err := limitsOf(given)
	m := &p.file.model
	if err == nil && len(m.limits)+len(all) > maxLimits {
		err = fmt.Errorf("expected at most %d limits in a file: use groups", maxLimits)
	}
	aboutClients := slices.ContainsFunc(r.conditions,
		func(c condition) bool { return c.key.id != keyTenant })
	if aboutClients && slices.ContainsFunc(all, func(l *Limit) bool { return l.Of.IsOfLogs() }) {
		err = errors.New("expected no condition but tenant with streams, stream_bytes or delayed")
	}
	if given["per"] == PerTenant && given["retained"]+given["stored"]+given["memory"] != "" &&
		aboutClients {
		// it must also be known for sessions whose client is not
		err = errors.New(
			"expected no condition but tenant with retained or stored per=tenant, nor with memory")
	}
	if err != nil {
		p.wrong("%v", err)
		return
	}
	for _, l := range all {
		l.Line, l.ID = r, who+l.Text
		if i := slices.IndexFunc(m.limits, func(o *Limit) bool {
			return o.Of == l.Of && o.Per == l.Per && (o.Line.clients == 0 || o.ID == who+o.Text)
		}); i >= 0 {
			p.warn(p.line, "%s never counts: line %d comes first", l.Of, m.limits[i].Line.Line)
		}
		m.limits = append(m.limits, l)
	}
}

// limitsOf returns the limits of a line, from its keys that are no conditions.
func limitsOf(given map[string]string) (all []*Limit, _ error) {
	per, over, rates := cmp.Or(given["per"], PerClient), cmp.Or(given["over"], Wait), 0
	switch {
	case per != PerClient && per != PerUser && per != PerAddress && per != PerTenant:
		return nil, fmt.Errorf("expected per=client, user, address or tenant, not %s", per)
	case over != Wait && over != Refuse && over != Disconnect:
		return nil, fmt.Errorf("expected over=wait, refuse or disconnect, not %s", over)
	case given["over"] != "" && given["messages"]+given["bytes"] == "":
		return nil, errors.New("expected over only with messages or bytes")
	}
	for q := range Quantities {
		text, ok := given[q.String()]
		if !ok {
			continue
		}
		l := &Limit{Of: q, Per: per, Over: Wait, Text: fmt.Sprintf("%s=%s per=%s", q, text, per)}
		if q <= Bytes && over != Wait {
			l.Over, l.Text = over, l.Text+" over="+over
		}
		if q.IsRate() {
			rates++
		}
		if err := l.setValue(text, given["burst"]); err != nil {
			return nil, err
		}
		all = append(all, l)
	}
	switch {
	case len(all) == 0:
		return nil, errors.New("expected something to limit, such as messages=10/s")
	case given["burst"] != "" && rates != 1:
		return nil, errors.New("expected burst in a line with one rate")
	}
	return all, nil
}

var (
	numberUnits = map[string]int64{"": 1, "k": 1e3, "M": 1e6, "G": 1e9}
	noUnits     = map[string]int64{"": 1}
	timeUnits   = map[string]int64{"s": 1, "m": 60, "h": 3600, "d": 86400}
)

func (l *Limit) setValue(text, burst string) error {
	form := "a number from 1 to 2G, such as 20 or 256k"
	switch shared := l.Of >= Connections && l.Of <= Stored; {
	case l.Of.IsResource() && l.Per == PerUser:
		return fmt.Errorf("expected per=client, address or tenant with %s", l.Of)
	case l.Of == CPUs:
		form, l.Max = "a whole number of processors, such as 2", amount(text, noUnits, maxCPUs)
	case l.Of.IsResource():
		form, l.Max = "a number of bytes, such as 500M", amount(text, numberUnits, maxStored)
	case (l.Of == Stored || l.Of.IsOfLogs()) && l.Per != PerTenant:
		return fmt.Errorf("expected per=tenant with %s", l.Of)
	case l.Of == Stored || l.Of == StreamBytes:
		form, l.Max = "a number of bytes, such as 500M", amount(text, numberUnits, maxStored)
	case l.Of.IsOfLogs():
		l.Max = amount(text, numberUnits, math.MaxInt32)
	case shared && l.Per == PerClient:
		return fmt.Errorf("expected per=user, address or tenant with %s", l.Of)
	case l.Of > Stored && l.Per != PerClient:
		return fmt.Errorf("expected %s in a line with per=client", l.Of)
	case l.Of.IsRate():
		form = "a rate in whole numbers, such as 10/s, 64k/m or 1G/h"
		if n, period, _ := strings.Cut(text, "/"); timeUnits[period] > 0 {
			l.Max = amount(n, numberUnits, maxRate)
			l.Rate = float64(l.Max) / float64(timeUnits[period])
		}
	case l.Of == KeepAlive:
		form, l.Max = "a time from 1s to 18h", amount(text, timeUnits, math.MaxUint16)
	case l.Of >= SessionExpiry:
		form, l.Max = "a time such as 20s, 5m, 1h or 7d", amount(text, timeUnits, math.MaxInt32)
	default:
		l.Max = amount(text, numberUnits, math.MaxInt32)
	}
	if l.Max == 0 {
		return fmt.Errorf("%s: expected %s, not %s", l.Of, form, text)
	}
	if l.Of.IsRate() && burst != "" {
		if l.Max = amount(burst, numberUnits, maxRate); l.Max == 0 {
			return fmt.Errorf("burst: expected a number above 0, not %s", burst)
		}
		l.Text += " burst=" + burst
	}
	return nil
}

const maxRate, maxStored, maxCPUs = 1e12, 1e15, 1e6

// amount reads digits and a unit. It returns 0 for a mistake.
func amount(text string, units map[string]int64, most int64) int64 {
	unit := strings.TrimLeft(text, "0123456789")
	n, err := strconv.ParseInt(strings.TrimSuffix(text, unit), 10, 64)
	if err != nil || units[unit] == 0 || n > most/units[unit] {
		return 0
	}
	return n * units[unit]
}
