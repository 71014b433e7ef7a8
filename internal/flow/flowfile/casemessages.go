package flowfile

import (
	"fmt"

	"github.com/uniomq/unio/internal/flow/lang"
	"github.com/uniomq/unio/internal/flow/mode"
	"github.com/uniomq/unio/store"
)

// readMessages checks the list of messages of a case. A case without one has a single message.
func (r *reader) readMessages(c *Case, table string) {
	if c.Messages != nil && c.Payload+c.PayloadHex != "" {
		r.wrong(c.Line, "payload", "expected it in each of the messages")
	}
	var m *Mode
	if c.flow != nil {
		m = c.flow.Mode
	}
	all := c.Messages
	if all == nil {
		all = []TimedMessage{{}}
	}
	var err error
	c.timeline, err = NewTimeline(all, c.Until, m)
	if err != nil {
		r.wrong(r.lines.of(table+".messages"), "", "%v", err)
	}
}

// messages returns a case for each message of this one.
func (c *Case) messages() []*Case {
	if c.Messages == nil {
		return []*Case{c}
	}
	var all []*Case
	for i, m := range c.Messages {
		one := *c
		one.Time, one.Payload = c.Time.Add(c.timeline.Arrivals[i]), m.Payload
		if m.Topic != "" {
			one.Topic = m.Topic
		}
		if m.ClientID != "" {
			one.ClientID = m.ClientID
		}
		all = append(all, &one)
	}
	return all
}

// allResults returns what the flow makes of all messages of the case.
func (c *Case) allResults() (all []string, _ error) {
	if c.flow != nil && c.flow.Mode != nil {
		return c.simulate()
	}
	for _, one := range c.messages() {
		results, err := one.results()
		if err != nil {
			return nil, err
		}
		all = append(all, results...)
	}
	return all, nil
}

// Hint returns why the mode of the flow has no effect on the messages of the case, or "".
func (c *Case) Hint() string {
	if c.flow == nil || c.flow.Mode == nil || c.flow.Mode.Hint() != "" { // That one is a warning.
		return ""
	}
	s := NewSimulation(c.flow, c.Time)
	for _, one := range c.messages() {
		_ = one.addTo(s) // Run reports it.
	}
	return s.Table.Hint()
}

func (c *Case) simulate() (all []string, _ error) {
	s := NewSimulation(c.flow, c.Time)
	for i, one := range c.messages() {
		if err := one.addTo(s); err != nil {
			return nil, fmt.Errorf("message %d: %w", i+1, err)
		}
	}
	for _, r := range s.Advance(c.Time.Add(c.timeline.End)) {
		text, err := c.render(&r)
		if err != nil {
			return nil, err
		}
		all = append(all, text)
	}
	return all, nil
}

func (c *Case) addTo(s *Simulation) error {
	m := c.message()
	raw := &store.Message{
		Topic: m.Topic, Payload: m.Payload, Properties: m.Properties, ClientID: m.ClientID,
		Username: m.Username, QoS: m.QoS, Retain: m.Retain, Address: &c.Peer,
	}
	m.ReadEvent()
	isClearing := m.Retain && len(m.Payload) == 0
	if !c.statement.Takes(c.Topic) || isClearing && c.flow.Mode.Silence > 0 {
		return nil
	}
	if passes, err := c.statement.Check(m); !passes {
		return err
	}
	if err := s.Inputs.Read(c.flow, raw, m); err != nil {
		return err
	}
	return s.Table.Add(c.Time.UnixMilli(), s.Inputs.All)
}

// render returns a result of a mode as an action would see it.
func (c *Case) render(r *mode.Result) (text string, _ error) {
	raw, isWhole := c.flow.MessageOf(r, "")
	m := &lang.Message{
		ID: caseID, Topic: raw.Topic, Payload: raw.Payload, QoS: raw.QoS, Retain: raw.Retain,
		ClientID: raw.ClientID, Username: raw.Username, Peer: c.Peer, Properties: raw.Properties,
		Timestamp: raw.AcceptedAt(), Schemas: c.schemas,
	}
	m.ReadEvent()
	err := Emit(c.statement, r, m, isWhole, func(o lang.Output) (err error) {
		text, err = c.textOf(o)
		return err
	})
	return text, err
}
