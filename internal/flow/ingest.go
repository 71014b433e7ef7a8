package flow

import (
	"bytes"
	"slices"
	"strings"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/flow/lang"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/topic"
)

// Basic Ingest: with the option things, a message to $aws/rules/FLOW/TOPIC is for this flow alone.
// It is routed and stored like any other, because the flow's mailboxes subscribe to these topics.
// Only statements and templates see it as TOPIC.

// splitIngest returns the parts of a topic of Basic Ingest. flow is qualified.
func splitIngest(name []byte) (flow string, rest []byte, ok bool) {
	tenant, name := broker.SplitTenant(name)
	if name, ok = bytes.CutPrefix(name, []byte(lang.IngestTopics)); !ok {
		return "", nil, false
	}
	short, rest, _ := bytes.Cut(name, []byte("/"))
	return Qualified(string(tenant), string(short)), rest, true
}

// ingestAudience is for broker.Options.
func ingestAudience(name []byte) string {
	if flow, _, ok := splitIngest(name); ok {
		return mailboxIDs + flow + "/"
	}
	return ""
}

// ingestGuard refuses the messages that no flow would get.
type ingestGuard struct{ s *environment }

// Concerns implements broker.Selective.
func (ingestGuard) Concerns(name []byte) bool {
	return bytes.HasPrefix(inTenant(name), []byte(lang.IngestTopics))
}

// Intercept implements broker.Interceptor.
func (g ingestGuard) Intercept(_ broker.Source, p *mqtt.Publish) error {
	name, rest, _ := splitIngest(p.Topic)
	f := g.s.current.Load().flows[name]
	if f == nil || f.ingest == "" || len(f.runners) == 0 || f.disabled.Load() ||
		bytes.HasPrefix(rest, []byte("$")) { // it would pass for a message of the broker
		return mqtt.TopicNameInvalid
	}
	p.Retain = false // or later subscribers would get it
	return nil
}

// readsEvents reports whether the flow believes what its messages say about clients. Such a flow
// has no Basic Ingest, by which clients could make them up.
func (f *running) readsEvents() bool {
	return slices.ContainsFunc(f.Statement.Topics(), IsEventOrLetter)
}

// ingests reports whether a topic addresses the flow.
func (f *running) ingests(name string) bool { return f.ingest != "" && topic.Match(f.ingest, name) }

// takes reports whether the flow is about a topic.
func (f *running) takes(name string) bool {
	return f.ingests(name) || f.source.takes(f.Statement, name)
}

// fill is source.fill, and leaves out the prefix of Basic Ingest.
func (f *running) fill(to *lang.Message, m *store.Message, id string) {
	if f.source.fill(to, m, id); f.ingest == "" || to.Event != "" {
		return
	}
	if rest, ok := strings.CutPrefix(to.Topic, lang.IngestTopics); ok {
		_, to.Topic, _ = strings.Cut(rest, "/")
	}
}
