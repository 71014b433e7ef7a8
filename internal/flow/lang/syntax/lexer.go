package syntax

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

// kind is the kind of a token.
type kind uint8

const (
	end      kind = iota
	name          // a name or a keyword
	quoted        // a name in quotation marks
	text          // a text in quotation marks
	number        // without a sign
	variable      // @name
	operator      // anything else
)

// token is a word of a statement. Its text has neither quotation marks nor the @.
type token struct {
	kind kind
	text string
	at   int
}

// String returns the token as messages name it.
func (t token) String() string {
	const long = 24
	s := t.text
	if len(s) > long {
		s = strings.ToValidUTF8(s[:long], "") + "..."
	}
	switch t.kind {
	case end:
		return "the end"
	case text:
		return "the text '" + s + "'"
	case variable:
		return "@" + s
	default:
		return s
	}
}

// is reports whether the token is an operator or a keyword. Quoted names are no keywords.
func (t token) is(word string) bool {
	return t.kind == operator && t.text == word || t.kind == name && strings.EqualFold(t.text, word)
}

// lexer cuts a text into tokens. A copy of it reads ahead.
type lexer struct {
	text    string
	at      int
	profile Profile
}

// next returns the next token. problem says what is wrong with it, if anything is.
func (l *lexer) next() (t token, problem string) {
	l.skip()
	t.at = l.at
	if l.at == len(l.text) {
		return t, ""
	}
	rest := l.text[l.at:]
	c, size := utf8.DecodeRuneInString(rest)
	switch {
	case c == '\'', c == '"', c == '`':
		t.text, problem = l.quotation(byte(c))
		t.kind = text
		if c == '`' || c == '"' && l.profile.Dialect() == EMQX {
			t.kind = quoted
		}
		return t, problem
	case c >= '0' && c <= '9':
		t.kind, t.text = number, rest[:numberLength(rest)]
	case c == '@':
		t.kind, t.text = variable, rest[1:1+nameLength(rest[1:])]
		if t.text == "" {
			return t, "expected the name of a variable after @"
		}
		size += len(t.text)
		l.at += size
		return t, ""
	case isNameStart(c):
		t.kind, t.text = name, rest[:nameLength(rest)]
	default:
		t.kind, t.text = operator, rest[:size]
		for _, op := range []string{"<>", "!=", "<=", ">=", "=~", "||", ".."} {
			if strings.HasPrefix(rest, op) {
				t.text = op
			}
		}
		if len(t.text) == size && !strings.ContainsRune("=<>+-*/%(),.[]{}:", c) {
			problem = unexpected(c)
		}
	}
	l.at += len(t.text)
	return t, problem
}

// unexpected returns the message about a character that begins nothing.
func unexpected(c rune) string {
	switch c {
	case '‘', '’', '“', '”':
		return fmt.Sprintf("%c is a typographic quotation mark: write ' or \"", c)
	case '–', '—', '−':
		return fmt.Sprintf("%c is a dash: write -", c)
	case ';':
		return "a statement ends without a semicolon"
	default:
		return fmt.Sprintf("unexpected character %q", c)
	}
}

// star reads a token, and reports whether it is *.
func (l *lexer) star() bool {
	t, _ := l.next()
	return t.is("*")
}

// skip skips white space and comments: from -- to the end of the line, and from /* to */.
func (l *lexer) skip() {
	for l.at < len(l.text) {
		rest := l.text[l.at:]
		if strings.HasPrefix(rest, "--") {
			length := strings.IndexByte(rest, '\n')
			if length < 0 {
				length = len(rest)
			}
			l.at += length
			continue
		}
		if inside, ok := strings.CutPrefix(rest, "/*"); ok && strings.Contains(inside, "*/") {
			l.at += strings.Index(inside, "*/") + len("/**/")
			continue
		}
		c, size := utf8.DecodeRuneInString(rest)
		if !unicode.IsSpace(c) {
			return
		}
		l.at += size
	}
}

// quotation returns what stands in quotation marks. A mark inside is written twice.
func (l *lexer) quotation(mark byte) (s, problem string) {
	var out []byte
	for i := l.at + 1; i < len(l.text); i++ {
		c := l.text[i]
		if c == mark {
			if i+1 == len(l.text) || l.text[i+1] != mark {
				l.at = i + 1
				return string(out), ""
			}
			i++
		}
		out = append(out, c)
	}
	return "", fmt.Sprintf("what begins here has no end: expected another %c", mark)
}

// key returns the name after a dot, which may begin with a digit or stand in any quotation marks.
func (l *lexer) key() (t token, problem string) {
	l.skip()
	rest := l.text[l.at:]
	t = token{kind: name, at: l.at}
	if rest != "" && strings.IndexByte("'\"`", rest[0]) >= 0 {
		t.text, problem = l.quotation(rest[0])
		return t, problem
	}
	t.text = rest[:nameLength(rest)]
	l.at += len(t.text)
	if t.text == "" {
		return t, "expected a name after the dot"
	}
	return t, ""
}

func isNameStart(c rune) bool { return c == '_' || c == '$' || unicode.IsLetter(c) }

// nameLength returns how many bytes at the beginning of s can be a name.
func nameLength(s string) int {
	for i, c := range s {
		if !isNameStart(c) && !unicode.IsDigit(c) && (i == 0 || c != '@' && c != '~') {
			return i
		}
	}
	return len(s)
}

// numberLength returns the length of the number at the beginning of s. In 1..3 it is 1.
func numberLength(s string) int {
	digits := func(i int) int {
		for i < len(s) && s[i]-'0' <= 9 {
			i++
		}
		return i
	}
	i := digits(0)
	if i < len(s) && s[i] == '.' && digits(i+1) > i+1 {
		i = digits(i + 1)
	}
	if i < len(s) && (s[i] == 'e' || s[i] == 'E') {
		sign := i + 1
		if sign < len(s) && (s[sign] == '+' || s[sign] == '-') {
			sign++
		}
		if end := digits(sign); end > sign {
			i = end
		}
	}
	return i
}
