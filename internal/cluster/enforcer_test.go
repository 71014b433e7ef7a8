package cluster

import (
	"errors"
	"fmt"
	"slices"
	"testing"
)

func TestAStateIsEnforcedOnceAndBeforeItIsPublished(t *testing.T) {
	t.Parallel()
	var state State
	var calls []string
	e := &stateEnforcer{assess: func() (State, error) { return state, errors.New(string(state)) }}
	e.suspend = func(cause error, isStalled bool) {
		if last := e.enforced.Load(); last != nil && last.state == state {
			t.Errorf("%s is published already", state)
		}
		calls = append(calls, fmt.Sprint(cause, isStalled))
	}
	for _, state = range []State{Serving, WithoutQuorum, WithoutQuorum, Stalled, Draining} {
		e.enforce()
	}
	want := []string{"<nil> false", "without_quorum false", "stalled true", "<nil> false"}
	if !slices.Equal(calls, want) {
		t.Errorf("got %q, want %q", calls, want)
	}
}
