package eventlog

import (
	"fmt"
	"slices"

	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/internal/observe/timeline"
)

// Release 0.3.0 kept the last refusal or disconnect of each client in a file of its own. Its events
// move into the journal, and then the file is removed.
const (
	lastSeenName                   = "last-seen.json"
	lastSeenVersion format.Version = 1
)

type lastSeenFile struct {
	Events []timeline.Event `json:"events"` // the newest first
}

// readLastSeen returns the events of the file without their numbers, the oldest first.
func readLastSeen(path string) ([]timeline.Event, error) {
	text, err := files.Read(path, files.MaxText)
	if err != nil {
		return nil, err
	}
	var file lastSeenFile
	if err := lastSeenVersion.Unmarshal(text, &file); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	for i := range file.Events {
		file.Events[i].Seq, file.Events[i].ID = 0, 0
	}
	slices.Reverse(file.Events)
	return file.Events, nil
}
