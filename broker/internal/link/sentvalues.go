package link

import (
	"hash/maphash"

	"github.com/uniomq/unio/store"
)

// maxSentValues bounds the memory of SentValues. Further topics are not noted.
const maxSentValues = 1 << 16

// SentValues knows the retained values that the other broker has got from the queue on this
// connection, so that a transfer does not send them again.
type SentValues struct {
	seed maphash.Seed
	// byTopic has the last value for the hash of each topic.
	byTopic map[uint64]value
}

// value has the hashes of the payload and the properties of a message, and its end.
type value struct {
	payload, properties uint64
	expires             int64
}

// NewSentValues returns a SentValues without topics.
func NewSentValues() *SentValues {
	return &SentValues{seed: maphash.MakeSeed(), byTopic: make(map[uint64]value)}
}

// Note records that the other broker retains m.
func (s *SentValues) Note(m *store.Message) {
	hash := maphash.String(s.seed, m.Topic)
	_, isKnown := s.byTopic[hash]
	if isKnown || len(s.byTopic) < maxSentValues {
		s.byTopic[hash] = s.valueOf(m)
	}
}

// Forget records that the other broker may retain something else for a topic.
func (s *SentValues) Forget(topic string) {
	delete(s.byTopic, maphash.String(s.seed, topic))
}

// Has reports whether the last value of the topic of m equals m. s may be nil.
func (s *SentValues) Has(m *store.Message) bool {
	if s == nil {
		return false
	}
	last, isKnown := s.byTopic[maphash.String(s.seed, m.Topic)]
	return isKnown && last == s.valueOf(m)
}

func (s *SentValues) valueOf(m *store.Message) value {
	return value{maphash.Bytes(s.seed, m.Payload), maphash.Bytes(s.seed, m.Properties), m.Expires}
}
