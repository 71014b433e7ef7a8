package memlimit

import (
	"errors"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/part"
)

func TestTheLargestUsersAreNamed(t *testing.T) {
	t.Parallel()
	all := UsersOf(broker.Stats{RetainedBytes: 40_000_000, Connections: 10})
	all = append(all, part.MemoryUser{Name: "the source rows", Bytes: 50_000_000})
	const want = "full; the largest known users are: the source rows (about 50 MB), " +
		"retained messages (about 40 MB)"
	if got := WithUsers(errors.New("full"), all).Error(); got != want {
		t.Errorf("got %q", got)
	}
}
