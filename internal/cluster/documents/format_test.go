package documents

import (
	"encoding/json"
	"path/filepath"
	"testing"

	"github.com/uniomq/unio/internal/testkit/golden"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

func TestRecordsKeepTheirFormat(t *testing.T) {
	dir := t.TempDir()
	golden.Document(t, "records", recordsVersion, func(text []byte) ([]byte, error) {
		testenv.WriteFile(t, filepath.Join(dir, recordsFile), text)
		all, err := readRecords(dir)
		if err != nil {
			return nil, err
		}
		return json.Marshal(all)
	})
}
