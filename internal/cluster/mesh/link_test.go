package mesh

import (
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/internal/testkit/testenv"
)

func TestSignsOfLifeGoOnAfterASlowWrite(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		here, there := net.Pipe()
		l := &link{conn: here}
		l.wake.L = &l.mu
		go l.writeLoop()
		defer l.close()
		time.Sleep(3 * heartbeatInterval) // the first one waits for its reader
		if err := there.SetReadDeadline(time.Now().Add(defaultSilence)); err != nil {
			t.Fatal(err)
		}
		if _, err := io.ReadFull(there, make([]byte, 3*4)); err != nil {
			t.Error(err)
		}
	})
}

// slowToClose is a connection whose Close waits, like that of TLS on a full socket.
type slowToClose struct {
	net.Conn
	closing, release chan struct{}
}

func (c *slowToClose) Close() error {
	c.closing <- struct{}{}
	<-c.release
	return nil
}

func TestNoLockIsHeldWhileAConnectionCloses(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(*Mesh, *link){
		"Unlink":   func(m *Mesh, _ *link) { m.Unlink() },
		"SetPeers": func(m *Mesh, _ *link) { m.SetPeers(nil) },
		"Avoid":    func(m *Mesh, _ *link) { m.Avoid(2) },
		"Close":    func(m *Mesh, _ *link) { m.Close() },
		"a full queue": func(_ *Mesh, l *link) {
			l.queue = make([]byte, maxQueued+1)
			l.enqueue(nil, 0)
		},
	} {
		listener := testenv.Listen(t)
		synctest.Test(t, func(t *testing.T) {
			m := New(Options{ID: 1, Listener: listener})
			conn := &slowToClose{closing: make(chan struct{}), release: make(chan struct{})}
			defer close(conn.release)
			l := &link{conn: conn}
			m.addPeer(2).links[forRouting] = l
			m.conns[conn] = struct{}{}
			go end(m, l)
			<-conn.closing
			synctest.Wait()
			if !m.mu.TryLock() {
				t.Fatalf("%s holds the lock of the mesh", name)
			}
			m.mu.Unlock()
			if !l.mu.TryLock() {
				t.Fatalf("%s holds the lock of the link", name)
			}
			l.mu.Unlock()
		})
	}
}
