package sql

import (
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/lib/lazyregexp"
	"github.com/uniomq/unio/internal/lib/sqltext"
)

// query is a query with parameters.
type query struct {
	text       string
	letters    string // of the placeholders, in order
	parameters []*auth.Template
}

// namedPlaceholder finds ${NAME} at the beginning of a text, also alone within double quotes.
var namedPlaceholder = lazyregexp.New(`^\$\{[^}]*\}|^"\$\{[^}"]*\}"`)

// parseQuery replaces placeholders with parameters. A string literal with ${NAME} becomes one
// parameter. It returns an error if %u, %c or %a is within quotes or a comment, where it would be
// plain text, and not the value that the operator expects. letters are the allowed placeholders.
func parseQuery(text, letters string, numbered bool) (query, error) {
	var q query
	var b strings.Builder
	for text != "" {
		n, t, err := nextToken(b.String(), text, letters)
		if err != nil {
			return q, err
		}
		if t != nil {
			b.WriteString(q.addParameter(t, numbered))
		} else {
			b.WriteString(text[:n])
		}
		text = text[n:]
	}
	q.text = b.String()
	return q, nil
}

// nextToken returns the length of the first token of text, and its template if it is a parameter.
// before is the query up to there.
func nextToken(before, text, letters string) (n int, t *auth.Template, err error) {
	if named := namedPlaceholder.FindString(text); named != "" {
		t, err = auth.ParseNamed(strings.Trim(named, `"`), letters)
		return len(named), t, err
	}
	if len(text) > 1 && text[0] == '%' && strings.IndexByte("ucat", text[1]) >= 0 &&
		!wordAt(text[2:]) {
		t, err = auth.ParseTemplate(text[:2], letters)
		return 2, t, err
	}
	if strings.HasPrefix(text, "${") {
		return 0, nil, errors.New("expected } after ${")
	}
	n = sqltext.Quoted(text)
	for n > 0 && text[0] == '\'' && strings.HasPrefix(text[n:], "'") { // a doubled quote
		n += sqltext.Quoted(text[n:])
	}
	quoted := text[:n]
	switch {
	case shortPlaceholder.MatchString(quoted) && !patternOperator.MatchString(before):
		err = errors.New(
			"expected %u, %c and %a outside of quotes and comments: they are parameters")
	case shortPlaceholder.MatchString(wildcardAndWord.ReplaceAllString(quoted, " ")):
		err = fmt.Errorf("expected no %%u, %%c or %%a in the pattern %.100s; if a wildcard is "+
			"meant, end the string after it, and concatenate the rest", quoted)
	case strings.Contains(quoted, "${") && text[0] != '-' && text[0] != '/':
		t, err = parseLiteral(before, quoted, letters)
	}
	return max(n, 1), t, err
}

var (
	shortPlaceholder = lazyregexp.New(`%[uca]`)
	// wildcardAndWord finds a wildcard of LIKE that is followed by a word, as in '%admin%'.
	wildcardAndWord = lazyregexp.New(`%[uca]\pL`)
)

// patternOperator finds an operator at the end of a text that takes a pattern on its right.
var patternOperator = lazyregexp.New(
	`(?i)(\b(I?LIKE|RLIKE|REGEXP|GLOB|SIMILAR\s+TO)(\s+BINARY)?|~\*?)[\s(]*$`)

// parseLiteral returns the template for a quoted text with placeholders.
func parseLiteral(before, quoted, letters string) (*auth.Template, error) {
	inner, isClosed := strings.CutSuffix(quoted[1:], "'")
	if quoted[0] != '\'' || !isClosed || strings.Contains(inner, `\`) {
		return nil, fmt.Errorf("expected a placeholder outside of quotes, or within single quotes "+
			"without a backslash, not %.100s", quoted)
	}
	t, err := auth.ParseNamed(strings.ReplaceAll(inner, "''", "'"), letters)
	if err == nil && t.Letters() != "" && patternOperator.MatchString(before) {
		err = fmt.Errorf("expected no placeholder in the pattern %.100s: a client could put "+
			"wildcards into it", quoted)
	}
	return t, err
}

// addParameter returns what stands for the new parameter in the text of the query.
func (q *query) addParameter(t *auth.Template, numbered bool) string {
	q.parameters = append(q.parameters, t)
	q.letters += t.Letters()
	switch {
	case !numbered:
		return "?"
	case t.Text() != "": // PostgreSQL cannot infer the type of a parameter in every place
		return fmt.Sprintf("CAST($%d AS text)", len(q.parameters))
	}
	return fmt.Sprintf("$%d", len(q.parameters))
}

// errTopicSyntax means that a value would change the meaning of a topic that the query builds.
var errTopicSyntax = errors.New("expected none of /+#%$ in a value that is part of a topic")

// arguments returns the values of the parameters. A literal with a slash counts as a topic.
func (q *query) arguments(v auth.Values) (args []any, err error) {
	for _, t := range q.parameters {
		isTopic := strings.Contains(t.Text(), "/")
		args = append(args, t.FillEscaped(v, func(value string) string {
			if isTopic && strings.ContainsAny(value, "/+#%$") {
				err = errTopicSyntax
			}
			return value
		}))
	}
	return args, err
}

// wordAt reports whether text begins with a letter, a digit or an underscore. In "10 %amount", the
// percent sign is an operator and not the begin of a parameter.
func wordAt(text string) bool {
	r, _ := utf8.DecodeRuneInString(text)
	return r == '_' || '0' <= r && r <= '9' || 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z'
}
