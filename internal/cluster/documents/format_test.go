package documents

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/uniomq/unio/internal/testkit/golden"
)

func TestRecordsKeepTheirFormat(t *testing.T) {
	dir := t.TempDir()
	golden.Document(t, "records", recordsVersion, func(text []byte) ([]byte, error) {
		if err := os.WriteFile(filepath.Join(dir, recordsFile), text, 0o600); err != nil {
			t.Fatal(err)
		}
		all, err := readRecords(dir)
		if err != nil {
			return nil, err
		}
		return json.Marshal(all)
	})
}
