package netio

import (
	"cmp"
	"errors"
	"net"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"

	"github.com/uniomq/unio/internal/lib/cores"
	"github.com/uniomq/unio/internal/lib/stack"
)

// loops are the event loops of an Engine. Each loop is one goroutine that reads many sockets. It
// finds the ready ones with epoll. The epoll descriptor itself is in Go's poller, so a loop that
// waits does not block an operating system thread. epoll is level-triggered: it reports a socket
// again if data was left unread.
type loops struct {
	started sync.Once // the first socket starts the loops
	all     []*loop
	next    atomic.Uint32
}

// start starts the loops. If the system refuses one, it makes no more.
func (e *Engine) start() {
	for range max(cmp.Or(e.Loops, cores.Count()), 0) {
		l, err := newLoop()
		if err != nil {
			return // fewer loops are enough; without any, connections read in goroutines
		}
		l.running.Go(func() { l.run(e.NewRound()) })
		e.loops.all = append(e.loops.all, l)
	}
}

// pick returns a loop for one more socket, or nil if there are no loops.
func (e *Engine) pick() *loop {
	e.loops.started.Do(e.start)
	if len(e.loops.all) == 0 {
		return nil
	}
	return e.loops.all[e.loops.next.Add(1)%uint32(len(e.loops.all))]
}

// Close ends the event loops. All connections must have ended before.
func (e *Engine) Close() {
	for _, l := range e.loops.all {
		_ = l.file.Close()
		l.running.Wait()
		l.workers.Close()
		l.mu.Lock()
		_, l.bell = sysClose(l.bell), -1
		l.mu.Unlock()
	}
}

// claim assigns an event loop to nc, if nc is a socket that Listen has accepted, or a layer above
// one. It returns nil for any other connection, or if there are no loops.
func (e *Engine) claim(nc net.Conn, c *Conn) pollable {
	s := socketOf(nc)
	if s == nil {
		return nil
	}
	s.owner, s.loop = c, e.pick()
	if s.loop == nil {
		return nil
	}
	return s
}

// socketOf returns the socket of Listen that nc is, or is a layer above, or nil.
func socketOf(nc net.Conn) *socket {
	s, _ := nc.(*socket)
	if l, ok := nc.(interface {
		Layered
		syscall.Conn
	}); ok {
		raw, _ := l.SyscallConn()
		below, _ := raw.(*rawSocket)
		s = (*socket)(below)
	}
	return s
}

// needsLoop reports whether only an event loop can read raw.
func needsLoop(raw syscall.RawConn) bool {
	_, ok := raw.(*rawSocket)
	return ok
}

// adopt returns a second descriptor of the socket raw, for an event loop. The caller may then close
// the first one. adopt returns nil if there are no loops, or if the system has no descriptor left.
func (e *Engine) adopt(raw syscall.RawConn, c *Conn) pollable {
	l := e.pick()
	if l == nil {
		return nil
	}
	fd := -1
	_ = raw.Control(func(old uintptr) { fd, _ = sysDup(old) })
	if fd < 0 {
		return nil
	}
	return &socket{loop: l, owner: c, fd: int32(fd)}
}

// workers is stack.Workers behind an interface, so that only this package compiles it (ADR 109).
type workers interface {
	Start(job)
	Pace(job)
	Close()
}

// loop is one event loop: an epoll descriptor, and the goroutine that waits for it.
type loop struct {
	file    *os.File // keeps the descriptor in Go's poller
	epfd    int
	running sync.WaitGroup
	workers workers

	mu       sync.Mutex
	sockets  []*socket // the registered sockets, by descriptor
	notified []*socket // sockets for which ready must be called, even if no data has arrived
	// an eventfd descriptor that wakes the loop when notified has grown; -1: closed
	bell int
}

func newLoop() (*loop, error) {
	fd, err := syscall.EpollCreate1(syscall.EPOLL_CLOEXEC)
	if err != nil {
		return nil, err
	}
	if err := syscall.SetNonblock(fd, true); err != nil {
		// os.NewFile adds only non-blocking descriptors to Go's poller
		_ = syscall.Close(fd)
		return nil, err
	}
	l := &loop{file: os.NewFile(uintptr(fd), "epoll"), epfd: fd, workers: new(stack.Workers[job])}
	if err := l.file.SetReadDeadline(time.Time{}); err != nil {
		// Go's poller has refused the descriptor
		return nil, errors.Join(err, l.file.Close())
	}
	l.bell, err = sysEventFD()
	if err != nil {
		return nil, errors.Join(err, l.file.Close())
	}
	// Edge-triggered: epoll reports each write to the eventfd once, so the loop need not read it.
	const edge = 1 << 31 // EPOLLET, which package syscall has as a negative number
	err = sysEpollCtl(fd, syscall.EPOLL_CTL_ADD, l.bell,
		&syscall.EpollEvent{Events: syscall.EPOLLIN | edge, Fd: int32(l.bell)})
	if err != nil {
		return nil, errors.Join(err, sysClose(l.bell), l.file.Close())
	}
	return l, nil
}

// eventBatch is the largest number of events that the loop takes from epoll at once.
const eventBatch = 128

// run handles events until the file is closed.
func (l *loop) run(r Round) {
	raw, err := l.file.SyscallConn()
	if err != nil {
		return
	}
	events := make([]syscall.EpollEvent, eventBatch)
	t := &turn{round: r, buffer: make([]byte, ReadSize)}
	_ = raw.Read(func(fd uintptr) bool {
		// Go's poller wakes the loop for each new event, but not for what a round has left.
		if l.serve(t, events[:epollWait(fd, events)]) {
			l.serveRest(t, fd, events)
		}
		return false
	})
}

// pollEvery is how long a busy loop runs before it lets Go's poller wake other goroutines. The
// scheduler asks the poller only when no goroutine can run, or else every 10 ms at best.
const pollEvery = time.Millisecond

// serveRest runs more rounds until nothing is left to read, or until it is the turn of the poller.
// Then it rings the bell, so that the loop continues afterwards.
func (l *loop) serveRest(t *turn, fd uintptr, events []syscall.EpollEvent) {
	for began := time.Now(); time.Since(began) < pollEvery; {
		runtime.Gosched()
		if !l.serve(t, events[:epollWait(fd, events)]) {
			return
		}
	}
	sysRing(l.bell)
}

// serve runs one round, and reports whether it has left something to read.
func (l *loop) serve(t *turn, events []syscall.EpollEvent) (more bool) {
	// If the batch is full, epoll may have more events.
	t.among, more = max(len(events), 1), len(events) == eventBatch
	for i := range events {
		if s := l.find(events[i].Fd); s != nil {
			// after the last data, the end of a connection is left
			more = s.conn().ready(t) || more || events[i].Events != syscall.EPOLLIN
		}
	}
	for _, s := range l.takeNotified() {
		if !l.watches(s) {
			continue
		}
		// If a read or write has waited in Go's poller and is done, watch takes the socket out of
		// it again. That is not worth it for a connection that lingers, which has ended already.
		if c := s.conn(); c.event == received && s.hasWaited() {
			if err := s.watch(); err != nil {
				c.leaveLoop(nil, err)
				continue
			}
		}
		more = s.conn().ready(t) || more
	}
	t.round.Flush()
	return more
}

// epollWait stores the events that are ready now in events, and returns their number. It does not
// wait.
func epollWait(fd uintptr, events []syscall.EpollEvent) int {
	n, _, errno := syscall.RawSyscall6(syscall.SYS_EPOLL_PWAIT, fd,
		uintptr(unsafe.Pointer(unsafe.SliceData(events))), uintptr(len(events)), 0, 0, 0)
	if errno != 0 {
		return 0
	}
	return int(n)
}

// find returns the socket that must handle an event for a descriptor, or nil if there is none.
func (l *loop) find(fd int32) *socket {
	l.mu.Lock()
	defer l.mu.Unlock()
	if int(fd) >= len(l.sockets) { // fd is the bell
		return nil
	}
	return l.recipient(fd)
}

// notify makes the loop call ready for the connection of s, if the loop watches s.
func (l *loop) notify(s *socket) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if s.watched {
		l.addNotified(s)
	}
}

// addNotified adds s to notified, and wakes the loop. mu is held.
func (l *loop) addNotified(s *socket) {
	l.notified = append(l.notified, s)
	if l.bell >= 0 && len(l.notified) == 1 {
		sysRing(l.bell)
	}
}

func (l *loop) takeNotified() (all []*socket) {
	l.mu.Lock()
	defer l.mu.Unlock()
	all, l.notified = l.notified, nil
	return all
}

func (l *loop) watches(s *socket) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return s.watched
}

// register makes epoll report the events what of s. It adds the socket, or changes the events if
// epoll knows it already. With watched, the loop reads the socket from now on, and gives it a turn
// at once if its end was requested or its layer may hold input.
func (l *loop) register(s *socket, what uint32, watched bool) error {
	fd := int(s.fd)
	l.mu.Lock()
	defer l.mu.Unlock()
	for len(l.sockets) <= fd {
		l.sockets = append(l.sockets, nil)
	}
	op := syscall.EPOLL_CTL_ADD
	if l.sockets[fd] == s {
		op = syscall.EPOLL_CTL_MOD
	}
	err := sysEpollCtl(l.epfd, op, fd, &syscall.EpollEvent{Events: what, Fd: int32(fd)})
	if err != nil {
		return err
	}
	l.sockets[fd], s.watched = s, watched
	if watched && s.conn().needsTurn() {
		l.addNotified(s)
	}
	return nil
}

// remove takes s out of epoll. It does nothing if s is not registered.
func (l *loop) remove(s *socket) {
	fd := int(s.fd)
	l.mu.Lock()
	defer l.mu.Unlock()
	if fd >= len(l.sockets) || l.sockets[fd] != s {
		return
	}
	l.sockets[fd], s.watched = nil, false
	_ = sysEpollCtl(l.epfd, syscall.EPOLL_CTL_DEL, fd, nil)
}
