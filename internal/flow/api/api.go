// Package api gives the flows their routes, metrics and shared document.
package api

import (
	"github.com/uniomq/unio/internal/cluster/documents"
	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/flow"
)

// Feature is the flows as a part of a server.
type Feature struct {
	*flow.Flows
	tenants flow.Tenants
	rules   *topicRules
}

// New returns the flows of a server.
func New(o flow.Options) Feature {
	flows := flow.New(o)
	return Feature{flows, o.Tenants, &topicRules{TopicRules: flow.NewTopicRules(flows)}}
}

// Documents returns the document with the flows and connectors of the API.
func (f Feature) Documents() []documents.Kind {
	return []documents.Kind{{
		Name: flow.Document,
		Use:  func(_ *documents.File, text []byte, _ bool) error { return f.Use(text) },
	}}
}

// Reserves reports whether only the flows may publish to a topic.
func (Feature) Reserves(topic string) bool { return flow.IsEventOrLetter(topic) }

// routes has the handlers.
type routes struct {
	Flows *flow.Flows
	Nodes *fanout.Nodes
}
