package broker

import (
	"bytes"
	"errors"
	"fmt"
	"reflect"
	"testing"

	"github.com/uniomq/unio/broker/internal/backlog"
	"github.com/uniomq/unio/broker/internal/lookup"
	"github.com/uniomq/unio/broker/internal/relay"
	"github.com/uniomq/unio/broker/internal/session"
	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/internal/testkit/golden"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

func TestTicketsAndLookupsKeepTheirLevel(t *testing.T) {
	t.Parallel()
	s := session.New(session.Config{AliasMaximum: 2})
	s.Sent(&store.Delivery{Ordinal: 3, PacketID: 4, QoS: 2}, 5, store.Released)
	p := &mqtt.Publish{Topic: []byte("aliased")}
	p.Properties.SetTopicAlias(2)
	if s.Resolve(p) != nil {
		t.Fatal("no alias")
	}
	moved := ticket{
		ref: 7, cursor: 8, connect: []byte("connect"), proof: [32]byte{9}, state: s.Export(nil),
		backlog: backlog.State{
			Searches: []backlog.Search{{Filter: "a/#", From: "a/b", Number: 1}},
			Newer:    map[string]int{"a/c": 2}, Begun: 3,
		},
	}
	if got, err := decodeTicket(moved.encode()); err != nil || !reflect.DeepEqual(*got, moved) {
		t.Errorf("got %v, %v", got, err)
	}
	lines := []string{fmt.Sprintf("ticket %x %x", relay.Marker, moved.encode())}
	m := &store.Message{Topic: "a/b", Payload: []byte("payload"), QoS: 1}
	page := lookup.Page{
		More: true, Next: "c",
		Entries: []lookup.Entry{{Topic: "a", Below: 2, Serial: 3, Message: m}},
	}
	for _, op := range []lookup.Op{
		lookup.Match, lookup.Get, lookup.Branches, lookup.Delete, lookup.Restore,
	} {
		r := lookup.Request{Op: op, Name: "a/#", From: "a/a", Limit: 9, Message: m}
		r.Shards.Add(200)
		lines = append(lines, fmt.Sprintf("lookup %x %x", r.Append(nil), page.Append(nil, op)))
	}
	golden.Level(t, "calls", lines)
}

func TestAMoveRecordKeepsItsFormat(t *testing.T) {
	t.Parallel()
	now := fmt.Appendf(nil, "%s %x\n", moveTable, moveRecord(1<<63|7, 300))
	if was := golden.Read(t, "move-1.txt", now); !bytes.Equal(was, now) {
		t.Errorf("got %s, want %s", now, was)
	}
}

func TestAWillRecordKeepsItsFormat(t *testing.T) {
	t.Parallel()
	want := store.Will{Delay: 3, Expiry: 60, HasExpiry: true, Message: &store.Message{
		Topic: "lamp/status", Payload: []byte("offline"), Properties: []byte{1, 1},
		ClientID: "lamp", Username: "joe", Listener: "plain", QoS: 1, Retain: true,
	}}
	now := fmt.Appendf(nil, "%x %x\n", willRecordKey(300), encodeWillRecord(&want))
	var key, data []byte
	was := string(golden.Read(t, "will-1.txt", now))
	if _, err := fmt.Sscanf(was, "%x %x", &key, &data); err != nil {
		t.Fatal(err)
	}
	got, err := decodeWillRecord(string(key), data)
	if err != nil || got.record != 300 || !reflect.DeepEqual(got.Will, want) {
		t.Errorf("got %+v, %v", got, err)
	}
	if _, err := decodeWillRecord(string(key), data[:9]); err == nil {
		t.Error("a record that is cut short was read")
	}
	data[0]++
	if err := format.Tables()[format.WillTable](data); !errors.Is(err, format.ErrNewer) {
		t.Errorf("a newer record gives %v", err)
	}
}
