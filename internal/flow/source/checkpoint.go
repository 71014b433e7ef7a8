package source

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/uniomq/unio/internal/lib/format"
)

// checkpoint is how far a source has read. It is stored as JSON.
type checkpoint struct {
	// Cluster is the id of the Kafka cluster that the offsets belong to, or "" if it has none.
	Cluster string                    `json:"cluster"`
	Topics  map[string]*topicPosition `json:"topics"`
}

type topicPosition struct {
	// ID tells a topic from an earlier one with its name. It is "" if Kafka has named none.
	ID string `json:"id"`
	// Next has the offset of the next record to read, for each partition.
	Next map[int32]int64 `json:"next"`
}

func parseCheckpoint(stored []byte) (*checkpoint, error) {
	c := &checkpoint{Topics: make(map[string]*topicPosition)}
	if stored == nil {
		return c, nil
	}
	if err := format.FlowSource.Unmarshal(stored, c); err != nil {
		return nil, fmt.Errorf("its offsets in the store: %w", err)
	}
	return c, nil
}

func (c *checkpoint) encode() []byte {
	data, _ := format.FlowSource.Marshal(c) // It has only texts and numbers.
	return data
}

// offsets returns the partitions of some topics, and where to read them.
func (c *checkpoint) offsets(topics []string) map[string]map[int32]kgo.Offset {
	all := make(map[string]map[int32]kgo.Offset)
	for _, name := range topics {
		t := c.Topics[name]
		if len(t.Next) == 0 {
			continue
		}
		all[name] = make(map[int32]kgo.Offset)
		for partition, next := range t.Next {
			all[name][partition] = kgo.NoResetOffset().At(next)
		}
	}
	return all
}

// advance moves past a record. It reports false for one that was read before or not asked for.
func (c *checkpoint) advance(topic string, partition int32, offset int64) bool {
	t := c.Topics[topic]
	if t == nil {
		return false
	}
	if next, known := t.Next[partition]; !known || offset < next {
		return false
	}
	t.Next[partition] = offset + 1
	return true
}

// reconciliation is the result of comparing a checkpoint with Kafka.
type reconciliation struct {
	changed  bool
	readable []string // These are the topics that exist and have offsets, sorted.
	lag      int64
	skipped  int64
	warnings []string
	problem  error // It is about the first topic or partition that cannot be read.
}

func (r *reconciliation) warn(format string, a ...any) {
	r.warnings = append(r.warnings, fmt.Sprintf(format, a...))
}

func (r *reconciliation) fail(err error) {
	if r.problem == nil {
		r.problem = err
	}
}

// reconcile makes the offsets fit what Kafka has now. earliest says where a topic starts that the
// checkpoint does not have.
func (c *checkpoint) reconcile(kafka *cluster, earliest bool) *reconciliation {
	r := new(reconciliation)
	if c.Cluster != kafka.id {
		if c.Cluster != "" && kafka.id != "" {
			r.warn("The servers belong to another Kafka cluster than before, so the stored " +
				"offsets are discarded, and the key start applies again.")
			clear(c.Topics)
		}
		c.Cluster, r.changed = kafka.id, true
	}
	for name := range c.Topics {
		if kafka.topics[name] == nil { // The source no longer lists it.
			delete(c.Topics, name)
			r.changed = true
		}
	}
	for _, name := range slices.Sorted(maps.Keys(kafka.topics)) {
		c.reconcileTopic(r, name, kafka.topics[name], earliest)
	}
	return r
}

func (c *checkpoint) reconcileTopic(r *reconciliation, name string, t *topic, earliest bool) {
	if t.err != nil {
		r.fail(fmt.Errorf("the topic %s: %w", name, t.err))
	}
	position := c.Topics[name]
	fromEnd := position == nil && !earliest
	if position == nil {
		// A topic that does not exist yet is remembered, so that it is read from its beginning.
		if t.err != nil && !errors.Is(t.err, errNoTopic) {
			return
		}
		if err := t.partitionError(); err != nil && fromEnd {
			r.fail(fmt.Errorf("the topic %s: %w", name, err))
			return
		}
		position = &topicPosition{Next: make(map[int32]int64)}
		c.Topics[name], r.changed = position, true
	}
	if t.err == nil {
		r.readable = append(r.readable, name)
	}
	if t.id != "" && t.id != position.ID {
		if position.ID != "" {
			r.warn("The topic %s was deleted and created again, and is read from its beginning.",
				name)
			clear(position.Next)
		}
		position.ID, r.changed = t.id, true
	}
	for _, number := range slices.Sorted(maps.Keys(t.partitions)) {
		p := t.partitions[number]
		if p.err != nil {
			r.fail(fmt.Errorf("partition %d of %s: %w", number, name, p.err))
			continue
		}
		before, known := position.Next[number]
		next := p.first
		if known {
			next = r.within(before, p, fmt.Sprintf("partition %d of %s", number, name))
		} else if fromEnd {
			next = p.stable
		}
		position.Next[number] = next
		r.changed = r.changed || !known || next != before
		r.lag += max(p.stable-next, 0)
	}
}

// within returns the offset at which reading continues, if the checkpoint has next.
func (r *reconciliation) within(next int64, p *partition, name string) int64 {
	switch {
	case next < p.first:
		r.skipped += p.first - next
		r.warn("Kafka has deleted %d records of %s before they were read.", p.first-next, name)
		return p.first
	case next > p.end:
		r.warn("Kafka has lost the end of %s: it now ends at offset %d, and %d was next. Reading "+
			"continues at its end.", name, p.end, next)
		return p.end
	}
	return next
}
