package lang

import (
	"strings"

	"github.com/uniomq/unio/internal/lib/value"
)

// A Quota counts the memory that several compiled texts keep together, besides what grows with
// their length. Its methods are like the functions of the same names. A nil Quota counts nothing.
type Quota struct {
	// Limit is the number of bytes beyond which a text is refused. 0 means no limit.
	Limit int64
	// Used is the number of bytes so far.
	Used int64
}

// unicodeClassBytes is about the memory of a large class such as \pL in a regular expression.
const unicodeClassBytes = 8 << 10

// take counts some bytes, and reports whether they are within the limit.
func (q *Quota) take(bytes int) bool {
	if q == nil {
		return true
	}
	q.Used += int64(bytes)
	return q.Limit == 0 || q.Used <= q.Limit
}

// reserveArgument is reserve for a constant argument that a function prepares, such as a regular
// expression.
func (c *compiler) reserveArgument(at, bytes int, argument value.Value) bool {
	if bytes > 0 {
		classes := strings.Count(argument.Text(), `\p`) + strings.Count(argument.Text(), `\P`)
		c.quota.take(classes * unicodeClassBytes) // reserve reports an excess
	}
	return c.reserve(at, bytes)
}
