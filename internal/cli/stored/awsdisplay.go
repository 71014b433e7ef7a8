package stored

import (
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/uniomq/unio/internal/lib/terminal"
)

// awsDisplay shows the notes and the progress of a migration from AWS. On a terminal the progress
// is one line that changes. Elsewhere it is a new line from time to time.
type awsDisplay struct {
	out, errOut io.Writer
	line        *terminal.Progress

	// mu guards the fields below, and makes the writes take turns.
	mu sync.Mutex
	// kind is the kind of objects that is being copied. It is empty until both sides have answered.
	kind string
	// shownAt is when the progress was last shown.
	shownAt time.Time
}

func newAWSDisplay(out, errOut io.Writer) *awsDisplay {
	return &awsDisplay{
		out: out, errOut: errOut, line: terminal.NewProgress(errOut), shownAt: time.Now(),
	}
}

func (d *awsDisplay) note(line string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.line.Clear()
	fmt.Fprintln(d.out, line)
}

func (d *awsDisplay) progress(kind string, listed int) {
	const terminalInterval, logInterval = 100 * time.Millisecond, 5 * time.Second
	d.mu.Lock()
	defer d.mu.Unlock()
	isNewKind := kind != d.kind
	d.kind = kind
	text := fmt.Sprintf("Working on %s: %d read from AWS's list", kind, listed)
	switch isTerminal := terminal.Obeys(d.errOut); {
	case isTerminal && (isNewKind || time.Since(d.shownAt) > terminalInterval):
		d.line.Show(text)
	case !isTerminal && time.Since(d.shownAt) > logInterval:
		fmt.Fprintln(d.errOut, text)
	default:
		return
	}
	d.shownAt = time.Now()
}
