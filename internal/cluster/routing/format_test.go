package routing

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"net/netip"
	"strings"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/testkit/golden"
	"github.com/uniomq/unio/store"
)

// frameKinds returns each kind of frame, also of one that is added later.
func frameKinds(t *testing.T) (lines []string) {
	f, err := parser.ParseFile(token.NewFileSet(), "frames.go", nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	for n := range ast.Preorder(f) {
		if v, ok := n.(*ast.ValueSpec); ok && strings.HasPrefix(v.Names[0].Name, "frame") {
			lines = append(lines, "kind "+v.Values[0].(*ast.BasicLit).Value)
		}
	}
	return lines
}

func TestFramesKeepTheirLevel(t *testing.T) {
	m := &store.Message{
		Topic: "a/b", Payload: []byte("payload"), Properties: []byte{1, 1}, ClientID: "pub",
		Username: "ann", Listener: "1883", QoS: 2, Retain: true, Expires: 1767323046000,
		Accepted: 1767323045000, Hops: 3, Address: new(netip.MustParseAddr("192.0.2.7")),
		Origin: store.OriginFlow,
	}
	var shards store.ShardSet
	shards.Add(200)
	streams := []*stream{{destination: destination{shard: 7}}, {destination: nodeDestination(9)}}
	sent := &inflightFrame{restarted: shards, streams: streams, transfer: &transfer{
		parcel: &broker.Parcel{Message: m, Group: "$share/g/a/#", Retain: true},
		source: 5, number: 6,
	}}
	hashed := sender()
	size := broker.RetainedSize{Messages: 1, Payloads: 2, Topics: 3}
	hashed.routes.add("a/b", destination{shard: 7})
	hashed.feeds.partitioned[7] = size
	shaped := sender()
	shaped.routes.add("a/+/b/#", destination{shard: 7})
	lines := frameKinds(t)
	for _, frame := range [][]byte{
		lostFrame(7, 300), filterFrame(frameSubscribed, true, 7, "a/#"),
		claimFrame(frameClaim, "dev", 300, true), retainedFrame(m), numberFrame(frameBarrier, 300),
		parcelFrame(300, sent), replyFrame(300, &shards, true),
		batched([]*store.Message{m}, parcelFrame(300, sent)),
		ownerlessFrame(7, []string{"a/#"}),
		ownerlessFrame(7, hashed.routes.filtersOf(7)),
		ownerlessFrame(7, shaped.routes.filtersOf(7)),
		sizeFrame(7, size), digestFrame("a/b"), hashed.feeds.shardFrame(7),
		absentFrame("$share/g/a/#", shards), cleanFiltersFrame([]string{"a/#"}),
		listenersFrame([]broker.Door{{Listener: "1883", Order: 1, Reference: "a:1883"}}),
		pong{own: 1767323045000, agreed: 1767323046000, isBusy: true}.frame(),
		(&gaps{leftOut: map[uint64]bool{9: true, 300: true}}).leftOutFrame(),
		(&broker.Parcel{
			Message: m, Birth: &broker.Birth{Stamp: 1, Client: 2, Connection: 3},
			Served: &[]string{"$share/g/a/#"},
		}).Append([]byte{frameQoS0}),
	} {
		lines = append(lines, fmt.Sprintf("%c %x", frame[0], frame[1:]))
	}
	for _, frame := range willFrames(m) {
		lines = append(lines, fmt.Sprintf("%c %x", frame[0], frame[1:]))
	}
	golden.Level(t, "frames", lines)
}
