package trace

import (
	"encoding/binary"
	"math"
	"net/netip"
	"sync"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/topic"
)

// A recording is one trace. The broker calls its functions from many goroutines, with the lock of a
// connection held. So they only copy what they get into the pages.
type recording struct {
	id      int
	request Request
	began   time.Time
	o       Options
	selects func(*broker.Client) bool
	memory  *memory
	ended   chan struct{} // closed by finish
	stopped chan struct{} // closed when the broker knows that the trace has ended
	deleted chan struct{} // closed by clear

	mu      sync.Mutex
	end     End
	endedAt time.Time
	packets int
	pages   pages
	// parties are all who occur in the records. Elements are only added, and never changed.
	parties []*Party
	// connections has the indexes in parties of the connections that go on
	connections map[*broker.Client]uint32
	// named has the index of the last Party with each client id
	named map[identity]uint32
	// ids are the ids of selected clients, for Dropped. There are at most mostIDs.
	ids   map[identity]struct{}
	frame []byte // buffer for packet
	// lent has the indexes in parties of those that other machines have seen, see Take
	lent map[string][]uint32
	head [headerSize]byte
}

// identity names a client. Tenants may use the same ids.
type identity struct{ id, tenant string }

// mostIDs is the number of clients of whom a trace records drops, if it selects clients by user
// name or address.
const mostIDs = 10_000

// A Party is a client with one connection. What is not known is zero.
type Party struct {
	Client    string
	User      string
	Tenant    string `json:",omitempty"` // empty in the trace of a tenant
	Listener  string
	Version   mqtt.Version
	Remote    netip.AddrPort // invalid for a Unix socket
	Local     netip.AddrPort
	Connected time.Time // when the broker accepted a client that the trace found connected

	stream uint32 // the index in parties of the first Party with the same connection
}

func newRecording(id int, r Request, s *Traces) *recording {
	t := &recording{
		id: id, request: r, began: time.Now(), o: s.o, selects: r.selector(),
		memory: &s.memory,
		ended:  make(chan struct{}), stopped: make(chan struct{}), deleted: make(chan struct{}),
	}
	t.forget()
	return t
}

// tracer returns the functions that the broker calls.
func (t *recording) tracer() *broker.Tracer {
	tr := &broker.Tracer{
		Selects: t.selectsClient, Packet: t.packet, Ended: t.gone, Denied: t.denied,
		Dropped: t.dropped,
	}
	if filter := t.request.Topic; filter != "" {
		filter = broker.TenantPrefix(t.request.Tenant) + filter
		tr.Concerns = func(name []byte) bool { return topic.Match(filter, name) }
		tr.Routed = t.routed
	}
	return tr
}

// The first bytes of a record. The rest is a packet or, for other events, details.
type header struct {
	at    int64 // nanoseconds since 1970
	event Event
	flags byte
	party uint32
	size  uint32 // bytes of the whole packet
}

const (
	headerSize = 8 + 1 + 1 + 4 + 4

	flagSent  = 1 // by the broker
	flagKnown = 2 // a CONNECT that was made from what the broker knows about the session
)

func (h header) encode(dst *[headerSize]byte) []byte {
	binary.LittleEndian.PutUint64(dst[:], uint64(h.at))
	dst[8], dst[9] = byte(h.event), h.flags
	binary.LittleEndian.PutUint32(dst[10:], h.party)
	binary.LittleEndian.PutUint32(dst[14:], h.size)
	return dst[:]
}

func decodeHeader(p []byte) (h header, rest []byte) {
	return header{
		at: int64(binary.LittleEndian.Uint64(p)), event: Event(p[8]), flags: p[9],
		party: binary.LittleEndian.Uint32(p[10:]), size: binary.LittleEndian.Uint32(p[14:]),
	}, p[headerSize:]
}

// add adds a record. If there is no room, it ends the trace instead, and returns false. The caller
// holds t.mu.
func (t *recording) add(h header, body []byte) bool {
	h.at = time.Now().UnixNano()
	return t.put(h, body)
}

// put is add for a record that has its time already.
func (t *recording) put(h header, body []byte) bool {
	if t.end != "" {
		return false
	}
	if t.pages.used+int64(lengthSize+headerSize+len(body)) > t.request.MaxBytes {
		t.finishLocked(EndSize)
		return false
	}
	if !t.pages.add(t.memory, h.encode(&t.head), body) {
		t.finishLocked(EndMemory)
		return false
	}
	return true
}

// hold counts n bytes that are not in the pages. If there is no room, it ends the trace. The caller
// holds t.mu.
func (t *recording) hold(n int) {
	if !t.pages.hold(t.memory, n) {
		t.finishLocked(EndMemory)
	}
	t.pages.used += int64(n)
	if t.pages.used > t.request.MaxBytes {
		t.finishLocked(EndSize)
	}
}

// finish ends the trace. Only the first call has an effect.
func (t *recording) finish(why End) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.finishLocked(why)
}

func (t *recording) finishLocked(why End) {
	if t.end != "" {
		return
	}
	t.end, t.endedAt = why, time.Now()
	t.forget()
	close(t.ended)
}

// forget empties what only a trace that goes on needs.
func (t *recording) forget() {
	t.connections, t.named = make(map[*broker.Client]uint32), make(map[identity]uint32)
	t.ids, t.frame = make(map[identity]struct{}), nil
}

// clear forgets the records. It is called once, after finish.
func (t *recording) clear() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.memory.used.Add(-int64(t.pages.held))
	t.pages, t.parties = pages{}, nil
	close(t.deleted)
}

func (t *recording) info() Info {
	t.mu.Lock()
	defer t.mu.Unlock()
	i := Info{
		ID: t.id, Request: t.request, Began: t.began, Ended: t.endedAt, End: t.end,
		Packets: t.packets, Records: t.pages.count, Bytes: t.pages.used,
	}
	if t.end != "" {
		i.Deleted = t.endedAt.Add(t.keptFor())
	}
	return i
}

// selectsClient is the Tracer's Selects.
func (t *recording) selectsClient(c *broker.Client) bool {
	if !t.selects(c) {
		return false
	}
	if t.request.User != "" || t.request.Address != "" {
		who := identity{c.ID, c.TenantName()}
		t.mu.Lock()
		defer t.mu.Unlock()
		if _, known := t.ids[who]; !known && t.end == "" && len(t.ids) < mostIDs {
			t.ids[who] = struct{}{}
			t.hold(idCost + len(c.ID))
		}
	}
	return true
}

// packet is the Tracer's Packet.
func (t *recording) packet(p broker.Traced) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.end != "" {
		return
	}
	party := t.connection(&p)
	frame, size := appendMasked(t.frame[:0], p.Packet, t.parties[party].Version, t.request.Payload)
	if cap(frame) <= pageSize {
		t.frame = frame
	}
	h := header{event: EventPacket, party: party, size: uint32(size)}
	if p.Sent {
		h.flags = flagSent
	}
	if t.add(h, frame) {
		t.countPacket(h)
	}
}

// countPacket counts a record that was added, if it is a packet that was sent or received.
func (t *recording) countPacket(h header) {
	if h.event != EventPacket || h.flags&flagKnown != 0 {
		return
	}
	if t.packets++; t.packets == t.request.MaxPackets {
		t.finishLocked(EndPackets)
	}
}

// connection returns the index in parties of the connection of a packet. If the trace has not seen
// the connection yet, it begins with a CONNECT.
func (t *recording) connection(p *broker.Traced) uint32 {
	c := p.Client
	i, seen := t.connections[c]
	if seen {
		// the broker may change them until the client is accepted
		old, tenant := t.parties[i], t.shown(c.TenantName())
		if old.Client != c.ID || old.User != c.Username || old.Tenant != tenant {
			changed := *old
			changed.Client, changed.User, changed.Tenant = c.ID, c.Username, tenant
			i = t.join(&changed)
			t.connections[c] = i
		}
		return i
	}
	party := t.partyOf(c)
	i = t.join(party)
	t.connections[c] = i
	if connect, ok := p.Packet.(*mqtt.Connect); ok {
		party.Version = connect.Version
		return i
	}
	connect, sent := p.Connect()
	party.Version, party.Connected = connect.Version, c.ConnectedAt()
	frame, size := appendMasked(nil, connect, connect.Version, t.request.Payload)
	h := header{event: EventPacket, flags: flagKnown, party: i, size: uint32(size)}
	if sent {
		h.flags |= flagSent
	}
	t.add(h, frame)
	return i
}

// The numbers of bytes that a Party and an element of ids need, about, without their strings.
const (
	partyCost = 250
	idCost    = 40
)

// join adds a Party, and returns its index.
func (t *recording) join(p *Party) uint32 {
	i := uint32(len(t.parties))
	t.parties = append(t.parties, p)
	t.named[identity{p.Client, p.Tenant}] = i
	t.hold(partyCost + len(p.Client) + len(p.User))
	return i
}

// party returns the index of a client from which there may be no packet: of c or, if
// that is nil, of who.
func (t *recording) party(who identity, c *broker.Client) uint32 {
	if i, seen := t.connections[c]; seen {
		return i
	}
	p := &Party{Client: who.id, Tenant: t.shown(who.tenant), stream: uint32(len(t.parties))}
	if c != nil {
		p = t.partyOf(c)
	}
	i, seen := t.named[identity{p.Client, p.Tenant}]
	if seen && (c == nil || t.parties[i].Remote == p.Remote) {
		return i
	}
	return t.join(p)
}

// event records something that is no packet.
func (t *recording) event(e Event, party uint32, code byte, topic, text string) {
	topic = t.unmount(topic)
	topic = topic[:min(len(topic), math.MaxUint16)] // a refused one may be longer
	text = text[:min(len(text), mostText)]
	body := binary.LittleEndian.AppendUint16([]byte{code}, uint16(len(topic)))
	t.add(header{event: e, party: party}, append(append(body, topic...), text...))
}

// mostText is the number of bytes that are recorded of a text.
const mostText = 1000

// gone is the Tracer's Ended.
func (t *recording) gone(c *broker.Client, cause error) {
	event, why := EventDisconnected, t.o.Reasons.OfEnd
	if c.ConnectedAt().Unix() == 0 {
		event, why = EventRefused, t.o.Reasons.OfRefusal
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	_, seen := t.connections[c]
	if t.end != "" || !seen && t.request.Topic != "" {
		return // a trace of messages has only the connections on which there were some
	}
	t.event(event, t.party(identity{}, c), 0, "", t.textOf(why(cause)))
	delete(t.connections, c)
}

// denied is the Tracer's Denied.
func (t *recording) denied(a broker.Access) {
	text := t.textOf(t.o.Why(a))
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.end == "" {
		t.event(EventDenied, t.party(identity{}, a.Client), byte(a.Action), string(a.Topic), text)
	}
}

// dropped is the Tracer's Dropped.
func (t *recording) dropped(id string, cause broker.DropCause, topic string) {
	if t.request.Client != "" && id != t.request.Client {
		return
	}
	who := identity{id, t.o.Reasons.TenantOfDrop(id, topic)}
	if t.request.Tenant != "" && who.tenant != t.request.Tenant {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.request.User != "" || t.request.Address != "" {
		if _, selected := t.ids[who]; !selected {
			return
		}
	}
	if t.end == "" {
		t.event(EventDropped, t.party(who, nil), byte(cause), topic, t.o.Reasons.OfDrop(cause).Text)
	}
}
