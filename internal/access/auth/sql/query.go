package sql

import (
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/uniomq/unio/internal/lib/sqltext"
)

// query is a query with parameters.
type query struct {
	text    string
	letters string // the letter u, c, a or t of each parameter, in order
}

// parseQuery replaces %u, %c and %a with parameters. It returns an error if one of them is within
// quotes or a comment. A quoted parameter would be plain text, and not the value that the operator
// expects.
func parseQuery(text string, numbered bool) (query, error) {
	var q query
	var b strings.Builder
	for i := 0; i < len(text); {
		if n := sqltext.Quoted(text[i:]); n > 0 {
			if strings.Contains(text[i:i+n], "%u") || strings.Contains(text[i:i+n], "%c") ||
				strings.Contains(text[i:i+n], "%a") {
				return q, errors.New(
					"expected %u, %c and %a outside of quotes and comments: they are parameters")
			}
			b.WriteString(text[i : i+n])
			i += n
			continue
		}
		if text[i] == '%' && i+1 < len(text) && strings.IndexByte("ucat", text[i+1]) >= 0 &&
			!wordAt(text[i+2:]) {
			q.letters += text[i+1 : i+2]
			if numbered {
				fmt.Fprintf(&b, "$%d", len(q.letters))
			} else {
				b.WriteByte('?')
			}
			i += 2
			continue
		}
		b.WriteByte(text[i])
		i++
	}
	q.text = b.String()
	return q, nil
}

// wordAt reports whether text begins with a letter, a digit or an underscore. In "10 %amount", the
// percent sign is an operator and not the begin of a parameter.
func wordAt(text string) bool {
	r, _ := utf8.DecodeRuneInString(text)
	return r == '_' || '0' <= r && r <= '9' || 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z'
}
