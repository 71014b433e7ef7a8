package bridge

import (
	"context"
	"fmt"
	"time"

	"github.com/uniomq/unio/broker"
)

// Cluster says on which machine a bridge runs.
type Cluster interface {
	// Home returns the name of the machine whose turn it is to run the program with a client id. It
	// is empty if there is none, and if the broker is alone.
	Home(id string) string
	// Runs asks that machine whether it runs the program.
	Runs(ctx context.Context, id string) (bool, error)
	// ShareFull makes all machines refuse messages for a mailbox that is full. full is asked after
	// Filled.
	ShareFull(o broker.MailboxOptions, full func() bool) (stop func())
	Filled()
	// Level returns the level that all machines know.
	Level() int
}

// search is what this machine knows about a bridge that another one should run. Only the goroutine
// that reports uses it.
type search struct {
	home  string
	next  time.Time // when home is asked next
	found bool      // home ran the bridge when it was last asked
}

// askAfter is how long a machine may need until it runs a bridge.
const askAfter = 10 * time.Second

// findAll notes which machines run the bridges.
func (s *Bridges) findAll(ctx context.Context) {
	if !s.clustered || s.o.Cluster == nil {
		return
	}
	s.mu.Lock()
	all := make([]*bridge, 0, len(s.running))
	for _, b := range s.running {
		all = append(all, b)
	}
	s.mu.Unlock()
	for _, b := range all {
		b.find(ctx, s.o.Cluster, time.Now())
	}
}

// find notes which machine runs the bridge. If that machine does not do so, because its
// configuration has no such bridge, the bridge says why it does not run.
func (b *bridge) find(ctx context.Context, c Cluster, now time.Time) {
	f, home := &b.search, c.Home(b.cfg.LocalClientID)
	if home != f.home {
		*f = search{home: home, next: now.Add(askAfter)}
		b.status.place(home)
	}
	if b.link.Load() != nil || home == "" || now.Before(f.next) {
		return
	}
	f.next = now.Add(askAfter)
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	runs, err := c.Runs(ctx, b.cfg.LocalClientID)
	if err != nil {
		return // it is asked again
	}
	hasRun := f.found
	f.found = runs
	if runs || hasRun { // A bridge also stops for a moment when its settings change.
		b.status.lack(nil)
		return
	}
	err = fmt.Errorf("it is assigned to node %s, whose configuration has no such bridge",
		home)
	if b.status.lack(err) {
		b.log.Warn("Bridge " + b.cfg.Name + " is not running: " + err.Error() + ".")
	}
}

// place notes the machine that runs the bridge.
func (s *status) place(node string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.node = node
	if s.state == Elsewhere {
		s.cause = nil
	}
}

// lack notes why no machine runs the bridge; nil: one does. It reports whether that is new.
func (s *status) lack(cause error) (news bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.state != Elsewhere {
		return false
	}
	news = s.cause == nil && cause != nil
	s.cause = cause
	return news
}
