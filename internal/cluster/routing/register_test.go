package routing

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/testkit/golden"
	"github.com/uniomq/unio/store"
)

func stampedAt(subject, stamp uint64) record {
	return record{Birth: broker.Birth{Stamp: stamp}, subject: subject}
}

func TestARecordKeepsItsFormat(t *testing.T) {
	birth := broker.Birth{Stamp: 300, Client: 2, Connection: 3}
	rec := record{Birth: birth, isWill: true, subject: 4}
	v := newRegister(7, ofTopics).note(rec)
	now := fmt.Appendf(nil, "%s %s %x\n", v.Table, v.Key, v.Data)
	if was := golden.Read(t, "numbers-1.txt", now); !bytes.Equal(was, now) {
		t.Errorf("got %s, want %s", now, was)
	}
	if got := decodeRecord(v.Data); got != rec {
		t.Errorf("it is read as %+v", got)
	}
}

func TestAFullRegisterForgetsItsOldestRecord(t *testing.T) {
	r, keys := newRegister(7, ofTopics), make(map[string]bool)
	for i := range uint64(maxRecords() + 10) {
		v := r.note(stampedAt(i+1, 100+i))
		keys[v.Key] = true
		if store.ShardOf(v.Key) != 7 {
			t.Fatalf("the key %q is in another shard", v.Key)
		}
	}
	if len(keys) != maxRecords() || r.find(10) != nil || r.stampOf(11) != 110 {
		t.Errorf("%d keys; forgotten: %v; oldest: %v", len(keys), r.find(10), r.find(11))
	}
	if r.note(stampedAt(10, 109)) != nil || r.find(11) == nil {
		t.Error("a record that is older than all others has replaced one")
	}
}

func TestARestoredRegisterReusesNoKey(t *testing.T) {
	before, after := newRegister(7, ofClients), newRegister(7, ofClients)
	before.note(stampedAt(1, 100)) // The store has not got this one.
	v := before.note(stampedAt(2, 200))
	after.restore(v.Key, v.Data)
	if next := after.note(stampedAt(3, 300)); next.Key == v.Key || after.stampOf(2) != 200 {
		t.Errorf("the next record has the key %q", next.Key)
	}
}

func TestALateWillIsOlderThanItsClientsNextMessages(t *testing.T) {
	will := record{Birth: broker.Birth{Stamp: 90, Client: 1, Connection: 10}, isWill: true}
	for _, c := range []struct {
		name      string
		other     broker.Birth
		willStays bool
	}{
		{"of its own connection", broker.Birth{Stamp: 20, Client: 1, Connection: 10}, true},
		{"of the next connection", broker.Birth{Stamp: 40, Client: 1, Connection: 30}, false},
		{"earlier, of another client", broker.Birth{Stamp: 40, Client: 2, Connection: 30}, true},
		{"later, of another client", broker.Birth{Stamp: 95, Client: 2, Connection: 5}, false},
	} {
		other := record{Birth: c.other}
		if other.precedes(&will) != c.willStays || will.precedes(&other) == c.willStays {
			t.Errorf("a message %s is in the wrong order", c.name)
		}
	}
}
