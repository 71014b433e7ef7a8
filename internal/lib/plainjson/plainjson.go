// Package plainjson writes JSON with only the escapes that JSON needs.
package plainjson

import (
	"bytes"
	"encoding/json"
	"strconv"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"
)

// Marshal is json.Marshal without the escapes that JSON does not need. Use it for all that a device
// or a caller of the API gets, because the parsers of small devices do not undo escapes: to them,
// \u0026 in a URL is not an ampersand. Marshal also removes such escapes from a json.RawMessage,
// which may have got them in the store or on its way between nodes.
func Marshal(v any) ([]byte, error) {
	text, err := json.Marshal(v)
	return Unescape(text), err
}

// Unescape replaces the needless escapes in valid JSON by their characters. It keeps those of
// quotation marks, backslashes, control characters and lone surrogates (RFC 8259, section 7). It
// returns text itself if that has no escape.
func Unescape(text []byte) []byte {
	if bytes.IndexByte(text, '\\') < 0 {
		return text
	}
	out := make([]byte, 0, len(text))
	for {
		i := bytes.IndexByte(text, '\\')
		if i < 0 {
			return append(out, text...)
		}
		out = append(out, text[:i]...)
		text = text[i:]
		r, size := needlessEscape(text)
		if size > 0 {
			out = utf8.AppendRune(out, r)
		} else {
			// The character after the backslash may be a backslash, which begins no escape.
			size = min(2, len(text))
			out = append(out, text[:size]...)
		}
		text = text[size:]
	}
}

// unicodeEscapeSize is the length of an escape such as \u0026.
const unicodeEscapeSize = 6

// needlessEscape returns the character and the length of the escape that text begins with. The
// length is 0 if JSON needs an escape there.
func needlessEscape(text []byte) (r rune, size int) {
	if bytes.HasPrefix(text, []byte(`\/`)) {
		return '/', 2
	}
	r = codeUnit(text)
	if r < ' ' || r == '"' || r == '\\' {
		return 0, 0
	}
	if !utf16.IsSurrogate(r) {
		return r, unicodeEscapeSize
	}
	r = utf16.DecodeRune(r, codeUnit(text[unicodeEscapeSize:]))
	if r == unicode.ReplacementChar {
		return 0, 0
	}
	return r, 2 * unicodeEscapeSize
}

// codeUnit returns the number in the escape \uXXXX that text begins with, or else -1.
func codeUnit(text []byte) rune {
	if len(text) < unicodeEscapeSize || !bytes.HasPrefix(text, []byte(`\u`)) {
		return -1
	}
	n, err := strconv.ParseUint(string(text[2:unicodeEscapeSize]), 16, 16)
	if err != nil {
		return -1
	}
	return rune(n)
}
