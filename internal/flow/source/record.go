package source

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/uniomq/unio/internal/flow/lang"
	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/internal/lib/value"
)

// maxRecordBytes is the largest record whose contents are stored.
const maxRecordBytes = 4 << 20

// storedRecord is a record in the queue of a flow, and in a dead letter.
type storedRecord struct {
	// OmittedBytes is the size of a record that has no contents here, because it is too large.
	OmittedBytes int    `json:"omitted_bytes,omitempty"`
	Topic        string `json:"topic"`
	Partition    int32  `json:"partition"`
	Offset       int64  `json:"offset"`
	Timestamp    int64  `json:"timestamp"`
	// The key and the value are in base64 only if they are not UTF-8.
	Key         string            `json:"key"`
	KeyBase64   []byte            `json:"key_base64,omitempty"`
	Value       string            `json:"value"`
	ValueBase64 []byte            `json:"value_base64,omitempty"`
	Headers     map[string]string `json:"headers"`
}

func encode(r *kgo.Record) []byte {
	stored := storedRecord{
		Topic: r.Topic, Partition: r.Partition, Offset: r.Offset,
		Timestamp: r.Timestamp.UnixMilli(), Headers: make(map[string]string, len(r.Headers)),
	}
	size := len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		size += len(h.Key) + len(h.Value)
	}
	if size > maxRecordBytes {
		stored.OmittedBytes = size
	} else {
		stored.Key, stored.KeyBase64 = textOrBytes(r.Key)
		stored.Value, stored.ValueBase64 = textOrBytes(r.Value)
		for _, h := range r.Headers {
			stored.Headers[h.Key] = string(h.Value)
		}
	}
	data, _ := format.FlowRecord.Marshal(stored) // It has only texts and numbers.
	return data
}

func textOrBytes(data []byte) (string, []byte) {
	if utf8.Valid(data) {
		return string(data), nil
	}
	return "", data
}

// Unpack replaces a message that has a stored record by that record. Its payload is then the value,
// and its further attributes are key, headers, partition and offset.
func Unpack(m *lang.Message) error {
	var r struct {
		Version int `json:"version"`
		storedRecord
	}
	err := json.Unmarshal(m.Payload, &r)
	if newer := format.FlowRecord.Reads(r.Version); newer != nil {
		return newer
	}
	if err != nil {
		return fmt.Errorf("expected a record of Kafka: %w", err)
	}
	if r.OmittedBytes > 0 {
		return fmt.Errorf("the record at offset %d in partition %d of %s has %d bytes, and a "+
			"source takes at most %d", r.Offset, r.Partition, r.Topic, r.OmittedBytes,
			maxRecordBytes)
	}
	var headers, fields value.Builder
	for _, name := range slices.Sorted(maps.Keys(r.Headers)) {
		headers.Set(name, value.OfText(r.Headers[name]))
	}
	fields.Set("key", value.OfText(r.Key+string(r.KeyBase64)))
	fields.Set("headers", headers.Object())
	fields.Set("partition", value.OfInt(int64(r.Partition)))
	fields.Set("offset", value.OfInt(r.Offset))
	m.Fields, m.Topic, m.Timestamp = fields.Object(), r.Topic, time.UnixMilli(r.Timestamp)
	m.Payload = slices.Concat(r.ValueBase64, []byte(r.Value))
	return nil
}
