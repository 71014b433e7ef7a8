package emqx

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/uniomq/unio/internal/lib/lazyregexp"
)

// A term is a value in Erlang's notation, of the kinds that occur in acl.conf.
type term struct {
	kind  termKind
	text  string // The kinds other than tuple and list have it.
	items []term
}

type termKind uint8

const (
	atomTerm   termKind = iota
	stringTerm          // A binary counts as a string.
	integerTerm
	tupleTerm
	listTerm
)

// isAtom reports whether the term is the atom with this name.
func (t term) isAtom(name string) bool { return t.kind == atomTerm && t.text == name }

// tagged returns the atom with which a tuple begins, and its other items. For another term the tag
// is empty.
func (t term) tagged() (tag string, rest []term) {
	if t.kind != tupleTerm || len(t.items) == 0 || t.items[0].kind != atomTerm {
		return "", nil
	}
	return t.items[0].text, t.items[1:]
}

// String returns the term on one line, without control characters.
func (t term) String() string {
	var items []string
	for _, item := range t.items {
		items = append(items, item.String())
	}
	quoted := strconv.Quote(t.text)
	switch t.kind {
	case tupleTerm:
		return "{" + strings.Join(items, ", ") + "}"
	case listTerm:
		return "[" + strings.Join(items, ", ") + "]"
	case stringTerm:
		return quoted
	default:
		return quoted[1 : len(quoted)-1]
	}
}

// maxDepth limits the nesting of terms.
const maxDepth = 32

// A termReader reads terms that each end with a full stop, as Erlang's file:consult does.
type termReader struct {
	rest string
	at   Place // It is the line on which rest begins.
}

var (
	blanksAndComments = lazyregexp.New(`^([\s\x{a0}]|%[^\n]*)*`)
	bareAtom          = lazyregexp.New(`^[a-z][A-Za-z0-9_@]*`)
	digits            = lazyregexp.New(`^[0-9]+`)
	escapeSequence    = lazyregexp.New(
		`(?s)^\\([0-7]{1,3}|x[[:xdigit:]]{2}|x\{[[:xdigit:]]{1,6}\}|\^[A-Za-z]|[^x^])`)
)

func (r *termReader) advance(n int) {
	r.at.Line += strings.Count(r.rest[:n], "\n")
	r.rest = r.rest[n:]
}

// hasMore skips blanks and comments, and reports whether something follows them.
func (r *termReader) hasMore() bool {
	r.advance(len(blanksAndComments.FindString(r.rest)))
	return r.rest != ""
}

// accept skips a token if it comes next.
func (r *termReader) accept(token string) bool {
	if !r.hasMore() || !strings.HasPrefix(r.rest, token) {
		return false
	}
	r.advance(len(token))
	return true
}

// readRule reads a tuple and its full stop.
func (r *termReader) readRule() (term, error) {
	if r.accept("#") {
		return term{}, errors.New("expected % before a comment; with #, EMQX refuses the file too")
	}
	if !r.accept("{") {
		return term{}, errors.New("expected a rule of acl.conf such as {allow, all}, in UTF-8; " +
			"emqx.conf and backups cannot be read")
	}
	t, err := r.readItems(tupleTerm, "}", 1)
	if err != nil {
		return t, err
	}
	end := r.at
	if !r.accept(".") {
		r.at = end
		return t, errors.New("expected a full stop after the rule")
	}
	return t, nil
}

func (r *termReader) readTerm(depth int) (term, error) {
	switch {
	case depth > maxDepth:
		return term{}, fmt.Errorf("expected at most %d levels of brackets", maxDepth)
	case r.accept("{"):
		return r.readItems(tupleTerm, "}", depth+1)
	case r.accept("["):
		return r.readItems(listTerm, "]", depth+1)
	case r.accept("<<"):
		return r.readBinary()
	case r.accept("'"):
		text, err := r.readQuoted('\'')
		return term{kind: atomTerm, text: text}, err
	case strings.HasPrefix(r.rest, `"`):
		return r.readString()
	}
	t := term{kind: atomTerm, text: bareAtom.FindString(r.rest)}
	if t.text == "" {
		t = term{kind: integerTerm, text: digits.FindString(r.rest)}
	}
	if t.text == "" {
		return t, errors.New("expected a word in lower case, a number, a text in quotes, { or [")
	}
	r.advance(len(t.text))
	return t, nil
}

// readItems reads the rest of a tuple or a list.
func (r *termReader) readItems(kind termKind, end string, depth int) (term, error) {
	t := term{kind: kind}
	for !r.accept(end) {
		if len(t.items) > 0 && !r.accept(",") {
			return t, errors.New("expected a comma or " + end)
		}
		item, err := r.readTerm(depth)
		if err != nil {
			return t, err
		}
		t.items = append(t.items, item)
	}
	return t, nil
}

// readString reads adjacent strings, which count as one.
func (r *termReader) readString() (term, error) {
	var joined strings.Builder
	for r.accept(`"`) {
		text, err := r.readQuoted('"')
		if err != nil {
			return term{}, err
		}
		joined.WriteString(text)
	}
	return term{kind: stringTerm, text: joined.String()}, nil
}

// readBinary reads the rest of <<"TEXT">> or <<"TEXT"/utf8>>.
func (r *termReader) readBinary() (term, error) {
	t, err := r.readString()
	if err != nil {
		return t, err
	}
	isUTF8 := r.accept("/") && r.accept("utf8")
	if !r.accept(">>") || !isUTF8 && !isASCII(t.text) {
		return t, errors.New(`expected <<"ASCII">> or <<"TEXT"/utf8>>`)
	}
	return t, nil
}

func isASCII(text string) bool {
	return !strings.ContainsFunc(text, func(r rune) bool { return r >= utf8.RuneSelf })
}

// readQuoted reads up to the closing quote.
func (r *termReader) readQuoted(quote byte) (string, error) {
	var text strings.Builder
	for i := 0; i < len(r.rest); {
		switch c := r.rest[i]; c {
		case quote:
			if !utf8.ValidString(text.String()) {
				return "", errors.New("expected a text in UTF-8")
			}
			r.advance(i + 1)
			return text.String(), nil
		case '\\':
			sequence := escapeSequence.FindString(r.rest[i:])
			if sequence == "" {
				return "", errors.New("expected one of Erlang's escapes after the backslash")
			}
			text.WriteString(unescape(sequence[1:]))
			i += len(sequence)
		default:
			text.WriteByte(c)
			i++
		}
	}
	return "", errors.New("expected a closing quote")
}

// namedEscapes are the letters that stand for another character after a backslash. So "\d" in a
// regular expression is DEL, and not a digit.
var namedEscapes = map[string]string{
	"b": "\b", "d": "\x7f", "e": "\x1b", "f": "\f", "n": "\n", "r": "\r", "s": " ", "t": "\t",
	"v": "\v",
}

// unescape returns the character of an escapeSequence, which is given without its backslash.
func unescape(sequence string) string {
	// The pattern has checked the digits.
	switch first := sequence[0]; {
	case first == 'x':
		code, _ := strconv.ParseInt(strings.Trim(sequence, "x{}"), 16, 32)
		return string(rune(code))
	case '0' <= first && first <= '7':
		code, _ := strconv.ParseInt(sequence, 8, 32)
		return string(rune(code))
	case first == '^':
		return string(rune(sequence[1] & 0x1f))
	case namedEscapes[sequence] != "":
		return namedEscapes[sequence]
	}
	return sequence
}
