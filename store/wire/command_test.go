package wire_test

import (
	"encoding/hex"
	"errors"
	"flag"
	"fmt"
	"net/netip"
	"os"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/wire"
)

var update = flag.Bool("update", false, "add lines for new commands to testdata")

var at = time.Unix(1767323045, 6)

// samples returns each command, with all fields that it uses.
func samples(t testing.TB) []store.Command {
	m := &store.Message{
		Topic: "a/b", Payload: []byte("payload"), Properties: []byte("\x01\x01"), ClientID: "pub",
		Username: "anna", Listener: "1883", QoS: 2, Retain: true, Expires: at.UnixMilli(),
		Accepted: 1767323045000, Hops: 3, Address: new(netip.MustParseAddr("192.0.2.7")),
	}
	ref := store.RefOf(7, 300)
	var tx store.Tx
	tx.Enqueue(ref, store.Delivery{
		Message: m, Group: "$share/g/a/#", SubscriptionID: 268435455, QoS: 2, Retain: true,
	}, store.Limit{Messages: 1000, Bytes: 1 << 40})
	tx.SetSent(ref, 5)
	tx.SetReleased(ref, 5)
	tx.Unrelease(ref, 5)
	tx.Settle(ref, 5)
	tx.Receive(ref, 65535, 1<<63)
	tx.Release(ref, 65535)
	tx.Subscribe(ref, store.Subscription{Filter: "a/#", Options: 0x2E, ID: 9})
	tx.Unsubscribe(ref, "a/#")
	tx.Retain(m)
	tx.Detach(ref, at, store.ExpiryNever, at.Add(time.Minute))
	tx.ClearWill(ref)
	tx.Remove(ref)
	tx.Forget(ref, 6)
	if err := tx.Put("table", "key", []byte("data")); err != nil {
		t.Fatal(err)
	}
	tx.Delete("table", "key")
	tx.Send(7, []byte("parcel"))
	tx.Unsend(7, 12)
	tx.Once(7, 1<<60, 13)
	tx.Commands = append(tx.Commands, store.Command{Op: store.Begin, Ref: ref, Ordinal: 3, At: at})
	for i := range tx.Commands {
		switch c := &tx.Commands[i]; c.Op {
		case store.SetSent:
			c.Total, c.PacketID = 1<<33, 44
		case store.Settle, store.Forget:
			c.Total, c.PacketID, c.Body = 1<<33, 44, store.RefOf(7, 299)
			c.Delivery.State = store.Released
		case store.Retain:
			*c = store.Command{Op: c.Op, Delivery: c.Delivery} // without the deprecated field
		case store.Delete:
			c.Value.Data = []byte{}
		default:
		}
	}
	return tx.Commands
}

// testdata has each command as the version of that time has written it. A line is never changed.
const golden = "testdata/commands.txt"

// read returns the command in a line of testdata.
func read(t *testing.T, line string) store.Command {
	t.Helper()
	p, err := hex.DecodeString(line)
	if err != nil {
		t.Fatal(err)
	}
	d := wire.Decoder{P: p}
	got, err := d.Commands()
	if err != nil || len(d.P) > 0 || len(got) != 1 {
		t.Fatalf("%s: %d commands, %v, and %d bytes are left", line, len(got), err, len(d.P))
	}
	return got[0]
}

// known returns what a version has written of a command. The first one did not know the hops of
// messages, and the second one not their addresses.
func known(c store.Command, version int) store.Command {
	m := c.Delivery.Message
	if m == nil || version > 2 {
		return c
	}
	old := *m
	old.Address, c.Delivery.Message = nil, &old
	if version == 1 {
		old.Hops = 0
	}
	return c
}

func TestCommandsAreReadableForEver(t *testing.T) {
	file, err := os.ReadFile(golden)
	if err != nil && !*update {
		t.Fatal(err)
	}
	written := make(map[string]string)
	for line := range strings.Lines(string(file)) {
		name, data, _ := strings.Cut(strings.TrimSpace(line), " ")
		written[name] = data
	}
	cs := samples(t)
	if len(cs) != int(store.Begin) {
		t.Errorf("there are samples of %d commands, want %d", len(cs), store.Begin)
	}
	for i, c := range cs {
		p := hex.EncodeToString(wire.AppendCommands(nil, cs[i:i+1]))
		last := ""
		for version := 1; ; version++ {
			name := fmt.Sprintf("%d.%d", c.Op, version)
			if written[name] == "" {
				if last != p && *update {
					file = fmt.Appendf(file, "%s %s\n", name, p)
				} else if last != p {
					t.Errorf("command %d is %s, want %s", c.Op, p, last)
				}
				break
			}
			last = written[name]
			if got := read(t, last); !reflect.DeepEqual(got, known(c, version)) {
				t.Errorf("command %s: got %+v, want %+v", name, got, c)
			}
		}
	}
	if *update {
		if err := os.WriteFile(golden, file, 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

func TestAMessageForManyIsWrittenOnce(t *testing.T) {
	m := &store.Message{Topic: "t", Payload: make([]byte, 1000)}
	var tx store.Tx
	for n := range uint64(10) {
		tx.Enqueue(store.RefOf(1, n+1), store.Delivery{Message: m, QoS: 1}, store.Limit{})
	}
	p := wire.AppendCommands(nil, tx.Commands)
	if len(p) > 1300 {
		t.Errorf("10 deliveries of one message need %d bytes", len(p))
	}
	d := wire.Decoder{P: p}
	cs, err := d.Commands()
	if err != nil || len(cs) != 10 || cs[0].Delivery.Message != cs[9].Delivery.Message {
		t.Errorf("got %d commands, %v", len(cs), err)
	}
}

func TestWhatIsNotKnownIsRefused(t *testing.T) {
	for _, p := range []string{"01" + "0102", "01" + "ff01", "01" + "0001"} {
		b, err := hex.DecodeString(p)
		if err != nil {
			t.Fatal(err)
		}
		d := wire.Decoder{P: b}
		_, err = d.Commands()
		if _, ok := errors.AsType[*wire.UnknownError](err); !ok {
			t.Errorf("%s: %v", p, err)
		}
	}
}

func TestAMessageWithAnUnknownFlagIsRefused(t *testing.T) {
	p := wire.AppendMessage(nil, &store.Message{Topic: "a"})
	p[0] |= 1 << 7
	if m, err := wire.DecodeMessage(p); err == nil {
		t.Errorf("got %+v", m)
	}
}

func TestRequestsForSessions(t *testing.T) {
	for _, a := range []store.Attach{
		{ClientID: "c", Now: at},
		{ClientID: "c", Now: at, KnowsUser: true},
		{ClientID: "c", Now: at, KnowsUser: true, Username: "ann"},
		{
			ClientID: "c", MountPoint: "m/", Clean: true, Keep: true, Expiry: 77, Now: at,
			Will: &store.Will{
				Message: &store.Message{Topic: "w", Payload: []byte("p"), Properties: []byte{}},
				Delay:   5, Expiry: 6, HasExpiry: true, At: at,
			},
		},
	} {
		p := wire.AppendAttach(nil, &a)
		d := wire.Decoder{P: append(p, 1, 2, 3)}
		got, err := d.Attach()
		if err != nil || len(d.P) != 3 || !reflect.DeepEqual(got, a) {
			t.Errorf("got %+v, %v, %d bytes left; want %+v", got, err, len(d.P), a)
		}
		for n := range p {
			d := wire.Decoder{P: p[:n]}
			if _, err := d.Attach(); err == nil {
				t.Errorf("%d of %d bytes are accepted", n, len(p))
			}
		}
	}
}

func FuzzCommands(f *testing.F) {
	cs := samples(f)
	f.Add(wire.AppendCommands(nil, cs))
	for i := range cs {
		f.Add(wire.AppendCommands(nil, cs[i:i+1]))
	}
	f.Fuzz(func(t *testing.T, p []byte) {
		d := wire.Decoder{P: p}
		cs, err := d.Commands()
		if err != nil {
			return
		}
		again := wire.Decoder{P: wire.AppendCommands(nil, cs)}
		got, err := again.Commands()
		if err != nil || !reflect.DeepEqual(got, cs) {
			t.Errorf("got %+v, %v; want %+v", got, err, cs)
		}
	})
}
