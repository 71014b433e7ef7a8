package spool

import (
	"sync"
	"time"
)

const (
	// slowSync is how long a sync may take before the clients that wait for it suffer.
	slowSync = 200 * time.Millisecond
	// shortestSpell is for how long all syncs must be slow. A memory card has slow ones now and
	// then.
	shortestSpell = 5 * time.Second
	// remembered is for how long the last sync stands for a disk that is idle.
	remembered = time.Minute
)

// slowSpell has the latest syncs of the logs, if they have all been slow.
type slowSpell struct {
	mu sync.Mutex
	// first and last are when the first and the last of them have ended.
	first, last time.Time
	took        time.Duration // It is that of the last one, or 0 if that was quick.
}

func (s *slowSpell) note(began, ended time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	took := ended.Sub(began)
	if took < slowSync {
		s.took = 0
		return
	}
	if s.took == 0 || began.Sub(s.last) > remembered {
		s.first = ended
	}
	s.last, s.took = ended, took
}

func (s *slowSpell) at(now time.Time) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.last.Sub(s.first) < shortestSpell || now.Sub(s.last) > remembered {
		return 0
	}
	return s.took
}

// noteSync is called at the end of a sync of a log.
func (s *FS) noteSync(began time.Time) { s.slow.note(began, time.Now()) }

// SlowSync returns how long the last sync has taken if all have been slow for some seconds, or 0.
func (s *FS) SlowSync() time.Duration { return s.slow.at(time.Now()) }
