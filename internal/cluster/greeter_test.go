package cluster

import (
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/internal/cluster/mesh"
	"github.com/uniomq/unio/internal/cluster/replica"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

func TestAnInvitationFindsAMemberInAnotherCluster(t *testing.T) {
	t.Parallel()
	l, log := testenv.Listen(t), slog.New(slog.DiscardHandler)
	other := openLobby(mesh.Options{Cluster: "c", Number: "new", Listener: l, Log: log}, 2)
	defer other.close()
	g := &greeter{opts: mesh.Options{Cluster: "c", Number: "old", ID: 1}, timeouts: new(Timeouts)}
	g.invite(t.Context(), &replica.Member{ID: 2, Address: l.Addr().String()})
	g.markDiverged(3)
	for id, want := range map[uint64]string{2: "another cluster", 3: hasDiverged, 4: isTooSlow} {
		if got := g.describeLoss(id, true); !strings.Contains(got, want) {
			t.Errorf("node %d %s", id, got)
		}
	}
}

func TestOnlyALastingRefusalProvesACopy(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var c copyCheck
		answers := []error{mesh.ErrCopy, nil, mesh.ErrCopy, mesh.ErrCopy, mesh.ErrCopy}
		for i, answer := range answers {
			if got := c.isCertain(2, answer, time.Second); got != (i == 4) {
				t.Errorf("answer %d: got %t", i, got)
			}
			pass(2 * time.Second)
		}
	})
}
