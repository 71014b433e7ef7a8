package dynsec

import (
	"bytes"
	"crypto/sha256"
	"slices"
	"time"

	"github.com/uniomq/unio/internal/lib/files"
)

// A copy that somebody makes of a large file lacks what is only in the journal at that moment. If
// the copy is edited, and replaces the file after the journal is gone, those answered changes would
// be undone. So the last journals stay in memory, and such a copy gets them back.

const (
	// maxPastBytes bounds the journals that stay in memory.
	maxPastBytes = 4 << 20
	// maxEditTime is how long an edit may take. A file that comes later is taken as it is.
	maxEditTime = time.Hour
)

// A pastJournal was beside a file until that was rewritten.
type pastJournal struct {
	changeIndex int64 // of the file
	digest      [sha256.Size]byte
	text        []byte
	ended       time.Time
}

// pastJournals are in the order of their age.
type pastJournals []pastJournal

func (p *pastJournals) add(changeIndex int64, file, journal []byte) {
	*p = append(*p, pastJournal{changeIndex, sha256.Sum256(file), journal, time.Now()})
	size := 0
	for i, j := range slices.Backward(*p) {
		if size += len(j.text); size > maxPastBytes {
			*p = slices.Delete(*p, 0, i+1)
			return
		}
	}
}

// missingIn returns the journals that an edited copy lacks. A copy without an edit lacks nothing,
// because it is a backup that somebody wants back.
func (p pastJournals) missingIn(changeIndex int64, file []byte) (text []byte) {
	first := slices.IndexFunc(p, func(j pastJournal) bool { return j.changeIndex == changeIndex })
	if first < 0 || time.Since(p[first].ended) > maxEditTime ||
		p[first].digest == sha256.Sum256(file) {
		return nil
	}
	for _, j := range p[first:] {
		text = append(append(text, j.text...), '\n')
	}
	return text
}

// revive puts past journals in front of the present one. The caller holds s.requests.
func (s *Security) revive(missing []byte) {
	s.hasJournal = true
	present, err := s.readJournal()
	if err == nil {
		err = files.Replace(s.journalPath(), slices.Concat(missing, present))
	}
	if err != nil {
		s.options.Log.Error("Dynamic security: the file lacks recent changes, and " +
			s.journalPath() + " could not be written: " + err.Error())
		return
	}
	s.options.Log.Warn("Dynamic security: " + s.options.Path + " is an edited copy of an earlier " +
		"state. The changes that the broker has made since then are applied to it.")
}

// reviveForNextStart is for a copy that has replaced the file without a reload. The caller holds
// s.requests.
func (s *Security) reviveForNextStart() {
	if len(s.past) == 0 {
		return
	}
	defer func() { s.past = nil }()
	data, err := files.Read(s.options.Path, files.MaxUsers)
	if err != nil || bytes.Equal(data, s.written) {
		return
	}
	c, _, err := load(s.options.Path, data)
	if err != nil { // The next start reports that.
		return
	}
	if missing := s.past.missingIn(c.changeIndex, data); missing != nil {
		s.revive(missing)
	}
}
