package handshake

import (
	"bytes"
	"errors"
	"math"
	"net"
	"slices"
	"testing"

	"github.com/uniomq/unio/mqtt"
)

// pipeSource is a Source whose client sends one byte at a time.
type pipeSource struct{ conn net.Conn }

func (s pipeSource) Net() net.Conn { return s.conn }
func (pipeSource) Close(error)     {}

func readerOf(t *testing.T, data []byte, limit uint32) *Reader {
	client, server := net.Pipe()
	t.Cleanup(func() { _ = server.Close() })
	go func() {
		for part := range slices.Chunk(data, 1) {
			_, _ = client.Write(part)
		}
	}()
	budget := &Budget{Limit: func() int { return 1 << 20 }}
	return new(NewReader(pipeSource{server}, budget.Join(pipeSource{server}), limit))
}

func TestThePacketsOfAHandshakeShareOneLimit(t *testing.T) {
	t.Parallel()
	connect := (&mqtt.Connect{ClientID: "c"}).Append(nil, mqtt.V5)
	r := readerOf(t, slices.Concat(connect, connect), uint32(2*len(connect)-1))
	if got, err := r.First(); err != nil || !bytes.Equal(got, connect) {
		t.Fatalf("got %x, %v", got, err)
	}
	if _, err := r.Next(); !errors.Is(err, mqtt.PacketTooLarge) {
		t.Errorf("got %v", err)
	}
}

func TestTheLargestLimitLeavesRoomToRead(t *testing.T) {
	t.Parallel()
	r := readerOf(t, []byte{0x10}, math.MaxUint32)
	if err := r.read(); err != nil || r.bufferSize != firstRead {
		t.Errorf("the buffer has %d bytes, want %d: %v", r.bufferSize, firstRead, err)
	}
}

func TestAnotherProtocolIsRefusedAtItsFirstByte(t *testing.T) {
	t.Parallel()
	if _, err := readerOf(t, []byte("G"), 100).First(); !errors.Is(err, ErrNoConnect) {
		t.Errorf("got %v", err)
	}
}
