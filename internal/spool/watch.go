package spool

import (
	"errors"
	"fmt"
	"io/fs"
	"time"
)

// The FS stalls when fewer than lowSpace bytes are free, until enoughSpace are. The headroom of the
// log then takes the work that is under way.
const (
	lowSpace    = 256 << 10
	enoughSpace = 1 << 20
)

// watch repeats what waits, and looks at the folder, once a second until Stop.
func (s *FS) watch() {
	t := time.NewTicker(time.Second)
	defer t.Stop()
	for {
		select {
		case <-t.C:
			s.replay()
			s.measure()
			s.fail(s.vanished())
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

// lacks returns an error if an open file has lost its name. Writes to it still succeed, and nobody
// could read them after a restart.
func (s *FS) lacks(name string) error {
	if _, err := s.FS.Stat(name); errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// vanished is lacks for the newest log, which may be replaced meanwhile.
func (s *FS) vanished() error {
	s.mu.Lock()
	name := s.newest
	s.mu.Unlock()
	if name == "" {
		return nil
	}
	err := s.lacks(name)
	s.mu.Lock()
	defer s.mu.Unlock()
	if name != s.newest {
		return nil
	}
	return err
}
