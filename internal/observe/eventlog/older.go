package eventlog

import (
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/internal/lib/journal"
	"github.com/uniomq/unio/internal/observe/eventlog/roster"
	"github.com/uniomq/unio/internal/observe/reason"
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

// Release 0.5.0 kept the roster in a journal of its own. Its records move into the event log's
// journal, and then the file is removed.
const (
	clientsName                   = "events.journal.clients"
	clientsVersion format.Version = 1
)

// A clientRecord is a record of that journal. It names most fields as today's records do.
type clientRecord struct {
	record
	listing
	ClientID  string `json:"id"`
	Connected bool   `json:"connected"`
	Displaced bool   `json:"displaced"`
}

func (c *clientRecord) label() journal.Label {
	name := c.MountPoint + "\x00" + c.ClientID
	return journal.Label{
		Time: c.Time, Key: name, Subject: name, Ongoing: c.Connected && !c.Forgotten,
	}
}

// readClients returns the last record of each client in the file. There may be some even with an
// error.
func readClients(path string, maxAge time.Duration) (records []record, err error) {
	if _, err := os.Stat(path); err != nil {
		return nil, err
	}
	_, clients, err := journal.Open(journal.Options[clientRecord]{
		Path: path, Name: "clients", Version: clientsVersion, Label: (*clientRecord).label,
		MaxAge: maxAge,
	}, time.Now())
	for _, c := range clients {
		r := c.record
		r.Client, r.Roster = c.ClientID, new(c.listing)
		switch {
		case c.Displaced:
			r.Event = roster.Displaced
		case !c.Connected:
			r.Event = reason.Disconnected
		case c.Forgotten:
			continue // Its disconnect may be missing, which would be taken for a crash.
		default:
			r.Event = reason.Connected
		}
		records = append(records, r)
	}
	return records, err
}

// unknownTo leaves out the records of that journal for whose events the event log has entries. They
// stem from a return to 0.5.0, which has made them from the events alone. It keeps removals.
func unknownTo(records, clients []record) []record {
	if len(clients) == 0 {
		return nil
	}
	type event struct {
		row  string
		time int64
	}
	isKnown := make(map[event]bool)
	for i := range records {
		if r := &records[i]; r.Roster != nil {
			isKnown[event{r.row(), r.Time.UnixNano()}] = true
		}
	}
	return slices.DeleteFunc(clients, func(c record) bool {
		return !c.Roster.Forgotten && isKnown[event{c.row(), c.Time.UnixNano()}]
	})
}
