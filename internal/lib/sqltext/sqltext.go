// Package sqltext finds the parts of an SQL query that can have parameters.
package sqltext

import "strings"

// Quoted returns the length of the quoted text or the comment at the beginning of text. It returns
// 0 if there is neither.
func Quoted(text string) int {
	for _, q := range [...]struct{ begin, end string }{
		{"'", "'"}, {`"`, `"`}, {"`", "`"}, {"--", "\n"}, {"/*", "*/"},
	} {
		if !strings.HasPrefix(text, q.begin) {
			continue
		}
		if n := strings.Index(text[len(q.begin):], q.end); n >= 0 {
			return len(q.begin) + n + len(q.end)
		}
		return len(text)
	}
	return 0
}

// Rewrite replaces parts of a query outside of quotes and comments. For the rest of the text,
// replace returns how many bytes to replace by what, or 0.
func Rewrite(text string, replace func(rest string) (n int, by string)) string {
	var b strings.Builder
	for text != "" {
		n, by := replace(text)
		if n == 0 {
			n = max(Quoted(text), 1)
			by = text[:n]
		}
		b.WriteString(by)
		text = text[n:]
	}
	return b.String()
}
