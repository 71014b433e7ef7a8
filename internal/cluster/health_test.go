package cluster

import (
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/cluster/replica"
)

func TestOperatorsAreToldWhatIsWrong(t *testing.T) {
	t.Parallel()
	all := []Node{
		{Member: replica.Member{ID: 1, Name: "a"}, About: &About{Copies: 48, Relayed: []uint64{2}}},
		{Member: replica.Member{ID: 2, Name: "b"}, About: &About{Copies: 48, Relayed: []uint64{1}}},
		{Member: replica.Member{ID: 3, Name: "c"}},
		{Member: replica.Member{ID: 4, Name: "d"}, About: new(About)},
		{Member: replica.Member{ID: 5, Name: "e", Front: true}, About: new(About)},
	}
	got := (&Health{Quorum: true, Replicas: 3, Underreplicated: 8}).Problems(all)
	if !slices.Equal(got, []string{
		"8 of 256 shards have fewer than 3 replicas",
		"the link between a and b is broken, and a third node relays it",
		"c is lost", "d has no data yet",
	}) {
		t.Errorf("the problems are %q", got)
	}
	for id, risky := range map[uint64]bool{1: true, 3: false, 5: false} {
		if risk := DrainRisk(all, id); (risk != "") != risky {
			t.Errorf("node %d: %q", id, risk)
		}
	}
}

func TestTheLogTellsOnceWhatLasts(t *testing.T) {
	t.Parallel()
	var log strings.Builder
	n, now := newFactLogger(slog.New(slog.NewTextHandler(&log, nil))), time.Now()
	for _, c := range "..x...xxxxx.x...." {
		f := fact{text: "back"}
		if c == 'x' {
			f = fact{"lost", slog.LevelWarn, "lost"}
		}
		now = now.Add(500 * time.Millisecond)
		n.logChanges(now, map[string]fact{"a": f})
	}
	lines := strings.Split(log.String(), "\n")
	if len(lines) != 3 || !strings.Contains(lines[0], "lost") ||
		!strings.Contains(lines[1], "back") {
		t.Errorf("the log is\n%s", log.String())
	}
}

func TestANodeThatIsCutOffAdvisesNoRecovery(t *testing.T) {
	t.Parallel()
	for leads, advised := range map[int]bool{0: true, Groups: false} {
		got := (&Health{WithoutQuorum: 256}).Problems([]Node{
			{Here: true, About: &About{Copies: Groups}},
			{About: &About{Copies: Groups, Leads: leads}},
		})
		if len(got) != 1 || strings.Contains(got[0], "recover") != advised {
			t.Errorf("another node leads %d groups: %q", leads, got)
		}
	}
}

func TestStatusSaysThatAllMessagesWait(t *testing.T) {
	t.Parallel()
	for _, blocked := range []bool{false, true} {
		got := (&Health{Quorum: true, WithoutQuorum: 4, blocked: blocked}).Problems(nil)
		if len(got) != 1 || strings.Contains(got[0], "QoS 1 or 2") != blocked {
			t.Errorf("blocked is %t: %q", blocked, got)
		}
	}
}

func TestANodeThatDoesNotAnswerIsNoSpare(t *testing.T) {
	t.Parallel()
	h := Health{Quorum: true, Replicas: 3, Tolerates: 1}
	all := []Node{{About: &About{Copies: Groups}}, {linked: true}}
	h.Discount(all)
	if got := h.Problems(all); h.Tolerates != 0 || !strings.Contains(got[0], "has a link") {
		t.Errorf("%s: %q", h.Tolerance(), got)
	}
}

func TestTheLogTellsACountThatLasts(t *testing.T) {
	t.Parallel()
	var log strings.Builder
	n, now := newFactLogger(slog.New(slog.NewTextHandler(&log, nil))), time.Now()
	for _, c := range "112233445566" + strings.Repeat("7", 30) {
		now = now.Add(time.Second)
		n.logChanges(now, map[string]fact{"a": {"short", slog.LevelWarn, string(c) + " shards"}})
	}
	if got := log.String(); strings.Count(got, "\n") != 2 || !strings.Contains(got, "7 shards") {
		t.Errorf("the log is\n%s", got)
	}
}

func TestAZoneIsSurvivableOnlyIfNoLeaderNeedsIt(t *testing.T) {
	t.Parallel()
	all := []Node{
		{Member: replica.Member{Zone: "b"}, About: &About{CriticalZones: []string{"a"}}},
		{Member: replica.Member{Zone: "a"}, About: new(About)},
		{Member: replica.Member{Zone: "a"}, About: new(About)},
		{Member: replica.Member{Zone: "front", Front: true}, About: new(About)},
	}
	healthy := &Health{Quorum: true}
	if got := healthy.Zones(all); !slices.Equal(got, []Zone{{"a", 2, false}, {"b", 1, true}}) {
		t.Errorf("the zones are %+v", got)
	}
	all[1].About = nil
	if got := healthy.Zones(all); got[1].Survivable {
		t.Errorf("with a node that is lost unnoticed, the zones are %+v", got)
	}
}

func TestAnEarlierLossDoesNotHideThatANodeIsSilent(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		leader     About
		survivable bool
	}{
		"the leader has noticed":     {About{Leads: Groups}, true},
		"the leader still counts it": {About{Leads: Groups, Linked: []uint64{2}}, false},
		"it has led a group":         {About{Leads: Groups - 1}, false},
	} {
		got := (&Health{Quorum: true, Underreplicated: 8}).Zones([]Node{
			{Member: replica.Member{ID: 1, Zone: "a"}, About: &c.leader},
			{Member: replica.Member{ID: 2, Zone: "b"}},
		})
		if got[0].Survivable != c.survivable {
			t.Errorf("%s: the zones are %+v", name, got)
		}
	}
	h := Health{Quorum: true, Replicas: 5, Tolerates: 1, Underreplicated: 8}
	for _, step := range []struct {
		silent    []Node
		tolerates int
	}{{[]Node{{}}, 1}, {[]Node{{}, {linked: true}}, 0}} {
		h.Discount(step.silent)
		if h.Tolerates != step.tolerates {
			t.Errorf("with %d silent nodes, %s", len(step.silent), h.Tolerance())
		}
	}
}

func TestTheFailureTimeoutScalesTheTimesOfAFailover(t *testing.T) {
	t.Parallel()
	if got := DefaultTimeouts.scaled(0); got != DefaultTimeouts {
		t.Errorf("without the option the times are %+v", got)
	}
	got := DefaultTimeouts.scaled(8 * time.Second)
	election := time.Duration(got.ElectionTicks) * 100 * time.Millisecond
	if got.Silence != 8*time.Second || election != 8*time.Second || got.Grace <= got.Silence ||
		got.Ack <= 2*election || got.LeaseTicks <= 2*got.ElectionTicks {
		t.Errorf("the times are %+v", got)
	}
}

func TestANodeLearnsThatOthersDoNotFindIt(t *testing.T) {
	t.Parallel()
	got := (&Health{Quorum: true}).Problems([]Node{
		{Member: replica.Member{ID: 1, Name: "a"}, Here: true, About: &About{Copies: Groups}},
		{Member: replica.Member{ID: 2}, About: &About{Copies: Groups, Unreachable: []uint64{1}}},
	})
	if !slices.Equal(got, []string{"a " + isUnreachable}) {
		t.Errorf("the problems are %q", got)
	}
}

func TestAnAddressWithoutAHostGetsAWarning(t *testing.T) {
	t.Parallel()
	for address, warnings := range map[string]int{
		"0.0.0.0:7883": 1, "[::]:7883": 1, ":7883": 1, "": 0, "%h:7883": 0, "10.0.0.1:7883": 0,
	} {
		cfg := config.Default()
		cfg.Cluster.Advertised = address
		if got := checkAdvertised(cfg); len(got) != warnings {
			t.Errorf("%q: %v", address, got)
		}
	}
}
