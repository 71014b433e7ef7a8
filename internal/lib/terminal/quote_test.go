package terminal

import "testing"

var quotedWords = []struct{ word, sh, cmd string }{
	{`plain/a-1.crt`, `plain/a-1.crt`, `plain/a-1.crt`},
	{``, `''`, `""`},
	{`it's`, `'it'\''s'`, `it's`},
	{`C:\unio\`, `'C:\unio\'`, `C:\unio\`},
	{`C:\Program Files (x86)\a`, `'C:\Program Files (x86)\a'`, `"C:\Program Files (x86)\a"`},
	{`C:\my data\`, `'C:\my data\'`, `"C:\my data\\"`},
	{`R&D`, `'R&D'`, `"R&D"`},
	{`a^b`, `a^b`, `"a^b"`},
	{`a|b>c`, `'a|b>c'`, `"a|b>c"`},
	{`50%`, `50%`, `"50"%`},
	{`%OS%`, `%OS%`, `%"OS"%`},
	{`a\%%b^`, `'a\%%b^'`, `"a\\"%%"b^"`},
	{`%OS:a=b% & c\`, `'%OS:a=b% & c\'`, `%"OS:a=b"%" & c\\"`},
	{`{"t": 31}`, `'{"t": 31}'`, `"{\"t\": 31}"`},
	{`"a" > 3`, `'"a" > 3'`, `"\"a\" > 3"`},
	{`say "a&b"`, `'say "a&b"'`, `^"say \^"a^&b\^"^"`},
	{`"^"%"`, `'"^"%"'`, `^"\^"^^\^"^"%^"\^"^"`},
	{`5" disk`, `'5" disk'`, `^"5\^" disk^"`},
	{`a\"b\\"`, `'a\"b\\"'`, `"a\\\"b\\\\\""`},
}

func TestWordsAreQuotedForEachShell(t *testing.T) {
	t.Parallel()
	for _, c := range quotedWords {
		if got := quoteForSh(c.word); got != c.sh {
			t.Errorf("%s is %s for sh, want %s", c.word, got, c.sh)
		}
		if got := quoteForCmd(c.word); got != c.cmd {
			t.Errorf("%s is %s for cmd, want %s", c.word, got, c.cmd)
		}
	}
}

func TestExamplesAreTranslatedForCmd(t *testing.T) {
	t.Parallel()
	for sh, want := range map[string]string{
		`u sub -t 'rooms/#' -v`:           `u sub -t rooms/# -v`,
		`u pub -m '{"on": true}'`:         `u pub -m "{\"on\": true}"`,
		`u eval "SELECT t FROM 'a/#'"`:    `u eval "SELECT t FROM 'a/#'"`,
		`u eval "f('%Y-%m')"`:             `u eval "f('"%"Y-"%"m')"`,
		"u read \\\n  --csv":              "u read ^\n  --csv",
		"u top  # ann's\nu top  # bob's":  "u top  & rem ann's\nu top  & rem bob's",
		`echo 'long secret' | u user add`: `echo long secret| u user add`,
	} {
		if got := examplesForCmd(sh); got != want {
			t.Errorf("%s is %s, want %s", sh, got, want)
		}
	}
}
