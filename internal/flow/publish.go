package flow

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/uniomq/unio/internal/flow/lang"
	"github.com/uniomq/unio/internal/flow/lang/escape"
	"github.com/uniomq/unio/internal/flow/sink"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/topic"
)

// publisher makes messages for this broker. The worker publishes them in the same unit in which it
// settles the message that they are made of, so this happens exactly once.
type publisher struct {
	topic, payload *lang.Template // payload nil: the result as JSON
	qos            int            // -1: that of the message
	retain         bool
	content        string
	// the templates that decide instead of qos and retain; nil: none
	qosOf, retainOf *lang.Template
	users           map[string]*lang.Template
	names           []string // of the user properties, in their order
	ofSource        bool     // The messages are records of a source.
}

type publishing struct{}

func newPublisher(sink.Table) sink.Connector { return publishing{} }

// Close implements sink.Connector.
func (publishing) Close() {}

// Action implements sink.Connector.
func (publishing) Action(t sink.Table) sink.Action {
	o := struct {
		Topic       string            `toml:"topic"`
		Payload     string            `toml:"payload"`
		QoS         any               `toml:"qos"`
		Retain      any               `toml:"retain"`
		ContentType string            `toml:"content_type"`
		Users       map[string]string `toml:"user_properties"`
	}{QoS: int64(-1), Retain: false}
	if !t.Decode(&o) {
		return nil
	}
	if o.Topic == "" {
		t.Wrong("topic", "expected the topic of the new message, such as 'alarms/${clientid}'; or "+
			"connector, if the results go elsewhere")
		return nil
	}
	p := &publisher{
		topic: t.Template("topic", o.Topic).As(escape.Topic), content: o.ContentType,
		users: make(map[string]*lang.Template), names: slices.Sorted(maps.Keys(o.Users)),
	}
	if qos, ok := o.QoS.(int64); ok && qos >= -1 && qos <= 2 {
		p.qos = int(qos)
	} else {
		p.qosOf = placeholder(t, "qos", o.QoS, "0, 1 or 2")
	}
	if retain, ok := o.Retain.(bool); ok {
		p.retain = retain
	} else {
		p.retainOf = placeholder(t, "retain", o.Retain, "true or false")
	}
	if o.Payload != "" {
		p.payload = t.Template("payload", o.Payload)
	}
	for _, name := range p.names {
		p.users[name] = t.Template("user_properties", o.Users[name])
	}
	return p
}

// placeholder reads a key whose value must be a template, unless it is one of the usual ones.
func placeholder(t sink.Table, key string, v any, usual string) *lang.Template {
	if text, _ := v.(string); strings.Contains(text, "${") {
		return t.Template(key, text)
	}
	t.Wrong(key, "expected %s, or a template such as '${%s}'", usual, key)
	return nil
}

// choose returns the number of the word that a template gives. A missing value is the first one.
func choose(t *lang.Template, o lang.Output, key string, words ...string) (int, error) {
	text, err := t.Append(nil, o)
	i := slices.Index(words, string(text))
	if err == nil && i < 0 && len(text) > 0 && string(text) != "undefined" {
		err = fmt.Errorf("%s: expected %s, not %.20q", key, strings.Join(words, " or "), text)
	}
	return max(i, 0), err
}

// flag sets the QoS and the retain flag of a new message.
func (p *publisher) flag(next *store.Message, o lang.Output) (err error) {
	qos := p.qos
	if p.qosOf != nil {
		qos, err = choose(p.qosOf, o, "qos", "0", "1", "2")
	}
	if qos >= 0 {
		next.QoS = byte(qos)
	}
	if p.retainOf != nil && err == nil {
		var i int
		i, err = choose(p.retainOf, o, "retain", "false", "true")
		next.Retain = i == 1
	}
	return err
}

// Topic implements flowfile.Publisher.
func (p *publisher) Topic() *lang.Template { return p.topic }

// Most implements sink.Action.
func (*publisher) Most() int { return 100 }

// Make implements sink.Action. A record is a *store.Message.
func (p *publisher) Make(m *lang.Message, o lang.Output) (sink.Record, error) {
	name, err := p.topic.Append(nil, o)
	if err != nil && !errors.Is(err, lang.ErrMissing) && p.isTombstone(m) {
		return nil, errTombstone
	}
	if err != nil {
		return nil, err
	}
	if p.ofSource {
		if err := p.checkRecordTopic(name, o); err != nil {
			return nil, err
		}
	}
	if err := topic.ValidName(name); err != nil {
		return nil, fmt.Errorf("the topic %.200q: %w", name, err)
	}
	if isOwn(string(name)) || isBrokers(name) || !isText(name) {
		return nil, fmt.Errorf("a flow cannot publish to %.200q", name)
	}
	next := &store.Message{
		Topic:  string(name),
		QoS:    m.QoS,
		Retain: p.retain,
		Origin: store.OriginFlow,
		Hops:   m.Hops + 1,
	}
	if err := p.flag(next, o); err != nil && !p.isTombstone(m) {
		return nil, err
	}
	next.Payload, err = sink.Body(p.payload, o)
	if err != nil && p.isTombstone(m) {
		next.Payload, err = nil, nil
	}
	var props mqtt.Properties
	if p.content != "" {
		props.SetContentType(p.content)
	}
	for _, name := range p.names {
		if err != nil {
			break
		}
		var text []byte
		text, err = p.users[name].Append(nil, o)
		if err != nil && p.isTombstone(m) {
			err = nil
			continue
		}
		if !isText(text) {
			return nil, fmt.Errorf("the user property %s is no text that MQTT allows", name)
		}
		props.AddUser(name, string(text))
	}
	next.Properties = props.AppendForwarded(nil)
	return next, err
}

// isText reports whether clients accept a text in a packet.
func isText(b []byte) bool {
	return len(b) <= topic.MaxBytes && utf8.Valid(b) && !bytes.ContainsFunc(b, unicode.IsControl)
}

var errNotSent = errors.New("flows: a message of this broker is published, not sent")

// Send implements sink.Action. Nobody calls it: see worker.try.
func (*publisher) Send(context.Context, []sink.Record) error { return errNotSent }
