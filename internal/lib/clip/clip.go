// Package clip shortens texts that clients choose, before they are kept or logged.
package clip

import "strings"

// Name is the number of bytes that are kept of a client id, a user name or a topic.
const Name = 256

const ellipsis = "..."

// End returns s if it has at most most bytes, and otherwise its beginning and "...". A shortened
// text does not keep s in memory.
func End(s string, most int) string {
	if len(s) <= most {
		return s
	}
	return strings.ToValidUTF8(s[:most], "") + ellipsis
}

// Middle is like End, but leaves out the middle. It is for sentences that end with a cause.
func Middle(s string, most int) string {
	if len(s) <= most {
		return s
	}
	return End(s, most/2) + strings.ToValidUTF8(s[len(s)-most/2:], "")
}
