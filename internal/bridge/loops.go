package bridge

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"hash/maphash"
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// viaProperty is the user property with the brokers that a message has come through. The first one
// has added a number, so that a message that comes by two ways can be recognized:
//
//	unio-via = FIRST:NUMBER,SECOND,THIRD
const viaProperty = "unio-via"

// Loops ends messages that go round in a circle of bridges, or that come a second time by another
// way. It marks each message that a bridge with mqttv50 may carry. It is an Interceptor, so it
// sees the messages of clients, too: the bridge of another broker is a client here.
//
// MQTT 3.1 and 3.1.1 have no place for the mark.
type Loops struct {
	id     string // of this broker
	number atomic.Uint64
	// whether a bridge with 5.0 may carry a topic; nil: there is no such bridge
	concerns atomic.Pointer[func(name string) bool]
	ended    atomic.Int64 // messages

	mu   sync.Mutex
	seed maphash.Seed
	seen map[uint64]uint64 // by message: who has brought it
	old  []uint64          // the messages in seen, as a ring
	next int               // position in old
}

// remembered is how many messages Loops can recognize.
const remembered = 1 << 15

// NewLoops returns Loops that concern nothing yet.
func NewLoops() *Loops { return &Loops{id: rand.Text()[:12], seed: maphash.MakeSeed()} }

// Join gives all brokers of a cluster the same id, so that a message that has left the cluster by
// one of them does not come back by another one. Call it before the broker starts.
func (l *Loops) Join(cluster string) {
	l.id = cluster
	var first [8]byte // so that no two brokers of the cluster use the same numbers
	_, _ = rand.Read(first[:])
	l.number.Store(binary.NativeEndian.Uint64(first[:]))
}

var _ broker.Selective = (*Loops)(nil)

// Concerns implements broker.Selective.
func (l *Loops) Concerns(name []byte) bool {
	f := l.concerns.Load()
	return f != nil && (*f)(string(name))
}

// Intercept implements broker.Interceptor.
func (l *Loops) Intercept(from broker.Source, p *mqtt.Publish) error {
	props := &p.Properties
	for i := range props.User {
		u := &props.User[i]
		if !props.Has(mqtt.PropUser) || string(u.Name) != viaProperty {
			continue
		}
		if !l.passes(from, u.Value) {
			l.ended.Add(1)
			return broker.ErrTaken
		}
		u.Value = append(append(bytes.Clone(u.Value), ','), l.id...)
		return nil
	}
	mark := append([]byte(l.id), ':')
	mark = strconv.AppendUint(mark, l.number.Add(1), 36)
	props.User = append(props.User, mqtt.UserProperty{Name: []byte(viaProperty), Value: mark})
	props.Set(mqtt.PropUser)
	return nil
}

// readmit lets a message pass that has left this broker, and returns as the job of a queue. It
// would otherwise be acknowledged and dropped. Its way so far still counts towards store.MaxHops.
func (l *Loops) readmit(p *mqtt.Publish) {
	for i := range p.Properties.User {
		if u := &p.Properties.User[i]; string(u.Name) == viaProperty {
			u.Value = bytes.ReplaceAll(u.Value, []byte(l.id), []byte(l.id+"-job"))
		}
	}
}

// passes reports whether a message that another broker has marked is new here.
func (l *Loops) passes(from broker.Source, via []byte) bool {
	first, _, _ := bytes.Cut(via, []byte{','})
	passed := 0
	for id := range bytes.SplitSeq(via, []byte{','}) {
		id, _, _ = bytes.Cut(id, []byte{':'})
		if passed++; string(id) == l.id || passed > store.MaxHops {
			return false
		}
	}
	who := ""
	if from.Client != nil {
		who = from.Client.ID
	}
	message, by := maphash.Bytes(l.seed, first), maphash.String(l.seed, who)
	l.mu.Lock()
	defer l.mu.Unlock()
	// The same broker sends a message again only if it has got no acknowledgement.
	if before, ok := l.seen[message]; ok {
		return before == by
	}
	if l.seen == nil {
		l.seen, l.old = make(map[uint64]uint64), make([]uint64, remembered)
	}
	delete(l.seen, l.old[l.next])
	l.old[l.next] = message
	l.next = (l.next + 1) % remembered
	l.seen[message] = by
	return true
}
