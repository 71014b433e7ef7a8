package mesh

import (
	"net"
	"testing"
	"testing/synctest"
	"time"
)

func TestAFrameThatMayWaitLeavesWithTheNextOneOrShortlyAfter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ours, theirs := net.Pipe()
		l := &link{conn: ours}
		l.wake.L = &l.mu
		go l.writeLoop()
		defer l.close()
		expect := func(want string, after time.Duration) {
			t.Helper()
			began, buffer := time.Now(), make([]byte, 100)
			n, err := theirs.Read(buffer)
			got, waited := string(buffer[:n]), time.Since(began)
			if err != nil || got != want || waited != after {
				t.Fatalf("read %q after %v (%v), want %q after %v", got, waited, err, want, after)
			}
		}
		l.enqueue([]byte("a"), coalesceDelay)
		synctest.Wait()
		l.enqueue([]byte("b"), 0)
		expect("\x00\x00\x00\x01a\x00\x00\x00\x01b", 0)
		l.enqueue([]byte("c"), coalesceDelay)
		expect("\x00\x00\x00\x01c", coalesceDelay)
	})
}
