package link

import (
	"hash/crc32"

	"github.com/uniomq/unio/store"
)

// A Transfer says which retained messages the other broker of a bridge still needs, and which it
// must not get. It is a value of format.BridgeTransferTable. While the bridge has a connection, the
// lock of that guards it.
type Transfer struct {
	// Filters has, by filter, the position from which its first transfer goes on.
	Filters map[string]string `json:"filters,omitempty"`
	// Dropped has, by topic, the CRC-32 of a payload that an operator has dropped. A copy of it
	// could block the bridge again.
	Dropped map[string]uint32 `json:"dropped,omitempty"`
}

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
