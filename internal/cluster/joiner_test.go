package cluster

import (
	"encoding/json"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/cluster/mesh"
	"github.com/uniomq/unio/internal/cluster/replica"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

// newcomer is a node with an empty folder.
type newcomer struct {
	*joiner
	said    testenv.Buffer
	entered chan *identity
}

func newNewcomer(t *testing.T) *newcomer {
	t.Helper()
	l := testenv.Listen(t)
	n := &newcomer{entered: make(chan *identity, 1)}
	log := slog.New(slog.NewTextHandler(&n.said, nil))
	n.joiner = &joiner{
		cfg: config.Default(), log: log, timeouts: &Timeouts{JoinRetry: 10 * time.Millisecond},
		ctx: t.Context(), opts: mesh.Options{Cluster: "c", Listener: l, Log: log},
		address: l.Addr().String(), waitReason: new(atomic.Pointer[string]),
	}
	n.cfg.PersistenceLocation = t.TempDir()
	return n
}

// start lets the node enter, until the end of the test at most.
func (n *newcomer) start(t *testing.T) {
	var wg sync.WaitGroup
	wg.Go(func() {
		id, _ := n.enter() // without an identity the test fails
		n.entered <- id
	})
	t.Cleanup(wg.Wait)
}

func (n *newcomer) awaitLog(t *testing.T, text string) {
	t.Helper()
	testenv.Until(t, "the log says "+text, func() bool {
		if len(n.entered) > 0 {
			t.Fatalf("the node has not waited:\n%s", n.said.String())
		}
		return strings.Count(n.said.String(), text) >= 2
	})
}

func TestTheFirstSeedWaitsUntilTheOthersHaveNoCluster(t *testing.T) {
	t.Parallel()
	first, second := newNewcomer(t), newNewcomer(t)
	first.cfg.Cluster.Seeds = []string{first.address, second.address}
	second.cfg.Cluster.Seeds = first.cfg.Cluster.Seeds
	other := mesh.Options{Cluster: "d", Listener: second.opts.Listener, Log: second.log}
	stranger := openLobby(other, 1)
	first.start(t)
	first.awaitLog(t, "once all other seeds have reported")
	stranger.close()
	second.start(t)
	if id := testenv.Receive(t, first.entered); id == nil || !id.Founder {
		t.Errorf("the first seed is %+v", id)
	}
}

func TestANodeThatIsInvitedBeginsNoCluster(t *testing.T) {
	t.Parallel()
	n := newNewcomer(t)
	n.timeouts.Founding = time.Hour
	n.start(t)
	member := &greeter{
		opts: mesh.Options{Cluster: "c", ID: 1, Address: "127.0.0.1:0"}, timeouts: n.timeouts,
	}
	member.invite(t.Context(), &replica.Member{Address: n.address})
	n.awaitLog(t, "no node has admitted this one")
}

func TestANodeOfInitThatHasLostItsFolderDoesNotStart(t *testing.T) {
	t.Parallel()
	n := newNewcomer(t)
	n.cfg.Cluster.JoinOnly = true
	// a new volume is as good as an empty folder
	made := os.MkdirAll(filepath.Join(n.cfg.StorePath(), "lost+found"), 0o700)
	_, err := n.enter()
	if err = errors.Join(made, err); err == nil || !strings.Contains(err.Error(), "lost its data") {
		t.Errorf("got %v", err)
	}
}

func TestANodeThatIsRefusedGetsNoKeys(t *testing.T) {
	t.Parallel()
	member := New(slog.New(slog.DiscardHandler), nil, Handlers{
		TakeKeys: func([]string) []string { return []string{"secret"} },
	})
	member.identity = &identity{NodeID: 1}
	encoded, err := json.Marshal(request{Join: &replica.Member{Address: "no port"}})
	if err != nil {
		t.Fatal(err)
	}
	server, client := testenv.Loopback(t)
	member.Serve(encoded, server)
	var answer joinAnswer
	if err := json.NewDecoder(client).Decode(&answer); err != nil {
		t.Fatal(err)
	}
	if answer.Error == "" || len(answer.Keys) > 0 {
		t.Errorf("the answer is %+v", answer)
	}
}
