package acl

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// A word is one of a line of a rules file. Blanks end it, except in quotes.
type word struct {
	raw    string // as it is written in the file
	pieces []textPiece
}

var (
	errQuote  = errors.New(`expected a closing quote "`)
	errEscape = errors.New(`expected \" or \\ after the backslash in quotes`)
	errText   = errors.New("expected text in UTF-8, without NUL and other control characters")
)

// splitWords splits a line into words. A word that begins with # begins a comment.
func splitWords(line string) ([]word, error) {
	if !utf8.ValidString(line) || strings.ContainsFunc(line, func(r rune) bool {
		return isControl(r) && r != '\t'
	}) {
		return nil, errText
	}
	var words []word
	for {
		line = strings.TrimLeft(line, " \t")
		if line == "" || line[0] == '#' {
			return words, nil
		}
		w, n, err := firstWord(line)
		if err != nil {
			return nil, err
		}
		words = append(words, w)
		line = line[n:]
	}
}

// firstWord returns the first word of the line, and its length.
func firstWord(line string) (w word, n int, err error) {
	for n < len(line) && line[n] != ' ' && line[n] != '\t' {
		if line[n] == '"' {
			text, size, err := quoted(line[n:])
			if err != nil {
				return w, 0, err
			}
			w.pieces = append(w.pieces, textPiece{text, true})
			n += size
			continue
		}
		size := strings.IndexAny(line[n:], " \t\"")
		if size < 0 {
			size = len(line) - n
		}
		w.pieces = append(w.pieces, textPiece{line[n : n+size], false})
		n += size
	}
	w.raw = line[:n]
	return w, n, nil
}

// quoted parses a quoted text. It returns the text and its length in the line, including the
// quotes.
func quoted(s string) (text string, n int, err error) {
	var b strings.Builder
	for n = 1; n < len(s); n++ {
		switch s[n] {
		case '"':
			return b.String(), n + 1, nil
		case '\\':
			n++
			if control, ok := escapedControl(s[n:]); ok {
				b.WriteByte(control)
				n += len("x00") - 1
				continue
			}
			if n == len(s) || s[n] != '"' && s[n] != '\\' {
				return "", 0, errEscape
			}
		}
		b.WriteByte(s[n])
	}
	return "", 0, errQuote
}

// escapedControl parses the xHH after a backslash, which stands for a control character other than
// NUL. A line cannot contain such a character itself.
func escapedControl(s string) (control byte, ok bool) {
	if len(s) < len("x00") || s[0] != 'x' {
		return 0, false
	}
	code, err := strconv.ParseUint(s[1:3], 16, 8)
	return byte(code), err == nil && code != 0 && isControl(rune(code))
}

func isControl(r rune) bool { return r < ' ' || r == 0x7f }

// Quote returns a value of a condition that matches exactly this text, which must be UTF-8 without
// NUL. In a topic filter, percent signs must also be doubled.
func Quote(text string) string {
	needsQuotes := func(r rune) bool {
		return !unicode.IsGraphic(r) || unicode.IsSpace(r) || strings.ContainsRune(`"\,*%=`, r)
	}
	if text != "" && text[0] != '#' && !strings.ContainsFunc(text, needsQuotes) {
		return text
	}
	var b strings.Builder
	for _, r := range text {
		switch {
		case isControl(r):
			fmt.Fprintf(&b, `\x%02x`, r)
		case r == '"' || r == '\\':
			b.WriteString(`\` + string(r))
		default:
			b.WriteRune(r)
		}
	}
	return `"` + b.String() + `"`
}

// unquoted returns the text of the word. It returns false if any part of the word is quoted.
func (w word) unquoted() (string, bool) {
	if len(w.pieces) != 1 || w.pieces[0].quoted {
		return "", false
	}
	return w.pieces[0].text, true
}

// cut splits KEY=VALUE,VALUE or KEY!=VALUE. ok is false if the word has another form.
func (w word) cut() (key string, negate bool, values [][]textPiece, ok bool) {
	first := w.pieces[0]
	if first.quoted {
		return "", false, nil, false
	}
	key, rest, found := strings.Cut(first.text, "=")
	if !found {
		return "", false, nil, false
	}
	key, negate = strings.CutSuffix(key, "!")
	pieces := append([]textPiece{{rest, false}}, w.pieces[1:]...)
	return key, negate, splitValues(pieces), true
}

// splitValues splits at commas outside of quotes. An empty value has no pieces.
func splitValues(pieces []textPiece) [][]textPiece {
	values := [][]textPiece{nil}
	for _, p := range pieces {
		if p.quoted {
			values[len(values)-1] = append(values[len(values)-1], p)
			continue
		}
		for i, s := range strings.Split(p.text, ",") {
			if i > 0 {
				values = append(values, nil)
			}
			if s != "" {
				values[len(values)-1] = append(values[len(values)-1], textPiece{s, false})
			}
		}
	}
	return values
}

// joined returns the text of a value without quotes.
func joined(value []textPiece) string {
	var b strings.Builder
	for _, p := range value {
		b.WriteString(p.text)
	}
	return b.String()
}
