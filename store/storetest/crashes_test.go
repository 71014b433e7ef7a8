package storetest

import (
	"testing"

	"github.com/uniomq/unio/store"
)

// Otherwise the program after a crash sends its commands to a session that never came to be.
func TestACleanStartThatACrashLostIsNotInTheModel(t *testing.T) {
	with := func(ref store.Ref) *model {
		return &model{sessions: map[string]*modelSession{"a": {ref: ref}}}
	}
	if got := byShard([]*model{with(1), with(2)}, with(1)).sessions["a"].ref; got != 1 {
		t.Errorf("the model has the session %d, want 1", got)
	}
}
