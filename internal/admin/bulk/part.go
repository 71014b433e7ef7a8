package bulk

import (
	"encoding/json"
	"net/netip"

	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/store"
)

// recordVersion is that of a Record and of its parts.
const recordVersion format.Version = 1

// deleted is a message in a part of a Record. It is not a store.Message, so that this public type
// can change without a change of what is stored.
type deleted struct {
	Topic      string
	Payload    []byte
	Properties []byte
	Expires    int64 // milliseconds since 1970
	ClientID   string
	Username   string
	Listener   string
	Address    *netip.Addr
	QoS        byte
	Retain     bool
	Origin     uint8
	Hops       uint8
	Accepted   int64 // milliseconds since 1970
}

func encodePart(messages []*store.Message) ([]byte, error) {
	all := make([]deleted, len(messages))
	for i, m := range messages {
		all[i] = deleted{
			m.Topic, m.Payload, m.Properties, m.Expires, m.ClientID, m.Username, m.ListenerName(),
			m.Address, m.QoS, m.Retain, uint8(m.Origin), m.Hops, m.Accepted,
		}
	}
	return json.Marshal(all)
}

func decodePart(data []byte) (messages []*store.Message, _ error) {
	var all []deleted
	if err := recordVersion.Unmarshal(data, &all); err != nil {
		return nil, err
	}
	for _, d := range all {
		messages = append(messages, &store.Message{
			Topic: d.Topic, Payload: d.Payload, Properties: d.Properties, Expires: d.Expires,
			ClientID: d.ClientID, Username: d.Username, Listener: d.Listener, Address: d.Address,
			QoS: d.QoS, Retain: d.Retain, Origin: store.Origin(d.Origin), Hops: d.Hops,
			Accepted: d.Accepted,
		})
	}
	return messages, nil
}
