package handshake

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

type connKey struct{}

func newLoginContext(parent context.Context) *Context {
	return NewContext(context.WithValue(parent, connKey{}, "conn"), time.Now().Add(time.Minute))
}

func TestALoginContextEndsLikeOneWithADeadline(t *testing.T) {
	t.Parallel()
	awaitDeadline := func(*Context, func()) { <-time.After(time.Hour) }
	endings := []struct {
		name string
		end  func(x *Context, shutDown func())
		want error
	}{
		{"deadline", awaitDeadline, context.DeadlineExceeded},
		{"shutdown", func(_ *Context, shutDown func()) { shutDown() }, context.Canceled},
		{"end", func(x *Context, _ func()) { x.End() }, context.Canceled},
	}
	for _, ending := range endings {
		synctest.Test(t, func(t *testing.T) {
			for _, waitedFor := range []bool{false, true} {
				parent, shutDown := context.WithCancel(t.Context())
				x := newLoginContext(parent)
				ctx, cancel := context.Context(x), func() {}
				if waitedFor {
					ctx, cancel = context.WithCancel(x)
				}
				if ctx.Err() != nil || ctx.Value(connKey{}) != "conn" {
					t.Errorf("%s: the context has ended early, or lacks its connection", ending.name)
				}
				ending.end(x, shutDown)
				if err := ctx.Err(); !errors.Is(err, ending.want) {
					t.Errorf("%s: got %v, want %v", ending.name, err, ending.want)
				}
				<-ctx.Done()
				cancel()
				shutDown()
			}
		})
	}
}

func TestALoginThatDoesNotWaitStartsNoTimer(t *testing.T) {
	t.Parallel()
	x := newLoginContext(t.Context())
	_, _ = x.Deadline()
	_, _ = x.Err(), x.Value(connKey{})
	x.End()
	if x.timed != nil {
		t.Error("the context has a timer")
	}
}
