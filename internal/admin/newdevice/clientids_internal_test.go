package newdevice

import (
	"context"
	"errors"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/cluster/peer"
	"github.com/uniomq/unio/internal/observe/eventlog/roster"
	"github.com/uniomq/unio/mqtt"
)

func TestASessionWithoutAUserIsOfTheClientThatAnyNodeHasSeenLast(t *testing.T) {
	t.Parallel()
	ids, device := new(ClientIDs), &broker.Client{ID: "box", Username: "kitchen"}
	earlier, later := time.Unix(1, 0), time.Unix(2, 0)
	for last, want := range map[string]string{"joe": `the user "joe"`, "kitchen": ""} {
		got := ids.otherOwner(device, []holder{
			{IsOrphan: true, LastSeen: earlier, LastUser: "ann"},
			{LastSeen: later, LastUser: last},
			{},
		})
		if got != want {
			t.Errorf("after %s, the session belongs to %q, want %q", last, got, want)
		}
	}
}

// besideStoppingNode is a cluster whose other node answers nothing, and has a link until linkEnds.
type besideStoppingNode struct{ linkEnds time.Time }

func (c besideStoppingNode) Peers() []peer.Peer {
	return []peer.Peer{
		{ID: 1, Name: "here", Here: true, Linked: true},
		{ID: 2, Name: "stopping", Linked: time.Now().Before(c.linkEnds)},
	}
}

func (besideStoppingNode) Home(string) string { return "here" }

func (besideStoppingNode) Ask(context.Context, uint64) (net.Conn, error) {
	return nil, net.ErrClosed
}

func TestASessionWithoutAUserWaitsForTheLostNodeThatMayKnowItsClient(t *testing.T) {
	t.Parallel()
	for lastSeen, want := range map[time.Time]error{
		{}: mqtt.ServerUnavailable, time.Unix(1, 0): nil,
	} {
		synctest.Test(t, func(t *testing.T) {
			nodes := fanout.New(nil, besideStoppingNode{})
			defer nodes.Close()
			ids := &ClientIDs{o: ClientIDOptions{
				Nodes:    nodes,
				IsDevice: func(name string) bool { return name == "kitchen" },
			}}
			here := holder{OwnsShard: true, IsOrphan: true, LastSeen: lastSeen, LastUser: "kitchen"}
			ids.holders = fanout.AddInternal(nodes, "holder",
				func(context.Context, roster.Key) (holder, error) { return here, nil })
			err := ids.Check(t.Context(), &broker.Client{ID: "box", Username: "kitchen"}, "")
			if !errors.Is(err, want) {
				t.Errorf("for a client last seen at %v: got %v, want %v", lastSeen, err, want)
			}
		})
	}
}

func TestADeviceWaitsForEachNodeThatWouldHearOfItsLogin(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		linked, leastWait time.Duration
		want              error
	}{
		"it is lost": {0, 0, nil},
		"it stops":   {time.Second, time.Second, nil},
		"it hangs":   {time.Hour, 0, mqtt.ServerUnavailable},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			nodes := fanout.New(nil, besideStoppingNode{began.Add(c.linked)})
			defer nodes.Close()
			ids := &ClientIDs{o: ClientIDOptions{
				Nodes:    nodes,
				IsDevice: func(name string) bool { return name == "kitchen" },
			}}
			ids.holders = fanout.AddInternal(nodes, "holder",
				func(context.Context, roster.Key) (holder, error) {
					return holder{OwnsShard: true}, nil
				})
			err := ids.Check(t.Context(), &broker.Client{ID: "box", Username: "kitchen"}, "")
			if waited := time.Since(began); !errors.Is(err, c.want) || waited < c.leastWait {
				t.Errorf("%s: got %v after %v", name, err, waited)
			}
		})
	}
}
