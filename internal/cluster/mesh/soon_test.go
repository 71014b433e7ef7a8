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
		l.more.L = &l.mu
		go l.write()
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
		l.put([]byte("a"), shortly)
		synctest.Wait()
		l.put([]byte("b"), 0)
		expect("\x00\x00\x00\x01a\x00\x00\x00\x01b", 0)
		l.put([]byte("c"), shortly)
		expect("\x00\x00\x00\x01c", shortly)
	})
}
