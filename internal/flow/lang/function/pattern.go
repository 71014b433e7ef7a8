package function

import (
	"iter"
	"regexp"
	"slices"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/uniomq/unio/internal/lib/value"
)

const (
	// maxPattern is the length of the longest regular expression, in bytes.
	maxPattern = 1000
	// maxSearched is the length of the longest text that an expression is applied to. The time is
	// proportional to both lengths.
	maxSearched = 64 << 10
)

var patternFunctions = []Function{
	withPattern("regex_match", "tt", matches),
	withPattern("regexp_matches", "tt", matches),
	withPattern("regex_replace", "ttt", replaceMatches('\\')),
	withPattern("regexp_replace", "ttt", replaceMatches('$')),
	withPattern("regexp_substr", "tt", firstMatch),
	withPattern("regex_extract", "tt", groups),
}

// withPattern returns a function that searches its first argument for the second one.
func withPattern(
	name, takes string, do func(e *Env, p *pattern, a []value.Value) (value.Value, string),
) Function {
	return Function{
		Name: name, takes: takes, prepares: 2,
		prepare: func(v value.Value) (any, string) { return compile(v.Text()) },
		weigh:   weighPattern,
		call: func(e *Env, a []value.Value) (value.Value, string) {
			p, problem := e.pattern(a)
			if problem != "" {
				return wrong(problem)
			}
			return do(e, p, a)
		},
	}
}

// pattern is a regular expression with what it costs.
type pattern struct {
	*regexp.Regexp
	size int // see value.PatternWidth
	// behind finds the same behind one character, as the first group. So a search that begins in
	// the middle of a text knows what ^ and \b mean there.
	behind func() *regexp.Regexp
}

// weighPattern returns about how many bytes a compiled regular expression has.
func weighPattern(s string) int {
	if len(s) > maxPattern {
		return 0
	}
	return min(value.PatternSize(s), value.MaxBytes/128) * 128
}

func compile(s string) (*pattern, string) {
	if len(s) > maxPattern {
		return nil, "the regular expression is longer than 1000 bytes"
	}
	re, err := regexp.Compile(s)
	if err != nil {
		return nil, "expected a regular expression as RE2 knows them, without (?=, (?! and \\1: " +
			strings.TrimPrefix(err.Error(), "error parsing regexp: ")
	}
	return &pattern{re, value.PatternWidth(s), sync.OnceValue(func() *regexp.Regexp {
		if behind, err := regexp.Compile(`(?s:.)(` + s + `)`); err == nil {
			return behind
		}
		return regexp.MustCompile(`(?s:.)(` + s + `\E)`) // \Q has quoted the parenthesis
	})}, ""
}

// pattern returns the expression of a call, and counts one search. It was compiled when the flow
// was loaded, unless it depends on the message.
func (e *Env) pattern(a []value.Value) (p *pattern, wrong string) {
	if len(a[0].Text()) > maxSearched {
		return nil, "the text is too long for a regular expression: 64 KiB are possible"
	}
	p, prepared := e.Prepared.(*pattern)
	if !prepared {
		s := a[1].Text()
		e.ParsePattern(s[:min(len(s), maxPattern)])
		bytes := weighPattern(s)
		e.Hold(int64(bytes))
		defer e.Free(int64(bytes))
		e.Spend(bytes / 8)
		if p, wrong = compile(s); wrong != "" {
			return nil, wrong
		}
	}
	e.Search(len(a[0].Text()), p.size)
	return p, ""
}

func matches(_ *Env, p *pattern, a []value.Value) (value.Value, string) {
	return value.OfBool(p.MatchString(a[0].Text())), ""
}

// allMatches returns what FindAllStringSubmatchIndex does. The search for each match may read all
// the rest of the text, so in a long text it is counted as it reads.
func (e *Env) allMatches(p *pattern, s string) iter.Seq[[]int] {
	const short = 64
	if len(s) <= short && p.size <= short {
		all := p.FindAllStringSubmatchIndex(s, -1)
		e.Search(len(all)*len(s)/2, p.size)
		return slices.Values(all)
	}
	return func(yield func([]int) bool) {
		r := &countedReader{budget: e.Budget, size: p.size}
		for at, end := 0, -1; at <= len(s); {
			match := p.next(r, s, at)
			// an empty match right after another one does not count
			if match == nil || (match[0] != end || match[1] != end) && !yield(match) {
				return
			}
			if end = match[1]; end > at {
				at = end
			} else {
				_, width := utf8.DecodeRuneInString(s[at:])
				at += max(width, 1)
			}
		}
	}
}

// next returns the first match that begins at a position or later, or nil.
func (p *pattern) next(r *countedReader, s string, at int) []int {
	if at == 0 {
		return p.FindStringSubmatchIndex(s)
	}
	_, width := utf8.DecodeLastRuneInString(s[:at])
	r.text.Reset(s[at-width:])
	match := p.behind().FindReaderSubmatchIndex(r)
	if match == nil {
		return nil
	}
	for i := range match {
		if match[i] >= 0 {
			match[i] += at - width
		}
	}
	return match[2:]
}

// countedReader counts the characters that a regular expression reads.
type countedReader struct {
	text   strings.Reader
	budget *value.Budget
	size   int
}

// ReadRune implements io.RuneReader.
func (r *countedReader) ReadRune() (c rune, size int, err error) {
	r.budget.Search(1, r.size)
	return r.text.ReadRune()
}

// replaceMatches returns a function that replaces matches. mark stands before the number of a group
// in the replacement.
func replaceMatches(mark byte) func(*Env, *pattern, []value.Value) (value.Value, string) {
	return func(e *Env, p *pattern, a []value.Value) (value.Value, string) {
		e.Alloc(len(a[2].Text()), 8)
		s, template := a[0].Text(), replacement(a[2].Text(), mark)
		references := int64(strings.Count(template, "${"))
		var out []byte
		end := 0
		for match := range e.allMatches(p, s) {
			most := references * int64(match[1]-match[0])
			e.Hold(most)
			e.Spend(2 + len(template)/4)
			out = p.ExpandString(append(out, s[end:match[0]]...), template, s, match)
			if e.Free(most); len(out) > MaxText {
				e.Spend(len(out) / 32)
				return tooLong()
			}
			end = match[1]
		}
		return text(string(append(out, s[end:]...)))
	}
}

// replacement turns a replacement into one of package regexp.
func replacement(s string, mark byte) string {
	var out strings.Builder
	for i := 0; i < len(s); i++ {
		c := s[i]
		switch {
		case c == mark && i+1 < len(s) && s[i+1]-'0' <= 9:
			i++
			out.WriteString("${" + s[i:i+1] + "}")
		case c == '\\' && i+1 < len(s):
			i++
			out.WriteString(strings.ReplaceAll(s[i:i+1], "$", "$$"))
		case c == '&' && mark == '\\':
			out.WriteString("${0}")
		case c == '$':
			out.WriteString("$$")
		default:
			out.WriteByte(c)
		}
	}
	return out.String()
}

func firstMatch(_ *Env, p *pattern, a []value.Value) (value.Value, string) {
	match := p.FindStringIndex(a[0].Text())
	if match == nil {
		return value.Value{}, ""
	}
	return value.OfText(a[0].Text()[match[0]:match[1]]), ""
}

func groups(_ *Env, p *pattern, a []value.Value) (value.Value, string) {
	match := p.FindStringSubmatch(a[0].Text())
	return value.OfTexts(match[min(1, len(match)):]), ""
}
