package queue

import (
	"errors"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/internal/stream/catalog"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// A dead letter moves between the two logs of its queue as a message to a topic below letterTopics.
// No client can publish there, and the broker routes such messages only to the logs of queues. The
// message has the original payload and properties, and two more user properties at the end: the
// original topic, and a letterHead in JSON.
const (
	letterTopics                 = "$CONTROL/queue/"
	topicProperty                = "topic"
	headProperty                 = "letter"
	letterVersion format.Version = 1
)

// deadTopic and retryTopic lead into the log of the dead letters, and back into the queue.
func deadTopic(q *catalog.Queue) string  { return letterTopic(q, "/dead") }
func retryTopic(q *catalog.Queue) string { return letterTopic(q, "/retry") }

func letterTopic(q *catalog.Queue, suffix string) string {
	return letterTopics + strings.ReplaceAll(q.Key(), "+", ":") + suffix
}

func isLetter(m *store.Message) bool { return strings.HasPrefix(m.Topic, letterTopics) }

// letterHead has the fields of a dead letter that its own message cannot keep.
type letterHead struct {
	Accepted int64  `json:"accepted"` // This and Expires are in milliseconds since 1970.
	Expires  int64  `json:"expires,omitempty"`
	Failed   int64  `json:"failed"`
	Attempts int    `json:"attempts"`
	Cause    string `json:"cause"`
}

// sealLetter returns the message that carries a dead letter to a topic.
func sealLetter(to string, m *store.Message, attempts int, cause string, now time.Time) (
	*store.Message, error,
) {
	head, err := letterVersion.Marshal(letterHead{
		Accepted: m.Accepted, Expires: m.Expires, Failed: now.UnixMilli(), Attempts: attempts,
		Cause: cause,
	})
	if err != nil {
		return nil, err
	}
	var added mqtt.Properties
	added.AddUser(topicProperty, m.Topic)
	added.AddUser(headProperty, string(head))
	letter := readdress(m, to)
	letter.Properties = added.AppendForwarded(append([]byte(nil), m.Properties...))
	return letter, nil
}

// readdress returns a new message with the content and the publisher of m.
func readdress(m *store.Message, to string) *store.Message {
	return &store.Message{
		Topic: to, Payload: m.Payload, Properties: m.Properties, QoS: 1, ClientID: m.ClientID,
		Username: m.Username,
	}
}

var errNotALetter = errors.New("the message is not a dead letter")

// openLetter is the reverse of sealLetter.
func openLetter(letter *store.Message) (*store.Message, letterHead, error) {
	var head letterHead
	var p mqtt.Properties
	if err := p.DecodeForwarded(letter.Properties); err != nil {
		return nil, head, err
	}
	own := len(p.User) - 2
	for own >= 0 && string(p.User[own+1].Name) != headProperty { // An Interceptor may add more.
		own--
	}
	if own < 0 || string(p.User[own].Name) != topicProperty {
		return nil, head, errNotALetter
	}
	if err := letterVersion.Unmarshal(p.User[own+1].Value, &head); err != nil {
		return nil, head, err
	}
	m := readdress(letter, string(p.User[own].Value))
	p.User = p.User[:own]
	m.Properties = p.AppendForwarded(nil)
	m.Accepted, m.Expires = head.Accepted, head.Expires
	return m, head, nil
}

// original returns the message that members get for one in the log of a queue. A letter that cannot
// be read stays as it is.
func original(m *store.Message) *store.Message {
	if !isLetter(m) {
		return m
	}
	opened, _, err := openLetter(m)
	if err != nil {
		return m
	}
	return opened
}
