package syntax

import (
	"strings"
	"testing"
)

func TestAMistakeHasItsPlaceAndWhatWasExpected(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"":                                "line 1, column 1: expected SELECT, FOREACH or SET, not the end",
		"SELEC a FROM 't'":                "line 1, column 1: expected SELECT, FOREACH or SET, not SELEC",
		"SELECT FROM 't'":                 "line 1, column 8: expected an expression, not FROM",
		"SELECT a\nWHERE a = 1":           "line 2, column 1: expected a comma or FROM, not WHERE",
		"SELECT a, FROM 't'":              "line 1, column 11: expected an expression, not FROM",
		"SELECT a FROM":                   "line 1, column 14: expected a topic filter in quotation marks, not the end",
		"SELECT a FROM 't/#/x'":           "line 1, column 15: 't/#/x' is no topic filter: ",
		"SELECT a FROM '$share/g/t'":      "line 1, column 15: a flow gets each message once: leave out $share/ and the group",
		"SELECT a FROM 't' WHERE":         "line 1, column 24: expected an expression, not the end",
		"SELECT a FROM 't' LIMIT 1":       "line 1, column 19: expected the end, not LIMIT",
		"SELECT a FROM 't' WHERE a = 'x":  "line 1, column 29: what begins here has no end: expected another '",
		"SELECT a FROM 't' WHERE é = ‘x’": "line 1, column 29: ‘ is a typographic quotation mark",
		"SELECT a FROM 't';":              "line 1, column 18: a statement ends without a semicolon",
		"SELECT (a FROM 't'":              "line 1, column 11: expected ), not FROM",
		"SELECT f(a FROM 't'":             "line 1, column 12: expected a comma or ), not FROM",
		"SELECT end FROM 't'":             "line 1, column 8: expected an expression, not end: a field with this name needs backquotes, `end`",
		"SELECT 1 < 2 < 3 FROM 't'":       "line 1, column 14: expected AND or OR: comparisons cannot be chained",
		"SELECT CASE a END FROM 't'":      "line 1, column 15: expected WHEN, not END",
		"SELECT CASE WHEN a FROM 't'":     "line 1, column 20: expected then, not FROM",
		"SELECT a[0] FROM 't'":            "line 1, column 10: expected an index from 1: the first item has 1, the last one -1",
		"SELECT a[1..x] FROM 't'":         "line 1, column 13: expected an integer on both sides of the two dots",
		"SELECT a. FROM 't'":              "line 1, column 16: expected a comma or FROM, not the text 't'",
		"SELECT {'a' 1} FROM 't'":         "line 1, column 13: expected :, not 1",
		"SELECT cast(a, int) FROM 't'":    "line 1, column 14: expected as, not ,",
		"SET x = 1 SELECT a FROM 't'":     "line 1, column 5: expected a variable such as @x, not x",
		"SET @x = 1, @x = 2 SELECT a":     "line 1, column 13: @x has a value already: a variable never changes",
		"SELECT a # b FROM 't'":           "line 1, column 10: unexpected character '#'",

		"SELECT " + strings.Repeat("(", 200):                  "line 1, column 108: expressions are nested too deeply",
		"SELECT " + strings.Repeat("- ", 200):                 "line 1, column 208: expressions are nested too deeply",
		strings.Repeat(" ", MaxText+1):                        "line 1, column 1: expected at most 65536 bytes, not 65537",
		"SELECT 1" + strings.Repeat("+1", 9999) + " FROM 't'": "line 1, column 10008: the statement has more than 10000 parts",
	} {
		_, err := Parse(text, EMQX)
		if err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%.50q:\n%v\nwant %s", text, err, want)
		}
	}
}

func TestAnIndexInBracketsIsForOneProfileOnly(t *testing.T) {
	t.Parallel()
	_, err := Parse("SELECT a[1] FROM 't'", AWS)
	const want = "line 1, column 9: expected get(array, index): this profile has no index in brackets"
	if err == nil || err.Error() != want {
		t.Errorf("%v, want %s", err, want)
	}
}

func TestDoubleQuotesAreNamesOrTexts(t *testing.T) {
	t.Parallel()
	for profile, text := range map[Profile]bool{EMQX: false, AWS: true} {
		x, err := ParseExpression(`"a"`, profile)
		if _, isText := x.(*Literal); err != nil || isText != text {
			t.Errorf("%v: %T, %v", profile, x, err)
		}
	}
}

func TestAPlaceholderEndsAtItsBracket(t *testing.T) {
	t.Parallel()
	const text = `x ${get({"a": "}"}, "a")} y`
	_, end, err := ParsePlaceholder(text, 4, AWS)
	if err != nil || text[end:] != " y" {
		t.Errorf("%q, %v", text[end:], err)
	}
}

// FuzzParse looks for statements that make the parser panic or wait.
func FuzzParse(f *testing.F) {
	for _, seed := range []string{
		`SELECT payload.a[1..-1] AS b.c, * FROM "t/#", 'x' WHERE NOT a IN (1, 2) AND topic =~ 't/+'`,
		`FOREACH payload.a AS x DO x.y, upper(x.z) AS z INCASE x.i >= 1 FROM "t"`,
		`SET @a = 1.5e3 SELECT VALUE (SELECT VALUE n FROM e WHERE n = @a) FROM 't'`,
		`SELECT CASE x WHEN 1 THEN {"a": [1, 2], } ELSE cast(a AS int) END FROM t -- end`,
		"SELECT `end` || \"a\"\"b\" FROM t",
		"SELECT p",
	} {
		f.Add(seed, false)
		f.Add(seed, true)
	}
	f.Fuzz(func(t *testing.T, text string, aws bool) {
		profile := EMQX
		if aws {
			profile = AWS
		}
		s, err := Parse(text, profile)
		if err == nil {
			// only AWS IoT has statements without FROM
			if len(s.From) == 0 && !aws || len(s.Items) == 0 && len(s.Foreach) == 0 {
				t.Errorf("a statement without FROM or without a result: %+v", s)
			}
			return
		}
		var e *Error
		if e, _ = err.(*Error); e == nil || e.Line < 1 || e.Column < 1 || e.Msg == "" {
			t.Errorf("error %#v", err)
		}
	})
}
