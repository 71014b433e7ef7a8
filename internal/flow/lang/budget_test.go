package lang

import (
	"errors"
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/flow/lang/function"
	"github.com/uniomq/unio/internal/flow/lang/schema"
	"github.com/uniomq/unio/internal/lib/value"
	"github.com/uniomq/unio/mqtt"
)

// many returns n texts with commas between them. A # in the text is its number.
func many(n int, text string) string {
	var all strings.Builder
	for i := range n {
		all.WriteString(strings.ReplaceAll(text, "#", fmt.Sprint(i)) + ",")
	}
	return strings.TrimSuffix(all.String(), ",")
}

// allocated returns the bytes that the program allocates meanwhile. So the test must run alone.
func allocated(work func()) int64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	work()
	runtime.ReadMemStats(&after)
	return int64(after.TotalAlloc - before.TotalAlloc)
}

// apply does what a flow does with a message, and returns the number of results.
func apply(s *Statement, t *Template, m *Message) (results int, err error) {
	if matches, err := s.Check(m); !matches {
		return 0, err
	}
	var text []byte
	err = s.Run(m, func(o Output) (err error) {
		if results++; t != nil {
			text, err = t.Append(text[:0], o)
		} else {
			text, err = o.AppendJSON(text[:0])
		}
		return err
	})
	return results, err
}

// counted fails if the memory that work allocates is not in proportion to the steps that it spends.
// Work that escapes the budget seldom does so without memory.
func counted(t *testing.T, name string, m *Message, work func()) {
	t.Helper()
	const perStep, free = 160, 2 << 20
	bytes := allocated(work)
	steps, _ := m.Budget.Spent()
	if m.Budget.Brief {
		steps = min(steps, value.BriefSteps)
	}
	if bytes > perStep*steps+free {
		t.Errorf("%.100s: %d bytes for %d steps", name, bytes, steps)
	}
}

func doubled(n int) string {
	text := "SET @v0 = [1]"
	for i := range n {
		text += fmt.Sprintf(", @v%d = [@v%d, @v%[2]d]", i+1, i)
	}
	return text
}

const tree = `{"oneOf": [
	{"properties": {"kind": {"const": "a"}, "child": {"$ref": "#"}}, "required": ["kind"]},
	{"properties": {"kind": {"const": "b"}, "child": {"$ref": "#"}}, "required": ["kind"]}]}`

func schemas(t testing.TB) map[string]*schema.Schema {
	all := make(map[string]*schema.Schema)
	for name, s := range map[string][2]string{
		"tree": {"json", tree},
		"hidden": {"json", `{"$ref": "b", "$id": "http://x/a", "$defs": {
			"only/dynamic": {"$dynamicAnchor": "n", "allOf": [
				{"items": {"$dynamicRef": "b#n"}}, {"items": {"$dynamicRef": "b#n"}}]},
			"b": {"$id": "b", "$dynamicRef": "#n", "$defs": {"n": {"$dynamicAnchor": "n"}}}}}`},
		"texts":   {"json", `{"items": {"type": "string"}}`},
		"unique":  {"json", `{"uniqueItems": true}`},
		"pattern": {"json", `{"pattern": "[ab]{1000}c"}`},
		"readings": {"json", `{"properties": {"a": {"items": {"required": ["id"], "properties": {
			"id": {"type": "string", "pattern": "^s-[0-9]+$"},
			"v": {"type": "number", "minimum": -50}}}}}}`},
		"packed":  {"protobuf", `syntax = "proto3"; message M { repeated sint32 n = 1; }`},
		"decimal": {"avro", `{"type": "bytes", "logicalType": "big-decimal"}`},
		"nulls":   {"avro", `{"type": "array", "items": {"type": "array", "items": "null"}}`},
		"records": {"avro", `{"type": "array", "items":
			{"type": "record", "name": "R", "fields": [{"name": "n", "type": "int"},
				{"name": "s", "type": "string"}]}}`},
		"either": {"avro", `{"type": "record", "name": "A", "namespace": "x", "fields": [
			{"name": "c", "type": ["null", "A", {"type": "record", "name": "B",
				"fields": [{"name": "c", "type": ["null", "x.A", "B"]}]}]}]}`},
	} {
		var err error
		if all[name], err = schema.Parse(s[0], s[1], ""); err != nil {
			t.Fatal(name, err)
		}
	}
	return all
}

// load is a statement without FROM, with a payload and perhaps a template.
type load struct{ sql, payload, template string }

func (l load) parse(t testing.TB, p Profile) (*Statement, *Template) {
	t.Helper()
	head, where, found := strings.Cut(l.sql, " FROM WHERE ")
	if head += " FROM 't'"; found {
		head += " WHERE " + where
	}
	s := parse(t, head, p)
	if l.template == "" {
		return s, nil
	}
	template, err := s.ParseTemplate(l.template)
	if err != nil {
		t.Fatal(err)
	}
	return s, template
}

func costly() []load {
	r := strings.Repeat
	items := `"a":[` + many(3000, "1") + `]`
	each := func(condition, x string) load {
		return load{
			sql:     "FOREACH payload.a INCASE " + condition,
			payload: `{` + items + `,"x":` + x + `}`,
		}
	}
	check := func(name, payload string) load {
		return load{sql: "SELECT schema_check('" + name + "', payload) AS x", payload: payload}
	}
	object := "{" + many(3000, `"k#":1`) + "}"
	return []load{
		{sql: doubled(50) + " SELECT 1 AS x FROM WHERE @v50 = @v50"},
		{sql: doubled(50) + " SELECT CASE @v50 WHEN @v50 THEN 1 END AS x"},
		{sql: doubled(50) + " SELECT contains(@v49, @v50) AS x"},
		{sql: doubled(50) + " SELECT cbor_encode(@v50) AS x"},
		{sql: doubled(50) + " SELECT @v50 AS x"},
		{sql: doubled(50) + " SELECT 1 AS x", template: "${@v50}"},
		{sql: "SELECT [" + many(3000, "[-#..7000]") + "] AS x"},
		{sql: "FOREACH [1..10000] DO item AS x", template: r("${x + 1}", 3000)},
		{sql: "FOREACH [1..1000] DO '' AS x", template: r("${x}", 3000)},
		{sql: "FOREACH [1..1000] DO '' AS x", template: "${" + r("x.", 3000) + "x}"},
		each(r("item + ", 3000)+"1 = 0", "1"),
		each("payload.x != payload.x", object),
		each("is_null(map_put('a', 1, payload.x))", object),
		each("0 IN payload.x", "["+many(3000, "5e-324")+"]"),
		each("'x' IN payload.x", "["+many(3000, `"\n"`)+"]"),
		each("is_null(map_get('y', map_get('x', payload)))", "{"+many(3000, `"\n#":1`)+"}"),
		each("payload.x < 0", `"5e-324"`),
		each("payload.x % 1e-300 < 0", "1e300"),
		each("payload.x * payload.x = 0", r("9", 3000)),
		each("payload.x < payload.x", r("9", 3000)),
		each("is_float(payload.x)", r("9", 3000)),
		each("spb_encode(payload.x) = ''", `{"metrics":[`+many(300, `{"int_value":-#}`)+"]}"),
		check("decimal", "\x0e\x02\x01\xfe\xff\xff\xff\x0f"),
		each("payload.x || '' = ''", "1e300"),
		each("trim(payload.x, payload.x) = 'x'", `"`+r("ä", 9000)+`"`),
		each("gzip(payload.x) = ''", `"x"`),
		each("regex_match('', payload.x)", `"(?i)`+r(`[B-\\x{1E942}]`, 20)+`x"`),
		each("regex_match('', payload.x)", `"(?:`+r("ab", 400)+`){1000}"`),
		each("time_to_epoch(payload.x, 'V') = 0", `"Europe/Paris"`),
		{sql: "SELECT regex_replace(payload, 'a*b|a', '') AS x", payload: r("a", 20_000)},
		{sql: "SELECT regex_replace(payload, '.+', payload) AS x", payload: r("&", 20_000)},
		{
			sql:     "SELECT regex_match(payload, '" + r("[ab]{1000}", 30) + "c') AS x",
			payload: r("a", 60_000),
		},
		{sql: "SELECT split(payload, ',', 'notrim') AS x", payload: r(",", 3<<20)},
		{sql: "SELECT parse_time(payload, 0) AS x", payload: r("yM", 400_000)},
		check("tree", r(`{"kind":"b","child":`, 40)+`{"kind":"a"}`+r("}", 40)),
		check("hidden", r("[", 40)+r("]", 40)),
		check("texts", "["+r("1,", 500_000)+"1]"),
		check("pattern", `"`+r("a", 500_000)+`"`),
		check("packed", "\x0a\xc0\x84\x3d"+r("\x01", 1_000_000)),
		check("nulls", "\xc0\x9a\x0c"+r("\x80\x40\x00", 100_000)+"\x00"),
		check("records", "\xc0\x84\x3d"+r("\x00\x00", 500_000)+"\x00"),
		{sql: "SELECT sparkplug_decode(payload) AS x", payload: r("\x12\x00", 500_000)},
		{
			sql:     "SELECT cbor_decode(payload) AS x",
			payload: "\x85" + r("\x99\xff\xff"+r("\xa1\x00\x00", 65535), 5),
		},
		{
			sql:     "SELECT schema_encode('either', json_decode(payload)) AS x",
			payload: r(`{"c":`, 60) + "1" + r("}", 60),
		},
	}
}

// The brief budget counts as the whole one does, and ends sooner.
func TestABudgetEndsAllKindsOfWork(t *testing.T) {
	all := schemas(t)
	for _, l := range costly() {
		s, template := l.parse(t, EMQX)
		m := message(l.payload)
		m.Schemas, m.Budget.Brief = all, true
		counted(t, l.sql, m, func() {
			if _, err := apply(s, template, m); !errors.Is(err, value.ErrBrief) {
				t.Errorf("%.100s: %v", l.sql, err)
			}
		})
	}
}

func TestTheWholeBudgetHasAnEnd(t *testing.T) {
	t.Parallel()
	stopped := make(chan struct{})
	close(stopped)
	for _, c := range []struct {
		load
		stop chan struct{}
		want error
	}{
		{costly()[0], stopped, value.ErrStopped},
		{
			load{sql: "FOREACH [1..10000] INCASE " + strings.Repeat("false AND ", 3000) + "true"},
			nil, value.ErrSteps,
		},
		{
			load{sql: "SELECT split(payload, ',') AS x", payload: strings.Repeat(",", 2<<20)},
			nil, value.ErrBytes,
		},
	} {
		s, _ := c.parse(t, EMQX)
		m := message(c.payload)
		m.Budget.Stop = c.stop
		if _, err := apply(s, nil, m); !errors.Is(err, c.want) {
			t.Errorf("%.50s: %v, want %v", c.sql, err, c.want)
		}
	}
}

// ordinary returns large payloads as devices send them, with statements as people write them.
func ordinary() []load {
	r := strings.Repeat
	readings := `{"meta":{"site":"` + r(`north\n`, 2000) + `"},"a":[` +
		many(9000, `{"id":"s-#","site":"north","v":21.53,"t":1708703790870,"tags":["x","y"]}`) + "]}"
	return []load{
		{"FOREACH payload.a AS s DO clientid, upper(s.id) AS id, s.v * 1.8 AS f, length(payload.a) " +
			"AS n, map_get('meta', payload) AS m INCASE s.site != payload.meta.site AND " +
			"regex_match(s.id, '^s-[0-9]+$')", readings, "${clientid}/${id} ${f} ${n}"},
		{sql: "SELECT * FROM WHERE schema_check('readings', payload)", payload: readings},
		{
			sql:     "SELECT (SELECT id FROM payload.a WHERE v > 0) AS x, md5(payload) AS y",
			payload: readings,
		},
		{
			sql:     "SELECT sparkplug_decode(payload) AS p FROM WHERE length(p.metrics) > 0",
			payload: r("\x12\x25\x0a\x18plant/line-1/temperature\x18\x80\x80\x80\x80\x80\x20\x20\x03\x50\x15", 25_000),
		},
		{
			sql:     "SELECT schema_decode('records', payload) AS x",
			payload: "\xc0\xb8\x02" + r("\x02\x10sensor-7", 20_000) + "\x00",
		},
		{sql: `SELECT regex_replace(payload, '\s+', ' ') AS x`, payload: r("some  words ", 5000)},
		{
			sql:     "SELECT 1 AS x FROM WHERE NOT payload.a IN payload.b",
			payload: `{"a":{` + many(2000, `"k#":1`) + `},"b":[` + many(8000, "{}") + "]}",
		},
		{sql: "SELECT 1 AS x FROM WHERE schema_check('unique', payload)", payload: signs(11)},
	}
}

// signs returns all arrays of n numbers that are 1 or -1.
func signs(n int) string {
	all := []string{"1", "-1"}
	for range n - 1 {
		var longer []string
		for _, s := range all {
			longer = append(longer, s+",1", s+",-1")
		}
		all = longer
	}
	return "[[" + strings.Join(all, "],[") + "]]"
}

func TestLargeOrdinaryMessagesAreWithinTheBudget(t *testing.T) {
	all := schemas(t)
	for _, l := range ordinary() {
		s, template := l.parse(t, EMQX)
		m := message(l.payload)
		m.Schemas = all
		counted(t, l.sql, m, func() {
			if n, err := apply(s, template, m); n == 0 || err != nil {
				t.Errorf("%.100s: %d results, %v", l.sql, n, err)
			}
		})
		if steps, _ := m.Budget.Spent(); steps > value.MaxSteps/2 {
			t.Errorf("%.100s: %d steps", l.sql, steps)
		}
	}
}

func TestManyUserPropertiesAreRead(t *testing.T) {
	t.Parallel()
	var p mqtt.Properties
	for i := range 40_000 {
		p.AddUser(fmt.Sprint(i%39_999), fmt.Sprint(i))
	}
	m := message("")
	m.Properties = p.AppendForwarded(nil)
	s := parse(t, `SELECT pub_props.'User-Property'.'0' AS x FROM "t"`, EMQX)
	m.Budget.Brief = true
	if _, err := run(s, m); !errors.Is(err, value.ErrBrief) {
		t.Errorf("in an event loop: %v", err)
	}
	m.Budget = value.Budget{}
	if got, err := run(s, m); got != `{"x":"39999"}` {
		t.Error(got, err)
	}
}

// arguments returns large values of each kind, and the smallest and greatest integers.
func arguments(size int) (payload string, names []string) {
	return fmt.Sprintf(`{"t":"%s","a":[%s],"o":{%s},"i":9223372036854775807,`+
			`"j":-9223372036854775808}`, strings.Repeat("a.", size), many(size/4, `{"b":"c"}`),
			many(size/4, `"k#":[]`)),
		[]string{"payload.t", "payload.a", "payload.o", "payload.i", "payload.j", "'.'"}
}

// eachCall calls fn with each call of each function, with up to three of some arguments.
func eachCall(names []string, fn func(call string, p Profile)) {
	for _, g := range function.Groups() {
		for _, f := range g.Functions {
			p := EMQX
			if !f.In(p) {
				p = AWS
			}
			lists := []string{""}
			for n := 1; n <= 3 && (f.Accepts(n) || f.Accepts(n+1) || f.Accepts(n+2)); n++ {
				var longer []string
				for _, list := range lists {
					for _, name := range names {
						longer = append(longer, list+","+name)
					}
				}
				if lists = longer; f.Accepts(n) {
					for _, list := range lists {
						fn(f.Name+"("+list[1:]+")", p)
					}
				}
			}
		}
	}
}

// A new function is in this test by itself.
func TestNoFunctionPanicsOrEscapesTheBudget(t *testing.T) {
	payload, names := arguments(200)
	m, group := message(payload), ""
	var all []*Expression
	flush := func() {
		m.Reset()
		total := 0
		counted(t, group, m, func() {
			for _, x := range all {
				m.Budget.Reset()
				if _, err := x.Eval(m); err != nil && strings.Contains(err.Error(), "fault") {
					t.Errorf("%s: %v", x.statement.text, err)
				}
				steps, _ := m.Budget.Spent()
				total += int(steps) + 4 // an error
			}
			m.Budget.Reset()
			m.Budget.Spend(min(total, value.MaxSteps))
		})
		all = all[:0]
	}
	eachCall(names, func(call string, p Profile) {
		if name, _, _ := strings.Cut(call, "("); name != group {
			flush()
			group = name
		}
		if p == AWS {
			call = strings.ReplaceAll(call, "payload.", "")
		}
		if x, err := ParseExpression(call, p); err == nil {
			all = append(all, x)
		}
	})
	flush()
}

func TestAStatementIsReadWithLittleMemory(t *testing.T) {
	for text, want := range map[string]string{
		"[" + many(3000, "[1..10000]") + "] AS x":                             "",
		"[9223372036854775807..9223372036854775807] AS x":                     "",
		"[-9223372036854775807..9223372036854775807] AS x":                    "at most 10000 numbers",
		"[" + many(3000, "[1..100]") + "] AS x":                               "more than 8 MiB",
		many(2000, "1 AS a.b#") + ", [" + many(2000, "a") + "] AS x":          "more than 8 MiB",
		"regex_match('', '(?:" + strings.Repeat("ab", 400) + "){1000}') AS x": "more than 8 MiB",
	} {
		var err error
		bytes := allocated(func() { _, err = Parse("SELECT "+text+" FROM 't'", EMQX) })
		if (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) ||
			bytes > 16<<20 {
			t.Errorf("%.50s: %v, with %d bytes", text, err, bytes)
		}
	}
}

func TestAPanicIsAnError(t *testing.T) {
	t.Parallel()
	err := parse(t, `SELECT topic FROM "t"`, EMQX).Run(message(""), func(o Output) error {
		_ = o.m.Payload[1]
		return nil
	})
	if text := fmt.Sprint(err); !strings.Contains(text, "a fault in Unio") ||
		!strings.Contains(text, "index out of range") ||
		!strings.Contains(text, "(budget_test.go:") {
		t.Error(err)
	}
}

// FuzzBudget looks for a statement, a template and a payload that panic, or whose work is not
// counted. The fuzzer itself reports those that do not end.
func FuzzBudget(f *testing.F) {
	all := schemas(f)
	for _, l := range costly() {
		if len(l.sql)+len(l.template)+len(l.payload) < 2000 {
			s, _ := l.parse(f, EMQX)
			f.Add(s.Text(), l.template, l.payload, false)
		}
	}
	for _, g := range function.Groups() {
		for _, fn := range g.Functions {
			f.Add("SELECT "+fn.Example+" AS x FROM 't'", "${x}", payload, !fn.In(EMQX))
		}
	}
	f.Add("SELECT sprintf(payload.f, payload.v) AS x FROM 't'", "",
		`{"f":"~-9223372036854775808s","v":1}`, false)
	f.Fuzz(func(t *testing.T, text, templateText, payload string, aws bool) {
		profile := EMQX
		if aws {
			profile = AWS
		}
		m := message(payload)
		m.Schemas, m.Budget.Brief = all, true
		s, err := Parse(text, profile)
		var template *Template
		if err == nil && templateText != "" {
			template, err = s.ParseTemplate(templateText)
		}
		if err == nil {
			counted(t, text, m, func() { _, err = apply(s, template, m) })
		}
		if err != nil && strings.HasPrefix(err.Error(), "a fault in Unio") {
			t.Error(err)
		}
	})
}
