package link

import (
	"bytes"
	"hash/crc32"
	"slices"

	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// A Mark says that the other broker may lack the retained message of a topic. It is a value of
// format.BridgeMarkTable.
type Mark struct {
	// Replaced is that of the Change.
	Replaced uint64 `json:"replaced"`
}

// A Transfer says which filters of a bridge are new, and which retained messages the other broker
// must not get. It is a value of format.BridgeTransferTable. While the bridge has a connection, the
// lock of that guards it.
type Transfer struct {
	// Filters has, as its keys, the filters whose topics all count as lacking at the next connect.
	Filters map[string]string `json:"filters,omitempty"`
	// Known has, for each filter, the one that stands for its topics at the other broker.
	Known map[string]string `json:"known,omitempty"`
	// HasGap says that changes may be missing in the record, because a release without one has run
	// the bridge since its last connect.
	HasGap bool `json:"gap,omitempty"`
	// Dropped has, by topic, the CRC-32 of a payload that an operator has dropped. A copy of it
	// could block the bridge again.
	Dropped map[string]uint32 `json:"dropped,omitempty"`
}

// IsEmpty reports whether the Transfer has nothing to store.
func (t *Transfer) IsEmpty() bool { return len(t.Filters)+len(t.Known)+len(t.Dropped) == 0 }

// Begin notes that the other broker needs all retained messages of a filter.
func (t *Transfer) Begin(filter string) {
	if t.Filters == nil {
		t.Filters = make(map[string]string)
	}
	t.Filters[filter] = ""
}

// LeaveOut notes that an operator has dropped a retained message.
func (t *Transfer) LeaveOut(m *store.Message) {
	if t.Dropped == nil {
		t.Dropped = make(map[string]uint32)
	}
	t.Dropped[m.Topic] = crc32.ChecksumIEEE(m.Payload)
}

// LeavesOut reports whether an operator has dropped this retained message.
func (t *Transfer) LeavesOut(m *store.Message) bool {
	sum, isDropped := t.Dropped[m.Topic]
	return isDropped && crc32.ChecksumIEEE(m.Payload) == sum
}

// CopyProperty is the user property of a retained message that the other broker may have already.
// Earlier versions of MQTT than 5.0 have no place for it.
const CopyProperty = "unio-resent"

var encodedCopyProperty = func() []byte {
	var p mqtt.Properties
	p.User = []mqtt.UserProperty{{Name: []byte(CopyProperty)}}
	p.Set(mqtt.PropUser)
	return p.AppendForwarded(nil)
}()

// IsCopy reports whether a message has come from Record.TakeLacking.
func IsCopy(m *store.Message) bool { return bytes.HasSuffix(m.Properties, encodedCopyProperty) }

// WithoutCopyMark returns a message as it was before Record.TakeLacking.
func WithoutCopyMark(m *store.Message) *store.Message {
	plain := *m
	plain.Properties = bytes.TrimSuffix(m.Properties, encodedCopyProperty)
	return &plain
}

func markAsCopy(m *store.Message) *store.Message {
	marked := *m
	marked.Retain = true
	if !IsCopy(m) {
		marked.Properties = slices.Concat(m.Properties, encodedCopyProperty)
	}
	return &marked
}
