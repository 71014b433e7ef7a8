package spool

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"github.com/uniomq/unio/internal/lib/clock"
)

// The FS stalls when fewer than lowSpace bytes are free, until enoughSpace are. The headroom of the
// log then takes the work that is under way.
const (
	lowSpace    = 256 << 10
	enoughSpace = 1 << 20
)

// watch repeats what waits, and looks at the folder, once a second until Stop.
func (s *FS) watch() {
	t := time.NewTimer(clock.UntilSecond())
	defer t.Stop()
	for {
		select {
		case <-t.C:
			t.Reset(clock.UntilSecond())
			s.replay()
			s.measure()
			s.fail(cmp.Or(s.vanished(), s.foreign()))
		case <-s.stop:
			return
		}
	}
}

// measure notes whether the volume has next to nothing free.
func (s *FS) measure() {
	u, err := s.GetDiskUsage(s.dir)
	if err != nil || u.TotalBytes == 0 {
		return // if the disk is full, a write will fail
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case u.AvailBytes < lowSpace:
		s.low = fmt.Errorf("the disk is full, with %d bytes free", u.AvailBytes)
	case u.AvailBytes >= enoughSpace:
		s.low = nil
	}
	s.update()
}

// lost returns an error if the open file has lost its name, or if the file with the name is another
// one or too short. Writes still succeed, and nobody could read them after a restart.
func (f *file) lost() (err error) {
	size := f.written.Load()
	var now fs.FileInfo
	if f.identity == nil {
		_, err = f.s.FS.Stat(f.name)
	} else if now, err = os.Stat(f.name); err == nil &&
		(!os.SameFile(f.identity, now) || now.Size() < size || f.rewound()) {
		return fmt.Errorf("%s was replaced by another file while it was open", f.name)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// vanished is lost for the newest log, which may be followed by another one meanwhile.
func (s *FS) vanished() error {
	s.mu.Lock()
	f := s.newest
	s.mu.Unlock()
	if f == nil {
		return nil
	}
	err := f.lost()
	s.mu.Lock()
	defer s.mu.Unlock()
	if f != s.newest {
		return nil
	}
	return err
}
