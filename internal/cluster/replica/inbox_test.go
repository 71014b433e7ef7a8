package replica

import (
	"context"
	"testing"
	"testing/synctest"
)

func runCalls(b *inbox) {
	for _, fn := range b.take().calls {
		fn()
	}
}

func TestACallDoesNotRunAfterItHasReturned(t *testing.T) {
	t.Parallel()
	for _, begun := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			stop, cancel := context.WithCancel(t.Context())
			b := newInbox(stop.Done())
			wrote := false
			told := make(chan bool)
			go func() {
				told <- b.call(func() {
					cancel()
					wrote = true
				})
			}()
			synctest.Wait()
			if begun {
				runCalls(b)
			}
			cancel()
			ran := <-told
			runCalls(b)
			if ran != begun || wrote != begun {
				t.Errorf("begun before Close: %v; call says %v, and fn has run: %v",
					begun, ran, wrote)
			}
		})
	}
}

func TestAStalledLoopKeepsOnlyItsCalls(t *testing.T) {
	t.Parallel()
	b := newInbox(nil)
	b.addFrame([]byte("frame"))
	b.addProposal(proposal{1, []byte("entry")})
	b.callLater(func() {})
	b.keepOnlyCalls()
	if in := b.take(); len(in.frames)+len(in.proposals) != 0 || len(in.calls) != 1 {
		t.Errorf("the loop gets %+v", in)
	}
	if len(b.wake) != 1 || len(b.take().calls) != 0 {
		t.Error("the loop is not woken, or gets a call twice")
	}
}
