package function

import (
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/uniomq/unio/internal/flow/lang/syntax"
	"github.com/uniomq/unio/internal/lib/value"
)

var textFunctions = []Function{
	{Name: "lower", takes: "t", effort: 4, call: edit(strings.ToLower)},
	{Name: "upper", takes: "t", effort: 4, call: edit(strings.ToUpper)},
	{Name: "trim", takes: "t?t", effort: 4, call: trim(strings.TrimFunc)},
	{Name: "ltrim", takes: "t?t", effort: 4, call: trim(strings.TrimLeftFunc)},
	{Name: "rtrim", takes: "t?t", effort: 4, call: trim(strings.TrimRightFunc)},
	{Name: "reverse", takes: "t", effort: 8, call: edit(reverse)},
	{Name: "strlen", takes: "t", call: length},
	{Name: "length", takes: "t", call: length, Only: OnlyAWS},
	{Name: "numbytes", takes: "t", picks: true, call: size(1)},
	{Name: "bytesize", takes: "t", picks: true, call: size(1)},
	{Name: "bitsize", takes: "t", picks: true, call: size(8)},
	{Name: "substr", takes: "ti?i", call: substr},
	{Name: "substring", takes: "ti?i", call: substring},
	{Name: "concat", takes: "v*", call: concat, Only: OnlyEMQX},
	{Name: "concat", takes: "v*", call: concatAll, Only: OnlyAWS},
	{Name: "split", takes: "tt?t", effort: 4, call: split},
	{Name: "tokens", takes: "tt?t", effort: 4, call: tokens},
	{Name: "join_to_string", takes: "v?a", call: join},
	{Name: "join_to_sql_values_string", takes: "a", call: joinValues},
	{Name: "pad", takes: "ti?tt", call: pad},
	{Name: "lpad", takes: "ti", call: addSpaces(true)},
	{Name: "rpad", takes: "ti", call: addSpaces(false)},
	{Name: "replace", takes: "ttt?t", effort: 4, call: replace},
	{Name: "rm_prefix", takes: "tt", call: removePrefix},
	{Name: "startswith", takes: "tt", picks: true, call: compare(strings.HasPrefix)},
	{Name: "endswith", takes: "tt", picks: true, call: compare(strings.HasSuffix)},
	{Name: "indexof", takes: "tt", effort: 4, call: indexOf},
	{Name: "find", takes: "tt?t", effort: 4, call: find},
	{Name: "ascii", takes: "t", call: ascii},
	{Name: "chr", takes: "i", call: character},
	{Name: "unescape", takes: "t", effort: 4, call: unescape},
	{Name: "sprintf", takes: "tv*", effort: 8, call: sprintf},
	{Name: "sprintf_s", takes: "ta", effort: 8, call: sprintfArray},
}

func edit(f func(string) string) func(*Env, []value.Value) (value.Value, string) {
	return func(_ *Env, a []value.Value) (value.Value, string) { return text(f(a[0].Text())) }
}

func compare(f func(a, b string) bool) func(*Env, []value.Value) (value.Value, string) {
	return func(e *Env, a []value.Value) (value.Value, string) {
		e.Spend(min(len(a[0].Text()), len(a[1].Text())) / 256)
		return value.OfBool(f(a[0].Text(), a[1].Text())), ""
	}
}

func trim(f func(string, func(rune) bool) string) func(*Env, []value.Value) (value.Value, string) {
	return func(e *Env, a []value.Value) (value.Value, string) {
		if len(a) == 1 {
			return value.OfText(f(a[0].Text(), unicode.IsSpace)), ""
		}
		return value.OfText(f(a[0].Text(), e.oneOf(a[1].Text()))), ""
	}
}

// oneOf returns a function that reports whether a character is in a set.
func (e *Env) oneOf(set string) func(rune) bool {
	return func(c rune) bool {
		e.Spend(1 + len(set)/16)
		return strings.ContainsRune(set, c)
	}
}

// split is strings.Split, counted.
func (e *Env) split(s, separator string) []string {
	e.Scan(s)
	e.Alloc(strings.Count(s, separator)+1, value.MemberBytes)
	return strings.Split(s, separator)
}

func reverse(s string) string {
	runes := []rune(s)
	slices.Reverse(runes)
	return string(runes)
}

func length(_ *Env, a []value.Value) (value.Value, string) {
	return value.OfInt(int64(utf8.RuneCountInString(a[0].Text()))), ""
}

func size(factor int) func(*Env, []value.Value) (value.Value, string) {
	return func(_ *Env, a []value.Value) (value.Value, string) {
		return value.OfInt(int64(len(a[0].Text()) * factor)), ""
	}
}

// part returns the characters of s from start up to end, not including it.
func part(s string, start, end int64) value.Value {
	from, to, n := len(s), len(s), int64(0)
	for i := range s {
		if n == start {
			from = i
		}
		if n == end {
			to = i
			break
		}
		n++
	}
	return value.OfText(s[min(from, to):to])
}

func substr(_ *Env, a []value.Value) (value.Value, string) {
	start, end := a[1].Int(), int64(MaxText)
	if len(a) == 3 {
		end = start + min(a[2].Int(), MaxText)
	}
	if start < 0 || end < start {
		return wrong("expected a start and a length from 0")
	}
	return part(a[0].Text(), start, end), ""
}

func substring(_ *Env, a []value.Value) (value.Value, string) {
	start, end := max(a[1].Int(), 0), int64(MaxText)
	if len(a) == 3 {
		end = a[2].Int()
	}
	return part(a[0].Text(), start, max(start, end)), ""
}

// Lacks reports whether a text that is joined from v is missing, because v is. So a template
// notices a missing field also in a name that the statement has put together.
func (e *Env) Lacks(v value.Value) bool {
	return e.Profile == syntax.Unio && v.Kind() == value.Undefined
}

// joined returns the texts of values with a separator between them.
func (e *Env) joined(separator string, values []value.Value) (value.Value, string) {
	var out []byte
	for i, v := range values {
		if e.Lacks(v) {
			return v, ""
		}
		if i > 0 {
			out = append(out, separator...)
		}
		s, ok := e.TextOf(v)
		if !ok {
			return wrong("expected values that can be texts")
		}
		if out = append(out, s...); len(out) > MaxText {
			return tooLong()
		}
	}
	return value.OfText(string(out)), ""
}

func concat(e *Env, a []value.Value) (value.Value, string) {
	if len(a) == 1 && a[0].Kind() == value.Array {
		return e.joined("", a[0].List())
	}
	return e.joined("", a)
}

func concatAll(e *Env, a []value.Value) (value.Value, string) {
	if !slices.ContainsFunc(a, func(v value.Value) bool { return v.Kind() == value.Array }) {
		return e.joined("", a)
	}
	var all []value.Value
	for _, v := range a {
		if v.Kind() == value.Array {
			all = append(all, v.List()...)
		} else {
			all = append(all, v)
		}
	}
	return value.OfArray(all), ""
}

func split(e *Env, a []value.Value) (value.Value, string) {
	s, separator, option := a[0].Text(), a[1].Text(), ""
	if len(a) == 3 {
		option = a[2].Text()
	}
	if separator == "" {
		return value.OfTexts([]string{s}), ""
	}
	side, keep := strings.CutSuffix(option, "notrim")
	var parts []string
	switch strings.TrimSuffix(side, "_") {
	case "":
		parts = e.split(s, separator)
	case "leading":
		parts = strings.SplitN(s, separator, 2)
	case "trailing":
		if before, after, found := strings.CutLast(s, separator); found {
			parts = []string{before, after}
		} else {
			parts = []string{s}
		}
	default:
		return wrong(
			"expected the option notrim, leading, leading_notrim, trailing or trailing_notrim",
		)
	}
	if !keep {
		parts = slices.DeleteFunc(parts, func(part string) bool { return part == "" })
	}
	return value.OfTexts(parts), ""
}

func tokens(e *Env, a []value.Value) (value.Value, string) {
	separators := a[1].Text()
	if len(a) == 3 {
		if a[2].Text() != "nocrlf" {
			return wrong("expected the option nocrlf")
		}
		separators += "\r\n"
	}
	var all []value.Value
	for token := range strings.FieldsFuncSeq(a[0].Text(), e.oneOf(separators)) {
		e.Alloc(2, value.ItemBytes) // the array grows
		all = append(all, value.OfText(token))
	}
	return value.OfArray(all), ""
}

func join(e *Env, a []value.Value) (value.Value, string) {
	separator, array := ", ", a[0]
	if len(a) == 2 {
		separator, array = a[0].Text(), a[1]
	}
	if array.Kind() != value.Array {
		return wrong("expected an array")
	}
	return e.joined(separator, array.List())
}

func joinValues(e *Env, a []value.Value) (value.Value, string) {
	items := a[0].List()
	for i, v := range items {
		switch v.Kind() {
		case value.Undefined, value.Null:
			items[i] = value.OfText("NULL")
		case value.Text, value.Array, value.Object:
			s, ok := e.TextOf(v)
			if !ok {
				return tooLong()
			}
			e.Alloc(len(s), 2)
			items[i] = value.OfText("'" + strings.ReplaceAll(s, "'", "''") + "'")
		default:
		}
	}
	return e.joined(", ", items)
}

func pad(_ *Env, a []value.Value) (value.Value, string) {
	s, side, fill := a[0].Text(), "trailing", " "
	if len(a) > 2 {
		side = a[2].Text()
	}
	if len(a) > 3 {
		fill = a[3].Text()
	}
	missing := a[1].Int() - int64(utf8.RuneCountInString(s))
	if missing <= 0 || fill == "" {
		return a[0], ""
	}
	if missing > MaxText/int64(len(fill)) {
		return tooLong()
	}
	before := 0
	switch side {
	case "leading":
		before = int(missing)
	case "both":
		before = int(missing / 2)
	case "trailing":
	default:
		return wrong("expected the side leading, trailing or both")
	}
	return text(strings.Repeat(fill, before) + s + strings.Repeat(fill, int(missing)-before))
}

func addSpaces(left bool) func(*Env, []value.Value) (value.Value, string) {
	return func(_ *Env, a []value.Value) (value.Value, string) {
		spaces := strings.Repeat(" ", int(min(max(a[1].Int(), 0), 1000)))
		if left {
			return text(spaces + a[0].Text())
		}
		return text(a[0].Text() + spaces)
	}
}

func replace(_ *Env, a []value.Value) (value.Value, string) {
	s, old, with, where := a[0].Text(), a[1].Text(), a[2].Text(), "all"
	if len(a) == 4 {
		where = a[3].Text()
	}
	at := strings.Index(s, old)
	if at < 0 || old == "" {
		return a[0], ""
	}
	switch where {
	case "all":
		if int64(strings.Count(s, old))*int64(len(with)-len(old))+int64(len(s)) > MaxText {
			return tooLong()
		}
		return value.OfText(strings.ReplaceAll(s, old, with)), ""
	case "trailing":
		at = strings.LastIndex(s, old)
	case "leading":
	default:
		return wrong("expected all, leading or trailing")
	}
	return text(s[:at] + with + s[at+len(old):])
}

func removePrefix(_ *Env, a []value.Value) (value.Value, string) {
	return value.OfText(strings.TrimPrefix(a[0].Text(), a[1].Text())), ""
}

func indexOf(_ *Env, a []value.Value) (value.Value, string) {
	s := a[0].Text()
	i := strings.Index(s, a[1].Text())
	if i < 0 {
		return value.OfInt(-1), ""
	}
	return value.OfInt(int64(utf8.RuneCountInString(s[:i]))), ""
}

func find(_ *Env, a []value.Value) (value.Value, string) {
	s, i := a[0].Text(), strings.Index(a[0].Text(), a[1].Text())
	if len(a) == 3 && a[2].Text() == "trailing" {
		i = strings.LastIndex(s, a[1].Text())
	}
	if i < 0 {
		return value.OfText(""), ""
	}
	return value.OfText(s[i:]), ""
}

func ascii(_ *Env, a []value.Value) (value.Value, string) {
	if a[0].Text() == "" {
		return wrong("expected a text that is not empty")
	}
	return value.OfInt(int64(a[0].Text()[0])), ""
}

func character(_ *Env, a []value.Value) (value.Value, string) {
	n := a[0].Int()
	if n < 0 || n > unicode.MaxASCII {
		return wrong("expected a number from 0 to 127")
	}
	return value.OfText(string(rune(n))), ""
}
