package crash

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/lib/clip"
	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/lib/format"
)

const (
	markName                   = "running.json"
	markVersion format.Version = 1
	// reportPrefix begins the names of the files to which package flow has Go report a crash.
	reportPrefix = "crash-report-"
	maxCause     = 300
)

// A mark describes a run that has not ended in order, or not yet.
type mark struct {
	Started time.Time `json:"started"`
	Boot    string    `json:"boot,omitempty"` // It changes with each start of the machine.
	Series  series    `json:"series,omitzero"`
	// Ended and Failure are set if the server has ended by itself.
	Ended   time.Time `json:"ended,omitzero"`
	Failure string    `json:"failure,omitempty"`
}

// A series counts the crashes that have led up to a run.
type series struct {
	Crashes int       `json:"crashes"`
	First   time.Time `json:"first"`
}

func readMark(path string) (m mark, _ error) {
	data, err := files.Read(path, files.MaxText)
	if err != nil {
		return m, err
	}
	err = markVersion.Unmarshal(data, &m)
	return m, err
}

func (m *mark) write(path string) error {
	data, err := markVersion.Marshal(m)
	if err != nil {
		return err
	}
	return files.Replace(path, data)
}

// cause says why the run has ended. report is the result of readReport.
func (m *mark) cause(report, boot string) string {
	switch {
	case m.Failure != "":
		return "it ended after a failure (" + clip.Middle(m.Failure, maxCause) + ")"
	case report != "":
		return "Go reported " + report
	case m.Boot != "" && boot != "" && m.Boot != boot:
		return "the machine has been started again since, as after a loss of power"
	}
	return "it left no reason, as after a kill, a lack of memory or the failure of its disk"
}

// bootID is empty on systems other than Linux.
func bootID() string {
	id, _ := files.Read("/proc/sys/kernel/random/boot_id", files.MaxText)
	return string(bytes.TrimSpace(id))
}

// readReport describes the newest of Go's reports in a folder, and returns its time. Both are zero
// if there is none.
func readReport(folder string) (what string, at time.Time) {
	entries, _ := os.ReadDir(folder) // The reason stays unknown without them.
	for _, entry := range entries {
		info, err := entry.Info()
		isReport := strings.HasPrefix(entry.Name(), reportPrefix)
		if isReport && err == nil && info.Size() > 0 && info.ModTime().After(at) {
			what, at = summaryOf(filepath.Join(folder, entry.Name())), info.ModTime()
		}
	}
	return what, at
}

// summaryOf returns the first line of a report. The text of a panic that is not Go's own is left
// out, because it may quote a payload.
func summaryOf(path string) string {
	f, err := files.Open(path)
	if err != nil {
		return ""
	}
	defer func() { _ = f.Close() }()                   // It was only read.
	head, _ := io.ReadAll(io.LimitReader(f, maxCause)) // A part of the line is better than none.
	line, _, _ := strings.Cut(strings.TrimSpace(string(head)), "\n")
	switch {
	case strings.HasPrefix(line, "panic: runtime error"), strings.HasPrefix(line, "fatal error"),
		strings.HasPrefix(line, "SIG"):
		return strings.ToValidUTF8(line, "")
	case strings.HasPrefix(line, "panic"):
		return "a panic"
	}
	return "a fatal error"
}
