package netio

import "syscall"

// A socket stays in epoll while a goroutine uses it in place of the event loop. Usually nothing
// arrives in that time, so no system call is needed to leave the loop, or to return to it after
// CONNECT. If something does arrive, the loop removes the socket from epoll then.

// interest says what an event means for a socket that is in epoll, but is not watched.
type interest uint8

const (
	unwanted   interest = iota // the loop must remove the socket from epoll
	awaited                    // the loop must report this event, which is the first one
	firstTaken                 // like unwanted; no event has come since the first one
)

// recipient returns the socket that must handle an event for a descriptor, or nil if there is none.
// mu is held.
func (l *loop) recipient(fd int32) *socket {
	s := l.sockets[fd]
	switch {
	case s == nil || s.watched:
		return s
	case s.interest == awaited:
		s.interest = firstTaken
		return s
	}
	l.sockets[fd] = nil
	// This cannot fail: Close forgets a socket before it closes the descriptor.
	_ = sysEpollCtl(l.epfd, syscall.EPOLL_CTL_DEL, int(fd), nil)
	return nil
}

// resume watches s again if it is still in epoll. Otherwise it returns false, and the caller must
// register s. emptied says that the last Read has left nothing in the socket.
func (l *loop) resume(s *socket, emptied bool) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	caughtUp := s.interest == firstTaken && emptied
	s.interest = unwanted
	if !l.has(s) {
		return false
	}
	s.watched = true
	// Only new data wakes the loop, not what an earlier event has announced.
	if !caughtUp || s.conn().needsTurn() {
		l.addNotified(s)
	}
	return true
}

// needsTurn reports whether the loop must call ready even if the socket has no data: notify may
// have been called while the loop did not watch the socket, and a layer may hold input.
func (c *Conn) needsTurn() bool {
	return c.EndRequested() || c.link != nil && !isDrained(c.link.Conn)
}

// pause makes the loop ignore s until resume.
func (l *loop) pause(s *socket) {
	l.mu.Lock()
	defer l.mu.Unlock()
	s.watched, s.interest = false, unwanted
}

// forget is remove for a socket that is about to be closed, which takes it out of epoll.
func (l *loop) forget(s *socket) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.has(s) {
		l.sockets[s.fd] = nil
	}
}

// has reports whether s is registered. mu is held.
func (l *loop) has(s *socket) bool { return int(s.fd) < len(l.sockets) && l.sockets[s.fd] == s }
