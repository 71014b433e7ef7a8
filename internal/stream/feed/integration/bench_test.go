package integration

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"testing"

	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// BenchmarkReplay reads stored messages of 100 bytes at QoS 0. One operation is one message.
func BenchmarkReplay(b *testing.B) {
	const count = 200_000
	s := startSite(b, plant)
	for range count {
		s.check(s.Broker().Publish(&store.Message{
			Topic: "plant/a", Payload: bytes.Repeat([]byte("x"), 100),
		}))
	}
	for _, version := range []mqtt.Version{mqtt.V311, mqtt.V5} {
		b.Run(version.String(), func(b *testing.B) {
			b.ReportAllocs()
			for left := b.N; left > 0; left -= count {
				c := s.connect(mqtt.Connect{Version: version, ClientID: "reader", CleanStart: true})
				c.Subscribe("$s/earliest/plant/#", 0)
				in := bufio.NewReaderSize(c, 256<<10)
				for range min(left, count) {
					s.check(skipPacket(in))
				}
				s.check(c.Close())
			}
		})
	}
}

func skipPacket(in *bufio.Reader) error {
	if _, err := in.ReadByte(); err != nil {
		return err
	}
	size, err := binary.ReadUvarint(in)
	if err != nil {
		return err
	}
	_, err = in.Discard(int(size))
	return err
}
