package flowfile

import (
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/BurntSushi/toml"

	"github.com/uniomq/unio/internal/flow/lang"
	"github.com/uniomq/unio/internal/flow/sink"
	"github.com/uniomq/unio/internal/lib/lazyregexp"
)

// A table [source.NAME] becomes a flow with that name. Its messages are the records that the broker
// reads from Kafka, and its only action publishes them.

// Source says where the messages of such a flow come from.
type Source struct {
	Connector sink.Connector
	Topics    []string
	Earliest  bool
	Group     string
	// User is the MQTT user whose rights the flow has. With nil it may publish to any topic.
	User *string
}

// recordFields selects what templates may use of a record: see source.Unpack.
const recordFields = "SELECT key, payload AS value, headers, topic, partition, offset, timestamp "

// RecordPublisher is a Publisher that can publish the records of a source.
type RecordPublisher interface {
	Publisher
	// ForSource makes the action publish records. value is the default for its payload.
	ForSource(value *lang.Template)
}

// Producer is an action that writes to Kafka.
type Producer interface {
	// Writes reports whether all its records go to a topic of the cluster that a connector reaches.
	Writes(to sink.Connector, topic string) bool
}

type sourceOptions struct {
	Connector string   `toml:"connector"`
	Topics    []string `toml:"topics"`
	Start     string   `toml:"start"`
	Group     string   `toml:"group"`
	User      *string  `toml:"user"`
}

var sourceName = lazyregexp.New(`^[\w-]{1,64}$`)

// source reads the table of a source, and adds its flow.
func (r *reader) source(id string, options toml.Primitive) {
	table := "source." + id
	t := r.table(table, nil, options)
	defer t.end()
	if _, taken := r.file.Flows[id]; taken || !sourceName.MatchString(id) {
		r.wrong(r.lines.of(table), "", "expected a name of at most 64 letters, digits, _ and - "+
			"that no flow has")
		t.free = true
		return
	}
	o := sourceOptions{Start: "latest"}
	if !t.Decode(&o) {
		return
	}
	r.checkSource(t, o)
	sql := recordFields + "FROM '" + lang.RecordTopics + id + "'"
	t.statement = r.statement(table, sql, "").Named(id)
	t.fields = []string{"key", "value", "headers", "topic", "partition", "offset", "timestamp"}
	publisher, ok := r.kinds[Publish](t).Action(t).(RecordPublisher)
	if !ok {
		return // The action has reported its mistake.
	}
	publisher.ForSource(t.Template("payload", "${value}"))
	if topic := publisher.Topic(); topic != nil {
		fixed := strings.Join(topic.Texts(), "x")
		if strings.HasPrefix(fixed, "$") || strings.ContainsAny(fixed, "+#") {
			t.Wrong("topic", "expected a topic that does not begin with $, and has no + or #")
		}
	}
	r.file.Flows[id] = &Flow{
		SQL: sql, Statement: t.statement,
		Actions: []*Action{{
			Action: publisher.(sink.Action), Name: Publish, Connector: Publish, Workers: 1,
			MaxQueued: math.MaxInt32, MaxBytes: math.MaxInt64, Timeout: defaultTimeout,
			shadows: t.shadows,
		}},
		Source: &Source{
			Connector: r.file.Connectors[o.Connector], Earliest: o.Start == "earliest",
			Topics: slices.Compact(slices.Sorted(slices.Values(o.Topics))),
			Group:  o.Group, User: o.User,
		},
	}
}

// checkSource reports the mistakes in the keys that say what a source reads.
func (r *reader) checkSource(t *table, o sourceOptions) {
	hasMistake := r.meta.IsDefined("connector", o.Connector) && r.file.Types[o.Connector] == ""
	if r.file.Types[o.Connector] != "kafka" && !hasMistake {
		t.Wrong("connector", `expected the name of a connector with type = "kafka" in this file`)
	}
	if len(o.Topics) == 0 {
		t.Wrong("topics", `expected the topics of Kafka to read, such as ["commands"]`)
	}
	for _, name := range o.Topics {
		if !sink.KafkaTopic.MatchString(name) {
			t.Wrong("topics", "expected names of 1 to 249 letters, digits, dots, _ and -, not "+
				"%.60q", name)
		}
	}
	if o.Start != "earliest" && o.Start != "latest" {
		t.Wrong("start", "expected earliest or latest, not %q", o.Start)
	}
}

// findSourceLoops reports flows that write all records of a source back to a topic that it reads.
// Kafka does not count the hops of a message, so nothing else would end such a loop.
func (r *reader) findSourceLoops() {
	always := maps.Clone(r.file.Flows)
	maps.Copy(always, r.base.Flows)
	maps.DeleteFunc(always, func(_ string, f *Flow) bool {
		return f.Statement == nil || !f.Statement.Always()
	})
	for _, name := range slices.Sorted(maps.Keys(always)) {
		from := always[name]
		if from.Source == nil {
			continue
		}
		for _, next := range follow(from, always, takes) {
			if topic := always[next].writesTo(from.Source); topic != "" {
				r.wrong(r.lines.of("flow."+next), "", "the flow %s writes the records of the "+
					"source %s back to the Kafka topic %s forever: use another topic, or filter "+
					"them out with WHERE", next, name, topic)
			}
		}
	}
}

// writesTo returns a topic of a source to which an action of the flow writes, or "".
func (f *Flow) writesTo(s *Source) string {
	for _, a := range f.Actions {
		producer, ok := a.Action.(Producer)
		for _, topic := range s.Topics {
			if ok && producer.Writes(s.Connector, topic) {
				return topic
			}
		}
	}
	return ""
}
