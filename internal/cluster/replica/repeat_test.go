package replica_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/internal/cluster/replica"
)

func TestASlowWriteIsProposedOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ms := new(machines)
		ms.start(t, 1)
		ms.start(t, 2)
		ms.await(t, replica.Groups, 1, 2)
		ms.put(t, "key", nil)
		got := func() int {
			synctest.Wait()
			ms.mu.Lock()
			defer ms.mu.Unlock()
			return ms.got
		}
		const size = 1 << 20
		before := got()
		ms.cutOff(2)
		time.AfterFunc(700*time.Millisecond, func() { ms.cutOff(0) }) // before an election
		ms.put(t, "key", make([]byte, size))
		time.Sleep(time.Second)
		if copies := (got() - before) / size; copies < 1 || copies > 2 {
			t.Errorf("the value was sent %d times", copies)
		}
	})
}
