package config

import (
	"slices"
	"strings"

	"github.com/uniomq/unio/topic"
)

// maxTopicMetrics is how many filters topic_metrics may name.
const maxTopicMetrics = 100

var topicMetrics = Option{
	Name: "topic_metrics", Kind: Text, Repeated: true,
	Doc: "A topic filter whose messages and bytes are counted in /metrics. There may be 100 such " +
		"lines. See docs/topic-metrics.md.",
	set: addTopicMetrics,
}

func addTopicMetrics(t *target, v value) error {
	if strings.HasPrefix(v.text, "$share/") || topic.ValidFilter(v.text) != nil {
		return expected("one topic filter, such as rooms/+/temperature or plant/#")
	}
	if slices.Contains(t.cfg.TopicMetrics, v.text) {
		return nil
	}
	if len(t.cfg.TopicMetrics) == maxTopicMetrics {
		return expected("at most %d filters; combine some with a wildcard", maxTopicMetrics)
	}
	t.cfg.TopicMetrics = append(t.cfg.TopicMetrics, v.text)
	return nil
}
