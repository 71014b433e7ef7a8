package routing

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/sizes"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/wire"
)

// The numbers are times of the cluster's clock, by which an owner refuses what is older than what
// it has. A broker.Birth has those of a retained message: when it was first routed (Stamp), a hash
// of its client's key, and the number of that client's connection.

// A register has the latest numbers of the topics, or of the clients, of one shard. Each record is
// also a value in the shard, so the next owner has them. A register has a fixed number of records,
// and a new subject replaces the oldest one. So a topic that was cleared keeps its record, and yet
// nothing must be swept.
//
// A nil register has no records.
type register struct {
	shard     byte
	kind      byte
	records   []record
	bySubject map[uint64]int // It has the indexes of records.
}

// record has the numbers of a retained message. That of a connection has only a Stamp.
type record struct {
	broker.Birth
	isWill  bool
	subject uint64 // It is the digest of the topic, or of the client's key.
	key     string // It is that of the value in the store.
}

const (
	registerTable   = "cluster/numbers"
	registerVersion = 1

	ofTopics, ofClients = 't', 'c' // These are the kinds of registers.
)

// maxRecords is how many records a register has. Only the simulator gets fewer than the first
// number.
func maxRecords() int { return sizes.Choose("register", 1024, 1) }

func newRegister(shard, kind byte) *register {
	return &register{shard: shard, kind: kind, bySubject: make(map[uint64]int)}
}

func keyPrefix(shard byte) string { return fmt.Sprintf("%02x/", shard) }

// readRegisters reads the two registers of a shard from the store: the latest stamps of its
// retained topics, and the numbers of its clients' latest connections. It may wait for the disk.
func readRegisters(s store.Store, shard byte) (topics, clients *register) {
	topics, clients = newRegister(shard, ofTopics), newRegister(shard, ofClients)
	all := store.Range{Table: registerTable, Prefix: keyPrefix(shard)}
	// A store that cannot read reports that itself, and gains no shard.
	_ = s.Scan(all, func(key string, data []byte) bool {
		r := clients
		if strings.HasPrefix(key, topics.prefix()) {
			r = topics
		}
		r.restore(key, data)
		return true
	})
	return topics, clients
}

func (r *register) prefix() string { return keyPrefix(r.shard) + string(r.kind) }

// restore adds a stored record. A write that has failed may have left two for one subject.
func (r *register) restore(key string, data []byte) {
	rec := decodeRecord(data)
	rec.key = key
	if other := r.find(rec.subject); other == nil || other.precedes(&rec) {
		r.bySubject[rec.subject] = len(r.records)
	}
	r.records = append(r.records, rec)
}

func (rec *record) encode() []byte {
	b := binary.BigEndian.AppendUint64([]byte{registerVersion}, rec.subject)
	b = binary.BigEndian.AppendUint64(binary.AppendUvarint(b, rec.Stamp), rec.Client)
	return appendBool(binary.AppendUvarint(b, rec.Connection), rec.isWill)
}

// decodeRecord returns the oldest possible record for data that it cannot read.
func decodeRecord(data []byte) record {
	d := wire.Decoder{P: data}
	version, subject := d.Byte(), d.Fixed()
	birth := broker.Birth{Stamp: d.Uint(), Client: d.Fixed(), Connection: d.Uint()}
	isWill := d.Byte() != 0
	if version != registerVersion || d.Bad {
		return record{}
	}
	return record{Birth: birth, isWill: isWill, subject: subject}
}

// precedes reports whether a record is older than another one. A will may be published late, and is
// still older than all messages of its client's later connections.
func (rec *record) precedes(other *record) bool {
	switch {
	case rec.isWillBefore(other):
		return true
	case other.isWillBefore(rec):
		return false
	}
	return rec.Stamp < other.Stamp
}

func (rec *record) isWillBefore(other *record) bool {
	return rec.isWill && rec.Client != 0 && rec.Client == other.Client &&
		rec.Connection < other.Connection
}

// find returns the record of a subject, or nil.
func (r *register) find(subject uint64) *record {
	if r == nil {
		return nil
	}
	if i, ok := r.bySubject[subject]; ok {
		return &r.records[i]
	}
	return nil
}

// stampOf returns the Stamp of a subject, or 0.
func (r *register) stampOf(subject uint64) uint64 {
	if rec := r.find(subject); rec != nil {
		return rec.Stamp
	}
	return 0
}

func (r *register) highest() uint64 {
	if len(r.records) == 0 {
		return 0
	}
	return slices.MaxFunc(r.records, func(a, b record) int {
		return cmp.Compare(a.Stamp, b.Stamp)
	}).Stamp
}

// note makes a record the latest one of its subject, and returns the value that must be stored. A
// new subject takes the place and the key of the oldest record once the register is full. If even
// that one is later than rec, it returns nil: the register may have forgotten a later record of
// this subject.
func (r *register) note(rec record) *store.Value {
	i, isKnown := r.bySubject[rec.subject]
	if !isKnown {
		i = r.oldestOrNew()
		if r.records[i].Stamp > rec.Stamp {
			return nil
		}
		// The index may point elsewhere: a new record has no subject, and restore may keep two of
		// one.
		if replaced := r.records[i].subject; r.bySubject[replaced] == i {
			delete(r.bySubject, replaced)
		}
		r.bySubject[rec.subject] = i
	}
	rec.key = r.records[i].key
	r.records[i] = rec
	return &store.Value{Table: registerTable, Key: rec.key, Data: rec.encode()}
}

// oldestOrNew returns the index of the record that a new subject gets: an empty one that it adds,
// or the oldest one if the register is full.
func (r *register) oldestOrNew() (index int) {
	if len(r.records) < maxRecords() {
		r.records = append(r.records, record{key: r.unusedKey()})
		return len(r.records) - 1
	}
	for i := range r.records {
		if r.records[i].Stamp < r.records[index].Stamp {
			index = i
		}
	}
	return index
}

// unusedKey returns a key in the shard that no record has.
func (r *register) unusedKey() string {
	for n := len(r.records); ; n++ {
		key := store.KeyIn(r.shard, fmt.Sprint(r.prefix(), n, "/"))
		if !slices.ContainsFunc(r.records, func(rec record) bool { return rec.key == key }) {
			return key
		}
	}
}
