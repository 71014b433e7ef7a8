package flowfile

import (
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/flow/lang"
	"github.com/uniomq/unio/internal/flow/lang/schema"
	"github.com/uniomq/unio/internal/flow/sink"
	"github.com/uniomq/unio/internal/lib/amount"
	"github.com/uniomq/unio/internal/lib/value"
	"github.com/uniomq/unio/mqtt"
)

// Case is a message, and what a flow should make of it.
type Case struct {
	Name    string `toml:"name"`
	Flow    string `toml:"flow"` // the only one of the file, unless there are several
	SQL     string `toml:"sql"`  // instead of a flow
	Profile string `toml:"profile"`
	// Template is applied to each result, and Want has its texts.
	Template string `toml:"template"`

	Topic      string            `toml:"topic"`
	Payload    string            `toml:"payload"`
	PayloadHex string            `toml:"payload_hex"` // instead of payload, for one that is no text
	QoS        byte              `toml:"qos"`
	Retain     bool              `toml:"retain"`
	ClientID   string            `toml:"clientid"`
	Username   string            `toml:"username"`
	Peer       netip.Addr        `toml:"peer"`
	Time       time.Time         `toml:"time"`
	Properties map[string]string `toml:"properties"` // of MQTT 5
	User       map[string]string `toml:"user_properties"`

	// Messages take the place of the payload. Their times count from Time, and so does Until.
	Messages []TimedMessage `toml:"messages"`
	Until    amount.Age     `toml:"until"`

	Want  *Results `toml:"want"`
	Fails string   `toml:"fails"` // a part of the message that tells why there is no result

	Line      int   `toml:"-"`
	flow      *Flow // nil: the case has its own statement
	timeline  Timeline
	statement *lang.Statement
	template  *lang.Template
	schemas   map[string]*schema.Schema
}

// Results are texts: one, several in an array, or none.
type Results []string

// UnmarshalTOML accepts a text for an array with one.
func (r *Results) UnmarshalTOML(v any) error {
	list, ok := v.([]any)
	if !ok {
		list = []any{v}
	}
	*r = Results{}
	for _, item := range list {
		s, ok := item.(string)
		if !ok {
			return errors.New("expected results as texts, such as '{\"a\": 1}'")
		}
		*r = append(*r, s)
	}
	return nil
}

// defaultTime is when the message of a case was received, unless the case says it. It is always the
// same, so that results are.
var defaultTime = time.Date(2024, 2, 23, 15, 56, 30, 870e6, time.UTC)

// caseID is the id of each message of a case.
const caseID = "0005E27C1D24E44F"

func (r *reader) readCase(f *File, c *Case, table string) {
	c.Line, c.schemas = r.lines.of(table), f.Schemas
	if c.Time.IsZero() && c.Messages != nil {
		c.Time = SimulationStart
	} else if c.Time.IsZero() {
		c.Time = defaultTime
	}
	if (c.Want == nil) == (c.Fails == "") {
		r.wrong(
			c.Line,
			"",
			"expected either want with the results, or fails with a part of the message",
		)
	}
	if c.SQL != "" {
		c.statement = r.statement(table, c.SQL, c.Profile)
	} else if fl := f.flowOf(c); fl != nil {
		c.flow, c.statement = fl, fl.Statement
	} else {
		r.wrong(c.Line, "flow", "expected the name of a flow in this file, or sql")
	}
	r.readMessages(c, table)
	if c.Template != "" && c.statement != nil {
		t, err := c.statement.ParseTemplate(c.Template)
		if err != nil {
			r.wrongText(table+".template", err)
		}
		c.template = t
	}
	if _, err := hex.DecodeString(c.PayloadHex); err != nil {
		r.wrong(r.lines.of(table+".payload_hex"), "payload_hex", "expected hexadecimal digits")
	}
	if _, err := c.properties(); err != nil {
		r.wrong(r.lines.of(table+".properties"), "properties", "%v", err)
	}
}

func (f *File) flowOf(c *Case) *Flow {
	if c.Flow != "" || len(f.Flows) != 1 {
		return f.Flows[c.Flow]
	}
	for _, only := range f.Flows {
		return only
	}
	return nil
}

// properties returns the properties as a message of the broker has them.
func (c *Case) properties() ([]byte, error) {
	var p mqtt.Properties
	for _, name := range slices.Sorted(maps.Keys(c.Properties)) {
		switch v := c.Properties[name]; {
		case name == "Content-Type":
			p.SetContentType(v)
		case name == "Response-Topic":
			p.SetResponseTopic(v)
		case name == "Correlation-Data":
			p.SetCorrelationData([]byte(v))
		case name == "Payload-Format-Indicator" && (v == "0" || v == "1"):
			p.SetPayloadFormat(v[0] - '0')
		default:
			return nil, errors.New("expected Content-Type, Response-Topic, Correlation-Data, or " +
				"Payload-Format-Indicator with 0 or 1")
		}
	}
	for _, name := range slices.Sorted(maps.Keys(c.User)) {
		p.AddUser(name, c.User[name])
	}
	return p.AppendForwarded(nil), nil
}

// message returns the message of the case.
func (c *Case) message() *lang.Message {
	properties, _ := c.properties() // errors were found when the file was read
	payload := []byte(c.Payload)
	if c.PayloadHex != "" {
		payload, _ = hex.DecodeString(c.PayloadHex)
	}
	return &lang.Message{
		ID: caseID, Topic: c.Topic, Payload: payload, QoS: c.QoS,
		Retain: c.Retain, ClientID: c.ClientID, Username: c.Username, Peer: c.Peer,
		Properties: properties, Timestamp: c.Time, Schemas: c.schemas,
	}
}

// Run runs the case. The error says what is different from what was expected.
func (c *Case) Run() error {
	got, err := c.allResults()
	switch {
	case err != nil && c.Fails == "":
		return fmt.Errorf("expected a result, but: %w", err)
	case err != nil && strings.Contains(err.Error(), c.Fails):
		return nil
	case err != nil:
		return fmt.Errorf("expected the message %q, not %q", c.Fails, err.Error())
	case c.Fails != "":
		return fmt.Errorf("expected the message %q, not %s", c.Fails, describe(got))
	}
	want := *c.Want
	if len(got) != len(want) {
		return fmt.Errorf("expected %s, not %s", describe(want), describe(got))
	}
	for i := range want {
		if !c.same(want[i], got[i]) {
			return fmt.Errorf("expected %s, not %s", want[i], got[i])
		}
	}
	return nil
}

// results returns what the flow makes of the message.
func (c *Case) results() (all []string, err error) {
	m := c.message()
	m.ReadEvent()
	if !c.statement.Takes(c.Topic) {
		return nil, nil
	}
	if matches, err := c.statement.Check(m); !matches {
		return nil, err
	}
	err = c.statement.Run(m, func(o lang.Output) error {
		text, err := c.textOf(o)
		all = append(all, text)
		return err
	})
	return all, err
}

// textOf returns a result as JSON, or the text of the template for it.
func (c *Case) textOf(o lang.Output) (string, error) {
	text, err := sink.Body(c.template, o)
	return string(text), err
}

// same compares results by their values, unless they are texts of a template or no JSON.
func (c *Case) same(want, got string) bool {
	x, err := value.Parse(want)
	y, also := value.Parse(got)
	if c.template != nil || err != nil || also != nil {
		return want == got
	}
	return value.Equal(x, y)
}

func describe(results []string) string {
	switch len(results) {
	case 0:
		return "no result"
	case 1:
		return results[0]
	default:
		return strings.Join(results, " and ")
	}
}
