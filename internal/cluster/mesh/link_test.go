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
		l.more.L = &l.mu
		go l.write()
		defer l.close()
		time.Sleep(3 * beat) // the first one waits for its reader
		if err := there.SetReadDeadline(time.Now().Add(silence)); err != nil {
			t.Fatal(err)
		}
		if _, err := io.ReadFull(there, make([]byte, 3*4)); err != nil {
			t.Error(err)
		}
	})
}
