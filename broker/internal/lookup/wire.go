package lookup

import (
	"encoding/binary"

	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/wire"
)

// Op is the kind of a Request.
type Op byte

// The kinds of requests.
const (
	Match    Op = 'm' // the messages that match the filter Name, from the position From on
	Get      Op = 'g' // the message of the topic Name, whatever its size
	Branches Op = 'b' // Limit levels below the prefix Name, after From
	Delete   Op = 'd' // Message, if it is still retained
	Restore  Op = 'r' // Message, if its topic has none
)

// A Request is about the retained messages of some shards.
type Request struct {
	Op         Op
	Shards     store.ShardSet
	Name, From string
	Limit      int
	Message    *store.Message
}

// A Page answers a Request. Delete and Restore get an entry if they have changed the topic.
type Page struct {
	Entries []Entry // in the order of topic.Compare
	More    bool
	Next    string // with More: the position of the next page
}

// An Entry is a topic.
type Entry struct {
	Topic   string
	Below   int            // for Branches: how many retained messages are below it
	Serial  uint64         // names the message at its node; 0: there is none
	Message *store.Message // a large one is left out, and fetched by Get

	node uint64
}

// Append encodes the request.
func (r *Request) Append(b []byte) []byte {
	b = append(b, byte(r.Op))
	b = wire.AppendShards(b, &r.Shards)
	b = wire.AppendText(wire.AppendText(b, r.Name), r.From)
	return appendOptional(binary.AppendUvarint(b, uint64(r.Limit)), r.Message)
}

// DecodeRequest reads what Request.Append has written.
func DecodeRequest(p []byte) (r Request, err error) {
	d := &wire.Decoder{P: p}
	r.Op = Op(d.Byte())
	r.Shards = d.Shards()
	r.Name, r.From = d.Text(), d.Text()
	r.Limit, r.Message = int(min(d.Uint(), PageEntries)), readOptional(d)
	return r, d.Err()
}

// Append encodes the page as the answer to op. Except for Get, it leaves out large messages: the
// asking node fetches each of them once, and caches it for all its subscribers.
func (p *Page) Append(b []byte, op Op) []byte {
	b = wire.AppendText(appendBool(b, p.More), p.Next)
	for _, e := range p.Entries {
		if op != Get && e.Message != nil && e.Message.Size() > largeMessage() {
			e.Message = nil
		}
		b = binary.AppendUvarint(wire.AppendText(b, e.Topic), uint64(e.Below))
		b = appendOptional(binary.AppendUvarint(b, e.Serial), e.Message)
	}
	return b
}

func decodePage(b []byte, node uint64) (p Page, err error) {
	d := &wire.Decoder{P: b}
	p.More, p.Next = d.Byte() != 0, d.Text()
	for len(d.P) > 0 {
		p.Entries = append(p.Entries, Entry{
			Topic: d.Text(), Below: int(d.Uint()), Serial: d.Uint(), Message: readOptional(d),
			node: node,
		})
	}
	return p, d.Err()
}

func appendBool(b []byte, v bool) []byte {
	if v {
		return append(b, 1)
	}
	return append(b, 0)
}

func appendOptional(b []byte, m *store.Message) []byte {
	b = appendBool(b, m != nil)
	if m != nil {
		b = wire.AppendSized(b, m)
	}
	return b
}

func readOptional(d *wire.Decoder) *store.Message {
	if d.Byte() == 0 {
		return nil
	}
	return d.Sized()
}
