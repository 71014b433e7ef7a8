package kafka

import (
	"context"
	"encoding/binary"
	"fmt"
	"net"
	"sync"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"

	"github.com/uniomq/unio/internal/flow/sink"
	"github.com/uniomq/unio/internal/lib/limits/readlimit"
)

// The limits for one client of a tenant's connector.
const (
	maxConnections = 64
	maxBrokers     = 128
	maxPartitions  = 1000 // a topic without any counts as one
	// responseBase is how much larger than its request a response without metadata may be.
	responseBase = 4 << 10
)

var (
	errConnections = fmt.Errorf("a tenant's connector has at most %d connections", maxConnections)
	errMetadata    = fmt.Errorf("a tenant's connector uses at most %d brokers and %d partitions",
		maxBrokers, maxPartitions)
)

// footprint counts what a client holds. The library never forgets a broker or a partition, so a
// client that has seen too many is replaced.
type footprint struct {
	mu          sync.Mutex // guards the fields below
	connections int
	brokers     map[int32]bool
	topics      map[string]int // the number of partitions
	partitions  int
}

func newFootprint() *footprint {
	return &footprint{brokers: make(map[int32]bool), topics: make(map[string]int)}
}

// err returns an error once the client has seen too much. f may be nil.
func (f *footprint) err() error {
	if f == nil {
		return nil
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.brokers) > maxBrokers || f.partitions > maxPartitions {
		return errMetadata
	}
	return nil
}

// addTopic counts a topic before the client gets it. f may be nil.
func (f *footprint) addTopic(name string, partitions int) error {
	if err := f.err(); err != nil || f == nil {
		return err
	}
	f.mu.Lock()
	if added := max(partitions, 1) - f.topics[name]; added > 0 {
		f.topics[name] += added
		f.partitions += added
	}
	f.mu.Unlock()
	return f.err()
}

func (f *footprint) addBroker(id int32) error {
	if err := f.err(); err != nil {
		return err
	}
	f.mu.Lock()
	f.brokers[id] = true
	f.mu.Unlock()
	return f.err()
}

// addMetadata counts a response, which begins with the tags of its header if its version has any.
func (f *footprint) addMetadata(version int16, body []byte) error {
	response, rest := kmsg.MetadataResponse{Version: version}, kbin.Reader{Src: body}
	if response.IsFlexible() {
		kmsg.SkipTags(&rest)
	}
	if response.ReadFrom(rest.Src) != nil {
		return readlimit.ErrMalformed
	}
	for _, broker := range response.Brokers {
		if err := f.addBroker(broker.NodeID); err != nil {
			return err
		}
	}
	for _, topic := range response.Topics {
		if topic.Topic == nil {
			continue
		}
		if !sink.KafkaTopic.MatchString(*topic.Topic) {
			return readlimit.ErrMalformed
		}
		if err := f.addTopic(*topic.Topic, len(topic.Partitions)); err != nil {
			return err
		}
	}
	return nil
}

// addConnections changes the number of connections, unless there would be too many.
func (f *footprint) addConnections(n int) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.connections+n > maxConnections {
		return false
	}
	f.connections += n
	return true
}

// dialer returns a Dialer whose connections count for f. metadataBytes limits one response.
func (f *footprint) dialer(dial sink.Dialer, metadataBytes int64) sink.Dialer {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		if !f.addConnections(1) {
			return nil, errConnections
		}
		release := sync.OnceFunc(func() { f.addConnections(-1) })
		socket, err := dial(ctx, network, address)
		if err != nil {
			release()
			return nil, err
		}
		c := &conn{of: f, release: release}
		c.Conn = readlimit.NewConn(socket, metadataBytes, c.frame)
		return c, nil
	}
}

// conn is a connection of a tenant's connector.
type conn struct {
	*readlimit.Conn
	of      *footprint
	release func()

	mu      sync.Mutex
	pending []request // the responses come in this order; mu guards it
}

type request struct {
	key     kmsg.Key
	version int16
	size    int
}

// Write notes a request. The library writes each one whole: its size, key and version come first.
func (c *conn) Write(p []byte) (int, error) {
	r := kbin.Reader{Src: p}
	r.Int32()
	sent := request{key: kmsg.Key(r.Int16()), version: r.Int16(), size: len(p)}
	c.mu.Lock()
	c.pending = append(c.pending, sent)
	c.mu.Unlock()
	return c.Conn.Write(p)
}

func (c *conn) Close() error {
	c.release()
	return c.Conn.Close()
}

// answered returns the oldest request without a response.
func (c *conn) answered() (oldest request) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.pending) > 0 {
		oldest, c.pending = c.pending[0], c.pending[1:]
	}
	return oldest
}

// frame is a readlimit.Framing. The library closes a connection after a timeout.
func (c *conn) frame(r *readlimit.Reader) (int, error) {
	const sizeBytes, headerSize = 4, 8
	header, err := r.Peek(sizeBytes)
	if err != nil {
		return 0, err
	}
	length := sizeBytes + int(int32(binary.BigEndian.Uint32(header)))
	if length < sizeBytes {
		return 0, readlimit.ErrMalformed
	}
	sent := c.answered()
	if sent.key != kmsg.Metadata {
		if limit := responseBase + sent.size; length > limit {
			return 0, readlimit.TooLarge(int64(limit))
		}
		return length, nil
	}
	response, err := r.Peek(length)
	if err != nil {
		return 0, err
	}
	return length, c.of.addMetadata(sent.version, response[min(headerSize, length):])
}

// boundedSCRAM limits the iterations that a server may ask for.
type boundedSCRAM struct {
	sasl.Mechanism
	iterations int
}

func (m boundedSCRAM) Authenticate(ctx context.Context, host string) (sasl.Session, []byte, error) {
	session, first, err := m.Mechanism.Authenticate(ctx, host)
	return scramSession{session, m.iterations}, first, err
}

type scramSession struct {
	sasl.Session
	iterations int
}

func (s scramSession) Challenge(challenge []byte) (done bool, response []byte, err error) {
	if err := readlimit.SCRAM(challenge, s.iterations); err != nil {
		return false, nil, err
	}
	return s.Session.Challenge(challenge)
}
