package lang_test

import (
	"errors"
	"testing"

	"github.com/uniomq/unio/internal/flow/lang"
	"github.com/uniomq/unio/internal/flow/lang/escape"
)

// render fills in a template with the result of a statement. It returns "fails" for an error of the
// statement.
func render(
	t *testing.T, p lang.Profile, selected, template string, as *escape.Syntax, m *lang.Message,
) (text string, err error) {
	t.Helper()
	s, err := lang.Parse("SELECT "+selected+" FROM '#', '$events/#'", p)
	if err != nil {
		t.Fatal(err)
	}
	parsed, err := s.ParseTemplate(template)
	if err != nil {
		t.Fatal(err)
	}
	m.ReadEvent()
	if !s.Match(m) {
		return "filtered", nil
	}
	text = "fails"
	_ = s.Run(m, func(o lang.Output) error { // The text shows that it has failed.
		var out []byte
		out, err = parsed.As(as).Append(nil, o)
		text = string(out)
		return nil
	})
	return text, err
}

func TestTheDefaultComputesWithNumbersInTextsAndEMQXDoesNot(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ expression, payload, want, inEMQX string }{
		{"payload + 273.15", "21.5", "294.65", "21.5273.15"},
		{"payload.a + payload.b", `{"a":"21","b":"23"}`, "44", "2123"},
		{"payload.a > payload.b", `{"a":"9","b":"20"}`, "false", "true"},
		{"CASE payload WHEN 7 THEN 'seven' ELSE 'other' END", "7", "seven", "other"},
		{"273.15 + payload", "21.5\n", "294.65", "273.1521.5\n"},
		{"payload.t + 1", `{"t":"20"}`, "21", "201"},
		{"payload * 2", "21.5", "43.0", "fails"},
		{"-payload", "4", "-4", "fails"},
		{"round(payload)", "21.4", "21", "fails"},
		{"payload > 20", "21.5\r\n", "true", "fails"},
		{"payload + 1", "room", "fails", "room1"},
		{"payload + 273.15", "", "fails", "273.15"},
		{"273.15 + payload", "21,5", "fails", "273.1521,5"},
		{"payload + '1'", "2", "21", "21"},
		{"payload.a + '.' + payload.b", `{"a":"21","b":"3"}`, "21.3", "21.3"},
		{"'-' + payload.a + payload.b", `{"a":"21","b":"3"}`, "-213", "-213"},
		{"payload || 1", "2", "21", "21"},
		{"payload * 2", "room", "fails", "fails"},
		{"payload.v", `{"v":2.6e-11}`, "2.6e-11", "0.0"},
		{"payload.v", `{"v":0.000000000026000}`, "2.6e-11", "0.0"},
		{"payload.v", `{"v":21.50}`, "21.5", "21.5"},
		{"'v=' || 1 / 3", "", "v=0.3333333333333333", "v=0.3333333333"},
	} {
		for p, want := range map[lang.Profile]string{lang.Unio: c.want, lang.EMQX: c.inEMQX} {
			m := &lang.Message{Payload: []byte(c.payload)}
			got, err := render(t, p, c.expression+" AS v", "${v}", nil, m)
			if got != want || err != nil {
				t.Errorf("%s of %q in the profile %q is %q, %v; want %q", c.expression, c.payload,
					p, got, err, want)
			}
		}
	}
}

func TestAMissingValueIsNullInJSONAndAnErrorInAnAddress(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		template     string
		as           *escape.Syntax
		want, inEMQX string // The default has ErrMissing if want is empty.
	}{
		{"rooms/${v}", escape.Topic, "", "rooms/undefined"},
		{"rooms/${raw(v)}", escape.Topic, "", "rooms/undefined"},
		{"${concat('room-', v)}", escape.Topic, "", "room-undefined"},
		{"${'room-' || v}", escape.Topic, "", "room-undefined"},
		{"/rooms/${v}", escape.URL, "", "/rooms/undefined"},
		{"rooms.${v}", escape.Subject, "", "rooms.undefined"},
		{`{"v": ${v}}`, nil, `{"v": null}`, `{"v": undefined}`},
		{`{"v":"${v}","q":"${q}"}`, nil, `{"v":null,"q":"\""}`, `{"v":"undefined","q":"\""}`},
		{`{"${v}": "a ${v}"}`, nil, `{"null": "a null"}`, `{"undefined": "a undefined"}`},
		{`${v} {"v":${v}}`, nil, `undefined {"v":null}`, `undefined {"v":undefined}`},
	} {
		for p, want := range map[lang.Profile]string{lang.Unio: c.want, lang.EMQX: c.inEMQX} {
			m := &lang.Message{Payload: []byte("{}")}
			got, err := render(t, p, `payload.v AS v, '"' AS q`, c.template, c.as, m)
			if got != want || errors.Is(err, lang.ErrMissing) != (want == "") {
				t.Errorf("%s in the profile %q is %q, %v; want %q", c.template, p, got, err, want)
			}
		}
	}
}

func TestAggregatesCountNumbersInQuotes(t *testing.T) {
	t.Parallel()
	var all []reading
	for _, v := range []string{`10`, `"20"`, `30`, `"40"`} {
		all = append(all, reading{"t", `{"v":` + v + `}`, 1})
	}
	if got := aggregate(t, "SELECT avg(payload.v) FROM '#'", lang.Unio, all); got != "avg | 25" {
		t.Errorf("got %s, want 25", got)
	}
}

func TestOnlyTheProfileEMQXHasItsReasons(t *testing.T) {
	t.Parallel()
	const (
		left    = `{"event":"client.disconnected","reason":"closed","emqx_reason":"tcp_closed"}`
		unheard = `{"event":"message.dropped","reason":"no_subscribers"}`
	)
	for _, c := range []struct{ event, selected, template, want, inEMQX string }{
		{left, "reason", "${reason}", "closed", "tcp_closed"},
		{left, "*", "${reason} ${emqx_reason}", "closed undefined", "tcp_closed undefined"},
		{unheard, "reason", "${reason}", "filtered", "no_subscribers"},
	} {
		for p, want := range map[lang.Profile]string{lang.Unio: c.want, lang.EMQX: c.inEMQX} {
			m := &lang.Message{Topic: "$events/any", Payload: []byte(c.event)}
			got, err := render(t, p, c.selected, c.template, nil, m)
			if got != want || err != nil {
				t.Errorf("%s in the profile %q is %q, %v; want %q", c.selected, p, got, err, want)
			}
		}
	}
}
