package flowfile

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/testkit/testenv"
)

// TestFlowsWorkAsTheManualsOfOthersSay runs the files of testdata. They are examples for users,
// too.
func TestFlowsWorkAsTheManualsOfOthersSay(t *testing.T) {
	t.Parallel()
	names, err := filepath.Glob("testdata/*.toml")
	if err != nil || len(names) < 2 {
		t.Fatalf("%v, %v", names, err)
	}
	for _, name := range names {
		text := testenv.ReadFile(t, name)
		f, err := Parse(name, text, nil)
		if err != nil {
			t.Error(err)
			continue
		}
		for _, c := range f.Cases {
			if err := c.Run(); err != nil {
				t.Errorf("%s:%d: %s: %v", name, c.Line, c.Name, err)
			}
		}
	}
}

func TestEachMistakeHasItsLine(t *testing.T) {
	t.Parallel()
	const text = `# a comment
[flow.hot]
sql = '''
SELECT payload.temp AS t
FROM "a/#" WHERE
'''

[flow."cold one"]
sql = 'SELECT temp FROM "a"'
profile = "azure"
actoins = []

[flow.empty]

[[case]]
flow = "none"
topic = "a"
want = '{}'

[[case]]
sql = 'SELECT topic FROM a'
template = '${a b}'
properties = {x = "y"}
`
	_, err := Parse("f", []byte(text), nil)
	if err == nil {
		t.Fatal("no mistake")
	}
	const want = `f:6: sql: column 1: expected an expression, not the end
f:10: profile: expected the profile emqx or aws, not "azure"
f:11: flow.cold one.actoins: this is not known here
f:13: expected sql = 'SELECT ...'
f:15: flow: expected the name of a flow in this file, or sql
f:20: expected either want with the results, or fails with a part of the message
f:22: template: column 5: expected }, not b
f:23: properties: expected Content-Type, Response-Topic, Correlation-Data, or ` +
		`Payload-Format-Indicator with 0 or 1`
	if got := err.Error(); got != want {
		t.Errorf("%s\nwant:\n%s", got, want)
	}
}

func TestAFileThatIsNotTOMLHasALine(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"[flow.a]\nsql = x\n":          "f:2: ",
		"[flow.a]\nsql = 5\n":          "f:2: ",
		"[[case]]\n\nwant = [1]\n":     "f:3: case.want: expected results as texts",
		"[[case]]\npeer = 'localhost'": "f:2: case.peer: ",
	} {
		if _, err := Parse(
			"f",
			[]byte(text),
			nil,
		); err == nil ||
			!strings.HasPrefix(err.Error(), want) {
			t.Errorf("%q: %v, want %s", text, err, want)
		}
	}
}

func TestACaseTellsTheDifference(t *testing.T) {
	t.Parallel()
	const text = `[flow.a]
sql = 'SELECT payload.x AS x FROM "a" WHERE x > 0'
[[case]]
topic = "a"
payload = '{"x":1}'
want = '{"x":2}'
[[case]]
topic = "b"
want = '{"x":2}'
[[case]]
topic = "a"
payload = '{"x":1}'
want = []
[[case]]
topic = "a"
payload = '{"x":"y"}'
want = []
[[case]]
topic = "a"
payload = '{"x":1}'
fails = "zero"
`
	f, err := Parse("f", []byte(text), nil)
	if err != nil {
		t.Fatal(err)
	}
	for i, want := range []string{
		`expected {"x":2}, not {"x":1}`,
		`expected {"x":2}, not no result`,
		`expected no result, not {"x":1}`,
		`expected a result, but: line 1, column 40: a number cannot be compared`,
		`expected the message "zero", not {"x":1}`,
	} {
		if err := f.Cases[i].Run(); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("case %d: %v, want %s", i+1, err, want)
		}
	}
}
