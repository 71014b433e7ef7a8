package lang

import (
	"slices"
	"strings"
)

// RecordTopics is how the topics begin under which a source queues the records of Kafka. The name
// of its flow follows. The broker lets no client publish or receive there.
const RecordTopics = "$flow/results/$source/"

// recordFields are the attributes that a record has in Message.Fields.
var recordFields = []string{"key", "headers", "partition", "offset"}

// isRecordField reports whether a name is such an attribute, in the statement of a source.
func (c *compiler) isRecordField(name string) bool {
	return len(c.topics) == 1 && strings.HasPrefix(c.topics[0], RecordTopics) &&
		slices.Contains(recordFields, name)
}
