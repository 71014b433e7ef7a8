package bulk

import (
	"testing"

	"github.com/uniomq/unio/internal/testkit/golden"
)

func TestDeletionsKeepTheirFormat(t *testing.T) {
	golden.Document(t, "deletion", recordVersion, func(text []byte) ([]byte, error) {
		var r Record
		if err := recordVersion.Unmarshal(text, &r); err != nil {
			return nil, err
		}
		return recordVersion.Marshal(r)
	})
	golden.Document(t, "deleted", recordVersion, func(text []byte) ([]byte, error) {
		all, err := decodePart(text)
		if err != nil {
			return nil, err
		}
		return encodePart(all)
	})
}
