package logs

import (
	"strings"

	"github.com/uniomq/unio/internal/lib/lazyregexp"
)

// NotShown replaces a text that may quote a payload.
const NotShown = "(not shown without the scope payloads:read)"

var (
	// aboutMessage matches a line about a flow or a validation, up to its error.
	aboutMessage = lazyregexp.New(`\b(?:Flow|Validation|The hook of the validation) .*?: `)
	// restOfString matches what is left of a string in JSON, without its closing quote.
	restOfString = lazyregexp.New(`^(?:[^"\\]|\\.)*`)
)

// WithoutPayload returns a line without the error of a flow or a validation, because that may quote
// a payload. A line in JSON stays valid.
func WithoutPayload(line string) string {
	at := aboutMessage.FindStringIndex(line)
	if at == nil {
		return line
	}
	redacted, rest := line[:at[1]]+NotShown, line[at[1]:]
	if strings.HasPrefix(line, "{") {
		return redacted + restOfString.ReplaceAllString(rest, "")
	}
	return redacted
}
