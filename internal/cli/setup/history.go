package setup

import (
	"cmp"
	"io"
	"path/filepath"

	"github.com/uniomq/unio/internal/cli/account"
	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/stream/seed"
)

// historyText keeps 13 hours of a sensor that sends every 5 seconds.
const historyText = `# The next start of the broker creates this stream, and deletes this file.
# From then on, you can change the stream in the console.
[stream.history]
filters = ["#"]
keep = 10000
max_topics = 5000
max_age = "7d"
max_bytes = "256M"
store_full = "drop" # On a full disk the history misses messages, and nobody is refused.
`

// flowFile returns the path of the file in which earlier releases defined the history.
func (l *layout) flowFile() string { return filepath.Join(filepath.Dir(l.certs), "flows.toml") }

// keepsFlowFile reports whether the configuration must go on naming the flowFile. Without that
// line, the broker would retire its streams.
func (l *layout) keepsFlowFile(a *answers) bool {
	return a.history && l.packageFlows == "" && exists(l.flowFile())
}

// writeHistory asks the next start of the broker to create the history.
func (l *layout) writeHistory(warnings io.Writer) error {
	path := filepath.Join(cmp.Or(l.packageStore, l.data), seed.FileName)
	if err := files.Replace(path, []byte(historyText)); err != nil || !l.service {
		return err
	}
	return account.Share(path, warnings)
}
