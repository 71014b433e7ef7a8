package replica

import (
	"context"
	"testing"
	"testing/synctest"
)

func TestACallDoesNotRunAfterItHasReturned(t *testing.T) {
	t.Parallel()
	for _, begun := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			r := new(Replica)
			r.stop, r.cancel = context.WithCancel(t.Context())
			wrote := false
			told := make(chan bool)
			go func() {
				told <- r.call(func() {
					r.cancel()
					wrote = true
				})
			}()
			synctest.Wait()
			if begun {
				r.takeInbox()
			}
			r.cancel()
			ran := <-told
			r.takeInbox()
			if ran != begun || wrote != begun {
				t.Errorf("begun before Close: %v; call says %v, and fn has run: %v",
					begun, ran, wrote)
			}
		})
	}
}
