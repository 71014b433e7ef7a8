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
	// Epochs has the leader epoch of the record before that, where it is known.
	Epochs map[int32]int32 `json:"epochs,omitempty"`
}

func (t *topicPosition) moveTo(partition int32, next int64, epoch int32) {
	t.Next[partition] = next
	if epoch < 0 {
		delete(t.Epochs, partition)
		return
	}
	if t.Epochs == nil {
		t.Epochs = make(map[int32]int32)
	}
	t.Epochs[partition] = epoch
}

func (t *topicPosition) epochOf(partition int32) int32 {
	if epoch, known := t.Epochs[partition]; known {
		return epoch
	}
	return noEpoch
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
			all[name][partition] = kgo.NoResetOffset().At(next).WithEpoch(t.epochOf(partition))
		}
	}
	return all
}

// advance moves past a record. It reports false for one that was read before or not asked for.
func (c *checkpoint) advance(r *kgo.Record) bool {
	t := c.Topics[r.Topic]
	if t == nil {
		return false
	}
	if next, known := t.Next[r.Partition]; !known || r.Offset < next {
		return false
	}
	t.moveTo(r.Partition, r.Offset+1, r.LeaderEpoch)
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
			clear(position.Epochs)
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
		switch {
		case known:
			r.keepWithin(position, number, p, fmt.Sprintf("partition %d of %s", number, name))
		case fromEnd:
			position.moveTo(number, p.stable, p.epoch)
		default:
			position.moveTo(number, p.first, noEpoch)
		}
		next := position.Next[number]
		r.changed = r.changed || !known || next != before
		r.lag += max(p.stable-next, 0)
	}
}

// keepWithin moves the position in a partition if Kafka no longer has the records around it.
func (r *reconciliation) keepWithin(t *topicPosition, number int32, p *partition, name string) {
	end := epochEnd{epoch: noEpoch, offset: p.end}
	if p.epochEnd != nil && p.epochEnd.offset <= p.end {
		end = *p.epochEnd
	}
	if next := t.Next[number]; next > end.offset {
		r.warn("Kafka has lost %d records at the end of %s, which were read already. Reading "+
			"continues at offset %d, with the records that have replaced them.",
			next-end.offset, name, end.offset)
		t.moveTo(number, end.offset, end.epoch)
	}
	if next := t.Next[number]; next < p.first {
		r.skipped += p.first - next
		r.warn("Kafka has deleted %d records of %s before they were read.", p.first-next, name)
		t.moveTo(number, p.first, noEpoch)
	}
}
