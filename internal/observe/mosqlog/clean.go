package mosqlog

import (
	"strconv"
	"unicode/utf8"
)

// appendMessage appends a message. It keeps a tab at the beginning, because Mosquitto's lists of
// filters begin with one.
func appendMessage(line []byte, s string) []byte {
	if s != "" && s[0] == '\t' {
		line, s = append(line, '\t'), s[1:]
	}
	return appendClean(line, s)
}

// appendClean appends a text without dangerous characters. Control characters (C0, DEL and C1) and
// bytes that are not UTF-8 become \xNN. Other invisible characters become \uNNNN or \UNNNNNNNN.
// They could end a line (U+2028), change the direction of the text (U+202E), or hide in a name
// (U+200B).
func appendClean(line []byte, s string) []byte {
	plain := 0
	for plain < len(s) && s[plain] >= ' ' && s[plain] < 0x7F {
		plain++
	}
	line = append(line, s[:plain]...)
	for i := plain; i < len(s); {
		r, size := utf8.DecodeRuneInString(s[i:])
		switch {
		case r < ' ', r >= 0x7F && r < 0xA0:
			line = appendHex(line, byte(r))
		case r == utf8.RuneError && size == 1:
			line = appendHex(line, s[i])
		case r > 0x7F && !strconv.IsGraphic(r):
			quoted := strconv.AppendQuoteRuneToASCII(nil, r)
			line = append(line, quoted[1:len(quoted)-1]...)
		default:
			line = append(line, s[i:i+size]...)
		}
		i += size
	}
	return line
}

// Clean returns a text as it appears in log lines.
func Clean(s string) string { return string(appendClean(nil, s)) }

func appendHex(line []byte, b byte) []byte {
	const digits = "0123456789abcdef"
	return append(line, '\\', 'x', digits[b>>4], digits[b&15])
}
