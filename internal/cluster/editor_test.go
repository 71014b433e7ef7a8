package cluster

import (
	"errors"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/internal/cluster/replica"
	"github.com/uniomq/unio/internal/lib/clusterlevel"
	"github.com/uniomq/unio/internal/lib/files"
)

func TestASlowClusterIsNotSaidToHaveNoQuorum(t *testing.T) {
	t.Parallel()
	longest := DefaultTimeouts.Agree
	for _, c := range []struct {
		waited    time.Duration
		hasQuorum bool
		want      error
	}{
		{time.Second, false, nil},
		{quorumTimeout, false, files.ErrTooFew},
		{quorumTimeout, true, nil},
		{longest, true, files.ErrUncertain},
		{longest, false, files.ErrTooFew},
	} {
		if got := whyUnsettled(c.waited, longest, c.hasQuorum); !errors.Is(got, c.want) {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

// lossyLog is a list of members that loses every other proposal.
type lossyLog struct {
	all       []replica.Member
	proposals int
}

func (l *lossyLog) Members() []replica.Member  { return slices.Clone(l.all) }
func (l *lossyLog) Set(m replica.Member) error { return l.Replace(m.ID, m) }
func (*lossyLog) Remove(uint64) error          { return errors.ErrUnsupported }

func (l *lossyLog) Replace(old uint64, m replica.Member) error {
	l.proposals++
	if l.proposals%2 == 0 {
		l.all = slices.DeleteFunc(l.all, func(m replica.Member) bool { return m.ID == old })
		l.all = append(l.all, m)
	}
	return nil
}

func TestANewNodeReplacesOnlyALostMemberAtItsAddress(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		members := listOf(2)
		list := &lossyLog{all: slices.Clone(members.all())}
		e := &memberEditor{
			log: slog.New(slog.DiscardHandler), timeouts: &Timeouts{Agree: time.Minute},
			stop: t.Context(), members: members, list: list, hasQuorum: func() bool { return true },
			isRunning: func(id uint64) bool { return id == 1 },
		}
		if err := e.admit(replica.Member{ID: 3, Address: "a:1", Level: 1}); err == nil {
			t.Error("a running member is replaced")
		}
		if err := e.admit(replica.Member{ID: 3, Address: "b:1", Level: 1}); err != nil {
			t.Error(err)
		}
		if len(list.all) != 2 || !hasMember(list.all, 1) || !hasMember(list.all, 3) {
			t.Errorf("the members are %+v", list.all)
		}
	})
}

func TestAClusterThatAwaitsItsUpgradeDoesNotGrow(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		for level, want := range map[int]int{clusterlevel.Oldest - 1: 1, clusterlevel.Oldest: 2} {
			list := &lossyLog{all: []replica.Member{{ID: 1, Address: "a:1", Level: level}}}
			e := &memberEditor{
				timeouts: &Timeouts{Agree: time.Minute}, stop: t.Context(), list: list,
				hasQuorum: func() bool { return true },
			}
			err := e.admit(replica.Member{ID: 2, Address: "b:1", Level: clusterlevel.Oldest})
			if len(list.all) != want || (err == nil) != (want == 2) {
				t.Errorf("at level %d the members are %+v: %v", level, list.all, err)
			}
		}
	})
}
