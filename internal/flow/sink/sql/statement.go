package sql

import (
	"errors"
	"strconv"
	"strings"
)

var errQuoted = errors.New("expected the placeholders outside of quotation marks and comments: " +
	"they are parameters")

// parameters joins the texts between placeholders to a statement with parameters.
func parameters(texts []string, numbered bool) (string, error) {
	var b strings.Builder
	for i, text := range texts {
		if i > 0 {
			if numbered {
				b.WriteString("$" + strconv.Itoa(i))
			} else {
				b.WriteByte('?')
			}
		}
		b.WriteString(text)
		if i < len(texts)-1 && !isOutside(strings.Join(texts[:i+1], " ")) {
			return "", errQuoted
		}
	}
	return b.String(), nil
}

// isOutside reports whether a statement that begins so is in no quotation marks and no comment now.
func isOutside(text string) bool {
	for text != "" {
		end, begun := "", ""
		for _, q := range [...]struct{ begin, end string }{
			{"'", "'"}, {`"`, `"`}, {"`", "`"}, {"--", "\n"}, {"/*", "*/"},
		} {
			if strings.HasPrefix(text, q.begin) {
				begun, end = q.begin, q.end
			}
		}
		if end == "" {
			text = text[1:]
			continue
		}
		_, rest, found := strings.Cut(text[len(begun):], end)
		if !found {
			return false
		}
		text = rest
	}
	return true
}
