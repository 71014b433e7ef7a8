package session

import (
	"fmt"
	"hash/crc32"

	"github.com/uniomq/unio/mqtt"
)

// Errors of clients that send a wrong PUBLISH.
var (
	errUnknownAlias = fmt.Errorf("no topic, and a topic alias that was never set: %w",
		mqtt.ProtocolError)
	errReceiveMaximum = fmt.Errorf("too many messages without acknowledgement: %w",
		mqtt.ReceiveMaximumExceeded)
)

// Inbound is the state of the messages from the client.
type Inbound struct {
	limit        int32 // Receive Maximum
	aliasMaximum uint16
	learned      *learned // nil: the client has used no topic alias, and sent no QoS 2 message
}

type learned struct {
	aliases  [][]byte // by alias-1; nil until one is used
	received Received // nil until used
	// how many messages of this connection are in received. If the client releases messages of an
	// earlier connection, fresh may be too low, as the client's own count is.
	fresh int
	// aliasBytes is the length of all topics in aliases.
	aliasBytes int
}

// Received holds the QoS 2 messages that the broker has acknowledged with PUBREC, and the client
// has not released yet. It maps the packet id to the message's digest. The digest is 0 if only the
// packet id is known.
type Received map[uint16]uint64

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Digest returns a checksum of topic and payload. It distinguishes messages that have the same
// packet id.
func Digest(p *mqtt.Publish) uint64 {
	return uint64(crc32.Checksum(p.Topic, castagnoli))<<32 |
		uint64(crc32.Checksum(p.Payload, castagnoli))
}

// learn returns in.learned, and makes it if necessary.
func (in *Inbound) learn() *learned {
	if in.learned == nil {
		in.learned = new(learned)
	}
	return in.learned
}

func (in *Inbound) received() Received {
	if in.learned == nil {
		return nil
	}
	return in.learned.received
}

// Resolve handles the topic alias of a PUBLISH: it looks up the topic of the alias, or stores a new
// one. After that p.Topic is the topic of the message. Code that runs later must use only p.Topic,
// not the alias.
// [MQTT-3.3.2-7, -12]
func (in *Inbound) Resolve(p *mqtt.Publish) error {
	if !p.Properties.Has(mqtt.PropTopicAlias) {
		return nil
	}
	alias := p.Properties.TopicAlias
	// [MQTT-3.3.2-8] 0 is not permitted, [MQTT-3.3.2-9] nor is more than the CONNACK allowed.
	if alias == 0 || alias > in.aliasMaximum {
		return fmt.Errorf("topic alias %d: %w", alias, mqtt.TopicAliasInvalid)
	}
	l := in.learn()
	if l.aliases == nil {
		l.aliases = make([][]byte, in.aliasMaximum)
	}
	known := l.aliases[alias-1]
	if len(p.Topic) == 0 {
		if known == nil {
			return errUnknownAlias // [MQTT-3.3.4]
		}
		p.Topic = known
		return nil
	}
	l.aliasBytes += len(p.Topic) - len(l.aliases[alias-1])
	// This is a new copy, because earlier messages of the same read may still use the old topic.
	l.aliases[alias-1] = append([]byte(nil), p.Topic...)
	return nil
}

// Accept checks a QoS 2 message. It returns an error if the message exceeds the Receive Maximum.
// owed is the number of PUBACKs that the broker has not sent yet. duplicate says that the same
// message was received before. Accept does not remember the packet id; Receive does that.
//
// Until a packet id is released, the client should use it only for the same message, with or
// without DUP. But a client that has lost its state starts again with the same ids. The broker must
// not drop its new messages. So a message with another topic or payload counts as a new message, as
// in Mosquitto.
// [MQTT-4.3.3-2]
func (in *Inbound) Accept(id uint16, digest uint64, owed int) (duplicate bool, err error) {
	if known, ok := in.received()[id]; ok {
		return known == digest || known == 0, nil // [MQTT-4.3.3-10]
	}
	// [MQTT-3.3.4-9] A v5 client must not exceed it. Mosquitto does not check this. Over several
	// connections, a client may leave twice as many messages without PUBREL.
	if in.Full(owed) || len(in.received()) >= 2*int(in.limit) {
		return false, errReceiveMaximum
	}
	return false, nil
}

// Full reports whether the client has reached its Receive Maximum, which counts anew for each
// connection. owed is the number of PUBACKs that the broker has not sent yet.
// [MQTT-4.9.0-1]
func (in *Inbound) Full(owed int) bool {
	if in.learned != nil {
		owed += in.learned.fresh
	}
	return owed >= int(in.limit)
}

// Receive remembers a QoS 2 message that was routed. It replaces an older message with the same
// packet id.
func (in *Inbound) Receive(id uint16, digest uint64) {
	l := in.learn()
	if l.received == nil {
		l.received = make(Received)
	}
	if _, known := l.received[id]; !known {
		l.fresh++
	}
	l.received[id] = digest
}

// Release forgets a packet id, and reports whether it was known.
// [MQTT-4.3.3-12]
func (in *Inbound) Release(id uint16) bool {
	received := in.received()
	_, ok := received[id]
	if ok {
		delete(received, id)
		in.learned.fresh = max(in.learned.fresh-1, 0)
	}
	return ok
}
