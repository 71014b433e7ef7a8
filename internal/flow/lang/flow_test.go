package lang

import (
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/lib/value"
)

// payload is as long as many messages are: 200 bytes.
const payload = `{"device":"sensor-0042","ts":1708703790870,"temp":21.5,"humidity":48,"ok":true,` +
	`"pos":{"lat":52.52,"lon":13.405},"tags":["hall","north"],"fw":"1.12.3","rssi":-67,` +
	`"battery":{"mv":3012,"low":false}}`

func message(payload string) *Message {
	return &Message{
		ID:        "1",
		Topic:     "plant/line1",
		Payload:   []byte(payload),
		ClientID:  "sensor-7",
		Username:  "ann",
		Timestamp: time.UnixMilli(1708703790870),
	}
}

func parse(t testing.TB, text string, p Profile) *Statement {
	t.Helper()
	s, err := Parse(text, p)
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return s
}

// run returns the results with spaces between them.
func run(s *Statement, m *Message) (string, error) {
	var all []string
	err := s.Run(m, func(o Output) error {
		text, err := o.AppendJSON(nil)
		all = append(all, string(text))
		return err
	})
	return strings.Join(all, " "), err
}

func TestAStatementSaysWhatItDoesNotKnow(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		text    string
		profile Profile
		want    string
	}{
		{`SELECT temp FROM "t"`, EMQX, "line 1, column 8: there is no attribute temp: a field of the payload is payload.temp"},
		{`SELECT topic FROM "t" WHERE clientid = "x"`, EMQX, "line 1, column 40: there is no attribute x: a text stands in single quotes"},
		{`SELECT is_undefined(qos) AS a FROM "t"`, EMQX, "line 1, column 8: there is no function is_undefined; did you mean isundefined?"},
		{`SELECT frob(qos) AS a FROM "t"`, EMQX, "line 1, column 8: there is no function frob"},
		{`SELECT substr('a') AS a FROM "t"`, EMQX, "line 1, column 8: expected substr(text, start, [length]), not 1 arguments"},
		{`SELECT qos + 1 FROM "t"`, EMQX, "line 1, column 12: this result needs a name: expected AS and a name after it"},
		{`SELECT qos FROM "t" WHERE rand() > 0.5`, EMQX, "line 1, column 27: the result of rand is different each time, so WHERE cannot use it"},
		{`SELECT rand() AS r FROM "t" WHERE r > 0.5`, EMQX, "line 1, column 35: this value is different each time, so WHERE cannot use it"},
		{`FOREACH payload.a INCASE rand() > 0.5 FROM "t"`, EMQX, "line 1, column 26: the result of rand is different each time, so INCASE cannot use it"},
		{`SELECT regex_match(topic, '(?=a)') AS a FROM "t"`, EMQX, "line 1, column 27: expected a regular expression as RE2 knows them"},
		{`SELECT [3..1] AS a FROM "t"`, EMQX, "line 1, column 8: expected a range from the smaller number"},
		{`SELECT @x AS a FROM 't'`, AWS, "line 1, column 8: @x has no value: expected SET @x = ... before"},
		{`SELECT parse_time('yyyy', 0, 'Nowhere') AS a FROM 't'`, AWS, "line 1, column 30: this time zone is not known on this host"},
	} {
		if _, err := Parse(
			c.text,
			c.profile,
		); err == nil ||
			!strings.HasPrefix(err.Error(), c.want) {
			t.Errorf("%s:\n%v\nwant %s", c.text, err, c.want)
		}
	}
}

func TestCheckTellsWhyAConditionCannotBeDecided(t *testing.T) {
	t.Parallel()
	s := parse(t, `SELECT topic FROM "t" WHERE payload.x / 0 = 1`, EMQX)
	matches, err := s.Check(message(`{"x":1}`))
	if matches || err == nil || err.Error() != "line 1, column 39: division by zero" {
		t.Errorf("%v, %v", matches, err)
	}
	if matches, err = s.Check(message(`{}`)); matches || err == nil {
		t.Errorf("a missing field: %v, %v", matches, err)
	}
	s = parse(t, `SELECT topic FROM "t" WHERE payload.x = 1`, EMQX)
	if matches, err = s.Check(message(`{}`)); matches || err != nil {
		t.Errorf("a condition that is just not fulfilled: %v, %v", matches, err)
	}
}

// A value that is random is the same in the whole result, and in its templates.
func TestAVariableHasOneValue(t *testing.T) {
	t.Parallel()
	s := parse(t, "SET @id = newuuid() SELECT @id AS a, @id AS b FROM 't'", AWS)
	template, err := s.ParseTemplate("${@id}")
	if err != nil {
		t.Fatal(err)
	}
	err = s.Run(message(""), func(o Output) error {
		id, err := template.Append(nil, o)
		v := o.Value()
		if len(id) != 36 || v.Get("a").Text() != string(id) || v.Get("b").Text() != string(id) {
			t.Errorf("%s, %s, %s", id, v.Get("a").Text(), v.Get("b").Text())
		}
		return err
	})
	if err != nil {
		t.Error(err)
	}
}

func TestTheErrorOfAResultEndsTheStatement(t *testing.T) {
	t.Parallel()
	s := parse(t, `FOREACH [1..3] DO item AS i FROM "t"`, EMQX)
	failure, calls := errors.New("full"), 0
	err := s.Run(message(""), func(Output) error {
		calls++
		return failure
	})
	if err != failure || calls != 1 {
		t.Errorf("%v after %d calls", err, calls)
	}
}

func TestAMistakeInATemplateHasItsPlace(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		text    string
		profile Profile
		want    string
	}{
		{"a ${", EMQX, "line 1, column 5: expected an expression, not the end"},
		{"a\n${upper(b}", EMQX, "line 2, column 10: expected a comma or ), not }"},
		{"${topic(}", AWS, "line 1, column 9: expected an expression, not }"},
		{"${frob()}", AWS, "line 1, column 3: there is no function frob"},
	} {
		if _, err := ParseTemplate(c.text, c.profile); err == nil || err.Error() != c.want {
			t.Errorf("%s: %v, want %s", c.text, err, c.want)
		}
	}
}

// A small message must not keep a broker busy.
func TestAStatementHasAnEnd(t *testing.T) {
	t.Parallel()
	const loop = "(SELECT VALUE (SELECT VALUE (SELECT VALUE 1 FROM @a) FROM @a) FROM @a)"
	long := message("[" + strings.Repeat("1,", 5000) + "1]")
	for _, text := range []string{
		"SET @a = * SELECT " + loop + " AS x FROM 't'",
		"SET @a = * SELECT topic() FROM 't' WHERE get(" + loop + ", 0) = 1",
	} {
		s := parse(t, text, AWS)
		long.Reset()
		_, err := s.Check(long)
		if err == nil {
			_, err = run(s, long)
		}
		if !errors.Is(err, value.ErrSteps) && !errors.Is(err, value.ErrBytes) {
			t.Errorf("%s: %v", text, err)
		}
	}
}

func TestAMessageCanBeUsedAgain(t *testing.T) {
	t.Parallel()
	s := parse(t, `SELECT payload.a AS a, pub_props FROM "t"`, EMQX)
	m := message(`{"a":1}`)
	first, err := run(s, m)
	m.Reset()
	m.Payload = []byte(`{"a":2}`)
	second, err2 := run(s, m)
	if err != nil || err2 != nil || first != `{"a":1,"pub_props":{}}` ||
		second != `{"a":2,"pub_props":{}}` {
		t.Errorf("%s, %v; %s, %v", first, err, second, err2)
	}
}

// Publishers in several goroutines have their messages compared with the same statements.
func TestManyGoroutinesUseAStatement(t *testing.T) {
	t.Parallel()
	s := parse(
		t,
		`SELECT upper(payload.device) AS d, regex_match(d, 'X') AS x FROM "t" WHERE d != ''`,
		EMQX,
	)
	var wg sync.WaitGroup
	for range 4 {
		wg.Go(func() {
			m := message(payload)
			for range 100 {
				m.Reset()
				if got, err := run(s, m); !s.Match(m) || err != nil ||
					got != `{"d":"SENSOR-0042","x":false}` {
					t.Errorf("%s, %v", got, err)
				}
			}
		})
	}
	wg.Wait()
}

var conditions = map[string]string{
	"number":   `SELECT * FROM "#" WHERE payload.temp > 30`,
	"text":     `SELECT * FROM "#" WHERE payload.device = 'x'`,
	"nested":   `SELECT * FROM "#" WHERE payload.battery.low = true AND payload.rssi < -90`,
	"function": `SELECT * FROM "#" WHERE startswith(payload.device, 'x') OR abs(payload.rssi) > 90`,
	"client":   `SELECT * FROM "#" WHERE clientid = 'x'`,
	"named":    `SELECT payload.temp AS t, payload.ts AS ts FROM "#" WHERE t > 30`,
}

func TestAConditionThatIsNotFulfilledNeedsNoMemory(t *testing.T) {
	for name, text := range conditions {
		s, m := parse(t, text, EMQX), message(payload)
		s.Match(m)
		if n := testing.AllocsPerRun(100, func() {
			m.Reset()
			if s.Match(m) {
				t.Error("it matches")
			}
		}); n != 0 {
			t.Errorf("%s: %v allocations", name, n)
		}
	}
}

// BenchmarkMatch measures the first statement for a message, which decodes it, and each further
// one.
func BenchmarkMatch(b *testing.B) {
	for name, text := range conditions {
		s, m := parse(b, text, EMQX), message(payload)
		b.Run("first/"+name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				m.Reset()
				s.Match(m)
			}
		})
		b.Run("further/"+name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				m.Budget.Reset()
				s.Match(m)
			}
		})
	}
}

func BenchmarkRun(b *testing.B) {
	s, m := parse(
		b,
		`SELECT clientid, payload.temp AS t, payload.ts AS ts FROM "#"`,
		EMQX,
	), message(
		payload,
	)
	var out []byte
	b.ReportAllocs()
	for b.Loop() {
		m.Reset()
		err := s.Run(m, func(o Output) (err error) {
			out, err = o.AppendJSON(out[:0])
			return err
		})
		if err != nil {
			b.Fatal(err)
		}
	}
}

// FuzzStatement looks for a statement and a message that make the broker panic or wait.
func FuzzStatement(f *testing.F) {
	for _, text := range conditions {
		f.Add(text, payload, false)
	}
	for _, text := range []string{
		"SELECT *, a.b[1] AS c FROM 't' WHERE a <> 1",
		"SET @a = x SELECT VALUE (SELECT n FROM @a WHERE v > 1) FROM 't'",
		"FOREACH a DO item.b AS c INCASE item.b < 2 FROM 't'",
		"SELECT concat(a, b) || c AS d, split(a, ',') AS e, cast(a AS int) AS f FROM 't'",
	} {
		f.Add(text, `{"a":[{"b":1}],"x":[{"n":1,"v":2}]}`, true)
	}
	f.Fuzz(func(t *testing.T, text, payload string, aws bool) {
		profile := EMQX
		if aws {
			profile = AWS
		}
		s, err := Parse(text, profile)
		if err != nil {
			return
		}
		m := message(payload)
		first := s.Match(m)
		if _, err := run(s, m); err != nil && err.Error() == "" {
			t.Error("an error without a message")
		}
		if m.Reset(); s.Match(m) != first {
			t.Error("the condition has two results for one message")
		}
	})
}
