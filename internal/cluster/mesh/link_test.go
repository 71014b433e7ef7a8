package mesh

import (
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"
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
