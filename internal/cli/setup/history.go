package setup

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/uniomq/unio/internal/cli/account"
	"github.com/uniomq/unio/internal/lib/files"
)

const historyTable = "[stream.history]"

const historyText = `# The last messages of each topic, for the console and for $history/N/FILTER.
` + historyTable + `
filters = ["#"]
keep = 100
max_age = "7d"
max_bytes = "256M"
store_full = "drop" # On a full disk the history misses messages, and nobody is refused.
`

// flowFile returns the path of the file with the history.
func (l *layout) flowFile() string {
	if l.packageFlows != "" {
		return l.packageFlows
	}
	return filepath.Join(filepath.Dir(l.certs), "flows.toml")
}

// writeHistory adds the history to the flow file, unless that has one. It keeps the rest of the
// file.
func (l *layout) writeHistory(warnings io.Writer) error {
	path := l.flowFile()
	text, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if bytes.Contains(text, []byte(historyTable)) {
		return nil
	}
	if len(text) > 0 {
		text = append(text, '\n')
	}
	if err := files.Replace(path, append(text, historyText...)); err != nil || !l.service {
		return err
	}
	return account.Share(path, warnings)
}
