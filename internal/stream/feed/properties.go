package feed

import (
	"bytes"
	"encoding/binary"
	"slices"
	"strconv"
	"strings"

	"github.com/uniomq/unio/internal/stream"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// The names of the user properties that each message gets, as they are encoded in a packet.
const (
	timeName   = string(rune(mqtt.PropUser)) + "\x00\x02ts"
	keyName    = string(rune(mqtt.PropUser)) + "\x00\x03key"
	offsetName = string(rune(mqtt.PropUser)) + "\x00\x06offset"
)

// addedBytes is about how many bytes these properties need, besides the topic.
const addedBytes = len(timeName+keyName+offsetName) + 3*2 + 16 + 26

// withProperties returns copies of the messages with the user properties ts, key and offset. The
// number of its allocations does not depend on that of the messages.
func withProperties(entries []stream.Entry, mount string) []*store.Message {
	size := 0
	for i := range entries {
		size += len(entries[i].Message.Properties) + len(entries[i].Message.Topic) + addedBytes
	}
	all, copies := make([]*store.Message, len(entries)), make([]store.Message, len(entries))
	buffer := make([]byte, 0, size)
	var number [64]byte
	for i := range entries {
		e, from := &entries[i], len(buffer)
		buffer = appendForeign(buffer, e.Message.Properties)
		buffer = appendProperty(buffer, timeName, strconv.AppendInt(number[:0], e.Time*1000, 10))
		buffer = appendProperty(buffer, keyName, strings.TrimPrefix(e.Message.Topic, mount))
		buffer = appendProperty(buffer, offsetName, e.Offset.Append(number[:0]))
		copies[i] = *e.Message
		copies[i].Properties = buffer[from:len(buffer):len(buffer)]
		all[i] = &copies[i]
	}
	return all
}

func appendProperty[S string | []byte](dst []byte, encodedName string, value S) []byte {
	dst = append(dst, encodedName...)
	dst = binary.BigEndian.AppendUint16(dst, uint16(len(value)))
	return append(dst, value...)
}

// appendForeign appends the properties of a publisher, without those that have one of our names. So
// a publisher cannot give its readers a false offset.
func appendForeign(dst, encoded []byte) []byte {
	if len(encoded) == 0 {
		return dst
	}
	has := func(name string) bool { return bytes.Contains(encoded, []byte(name)) }
	if !has(timeName) && !has(keyName) && !has(offsetName) {
		return append(dst, encoded...)
	}
	var p mqtt.Properties
	if err := p.DecodeForwarded(encoded); err != nil {
		return append(dst, encoded...)
	}
	p.User = slices.DeleteFunc(p.User, func(u mqtt.UserProperty) bool {
		return slices.Contains([]string{"ts", "key", "offset"}, string(u.Name))
	})
	return p.AppendForwarded(dst)
}
