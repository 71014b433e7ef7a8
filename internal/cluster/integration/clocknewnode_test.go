//go:build e2e

package integration_test

import (
	"testing"
	"time"

	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/store"
)

// This test is not parallel, because clock.Shift concerns the whole process.
func TestAJumpOfTheClockAgesNothingAtANewNode(t *testing.T) {
	a := startWithMessage(t)
	accepted := clock.Now().UnixMilli()
	a.jumpForward(30 * day)
	b := newMachine(t, a.address(), "")
	b.start()
	a.await(b, hasAll)
	testenv.Until(t, "the new node owns a shard", func() bool {
		owned, _ := b.Broker().Shards()
		return owned != store.ShardSet{}
	})
	if age := b.Broker().AgeOf(accepted); age > time.Hour {
		t.Errorf("for the new node, the message is %v old", age)
	}
}
