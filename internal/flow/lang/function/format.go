package function

import (
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/uniomq/unio/internal/lib/value"
)

// escapes are the characters after a backslash, and what they stand for.
var escapes = map[byte]byte{
	'n': '\n', 't': '\t', 'r': '\r', 'b': '\b', 'f': '\f', 'v': '\v', 'a': '\a', '\'': '\'',
	'"': '"', '?': '?', '\\': '\\',
}

func unescape(_ *Env, a []value.Value) (value.Value, string) {
	s := a[0].Text()
	out := make([]byte, 0, len(s))
	for i := 0; i < len(s); i++ {
		if s[i] != '\\' {
			out = append(out, s[i])
			continue
		}
		if i++; i == len(s) {
			return wrong("expected a character after the backslash")
		}
		if s[i] != 'x' {
			c, ok := escapes[s[i]]
			if !ok {
				return wrong("this escape is not known")
			}
			out = append(out, c)
			continue
		}
		digits := s[i+1:]
		digits = digits[:len(digits)-len(strings.TrimLeft(digits, "0123456789abcdefABCDEF"))]
		c, err := strconv.ParseUint(digits, 16, 32)
		if err != nil || !utf8.ValidRune(rune(c)) {
			return wrong(`expected the hexadecimal number of a character after \x`)
		}
		out = utf8.AppendRune(out, rune(c))
		i += len(digits)
	}
	return value.OfText(string(out)), ""
}

func sprintf(e *Env, a []value.Value) (value.Value, string) { return e.format(a[0].Text(), a[1:]) }

func sprintfArray(e *Env, a []value.Value) (value.Value, string) {
	return e.format(a[0].Text(), a[1].List())
}

// format formats values as io:format of Erlang does, for the directives that make sense here.
func (e *Env) format(s string, a []value.Value) (value.Value, string) {
	var out []byte
	for {
		before, rest, found := strings.Cut(s, "~")
		if out = append(out, before...); len(out) > MaxText {
			return tooLong()
		}
		if !found {
			return value.OfText(string(out)), ""
		}
		width, precision, directive, rest := cutDirective(rest)
		s = rest
		switch directive {
		case '~':
			out = append(out, '~')
			continue
		case 'n':
			out = append(out, '\n')
			continue
		}
		if len(a) == 0 {
			return wrong("expected a value for each directive")
		}
		word, problem := e.directive(directive, precision, a[0])
		if problem != "" {
			return wrong(problem)
		}
		out = append(out, padded(word, width)...)
		a = a[1:]
	}
}

// cutDirective reads F.PC: the width, the precision and the letter of a directive. A missing
// precision is -1. The letter is 0 if there is none.
func cutDirective(s string) (width, precision int, letter byte, rest string) {
	end := len(s) - len(strings.TrimLeft(s, "-0123456789."))
	before, after, found := strings.Cut(s[:end], ".")
	width, _ = strconv.Atoi(before)
	precision = -1
	if found {
		precision, _ = strconv.Atoi(after)
	}
	rest = strings.TrimPrefix(s[end:], "t") // as in ~ts
	if rest == "" {
		return width, precision, 0, ""
	}
	return width, precision, rest[0], rest[1:]
}

func (e *Env) directive(letter byte, precision int, v value.Value) (word, wrong string) {
	const most = 100 // decimals
	switch letter {
	case 's':
		s, ok := e.TextOf(v)
		if !ok {
			return "", "expected a value that can be a text for ~s"
		}
		return s, ""
	case 'p', 'w':
		s, err := e.AppendJSON(nil, v)
		if err != nil {
			return "", "the result is too long"
		}
		return string(s), ""
	case 'B', 'b':
		if v.IsBig() {
			return v.Digits(), ""
		}
		if v.Kind() != value.Int {
			return "", "expected an integer for ~B"
		}
		return strconv.FormatInt(v.Int(), 10), ""
	case 'f', 'e', 'g':
		if !v.IsNumber() {
			return "", "expected a number for ~f"
		}
		if precision < 0 {
			precision = 6
		}
		e.Spend(fixedSteps + min(precision, most))
		return strconv.FormatFloat(v.Float(), letter, min(precision, most), 64), ""
	default:
		return "", "expected ~s, ~p, ~w, ~B, ~f, ~e, ~g, ~n or ~~"
	}
}

// padded adds spaces before a word, or after it if the width is negative.
func padded(word string, width int) string {
	const widest = 1000
	missing := max(min(width, widest), -max(width, -widest)) - utf8.RuneCountInString(word)
	switch {
	case missing <= 0:
		return word
	case width < 0:
		return word + strings.Repeat(" ", missing)
	default:
		return strings.Repeat(" ", missing) + word
	}
}
