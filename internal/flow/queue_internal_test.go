package flow

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"testing"
	"testing/synctest"

	"github.com/uniomq/unio/internal/flow/flowfile"
	"github.com/uniomq/unio/mqtt"
)

func TestAnActionFailsOnlyWhereItShouldRun(t *testing.T) {
	t.Parallel()
	for cause, want := range map[error]State{
		errors.New("the store is damaged"):               Failing,
		fmt.Errorf("opening: %w", mqtt.UseAnotherServer): Elsewhere,
	} {
		synctest.Test(t, func(t *testing.T) {
			s := New(Options{Log: slog.New(slog.DiscardHandler)})
			f := &running{s: s.executor, source: &source{File: new(flowfile.File)}}
			r := &runner{f: f, a: new(flowfile.Action)}
			here, moveAway := context.WithCancel(t.Context())
			go keepRunning(here, func(context.Context) error { return cause }, r)
			synctest.Wait()
			if got := r.report(); got.State != want {
				t.Errorf("after %q the action is %s, want %s", cause, got.State, want)
			}
			moveAway()
			synctest.Wait()
			if got := r.report(); got.State != Elsewhere || got.Cause != "" {
				t.Errorf("the action has moved away, but is %+v", got)
			}
		})
	}
}
