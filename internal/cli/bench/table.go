package bench

import (
	"fmt"
	"strings"

	"github.com/uniomq/unio/mqtt"
)

// The table of topics has a topic for each number below ten million, such as PREFIX/s07/d0000407/t
// for 407. The number after s is the remainder of a division by
// 100. All topics have the same length, so a publisher only writes other digits into its prepared
//      packet.

// tableTopic returns topic i of the table, and the offset of its first digit.
func tableTopic(prefix string, i int) (topic string, digits int) {
	return fmt.Sprintf("%s/s%02d/d%07d/t", prefix, i%100, i), len(prefix) + 2
}

// putTableDigits writes the digits of topic i. p begins at the offset that tableTopic returns.
func putTableDigits(p []byte, i int) {
	p[0], p[1] = byte('0'+i/10%10), byte('0'+i%10)
	for at := 10; at >= 4; at-- { // after "07/d"
		p[at] = byte('0' + i%10)
		i /= 10
	}
}

// tableFilter returns a filter that matches topic i and no other topic of the table.
func tableFilter(prefix string, i int, mix string) string {
	if mix == MixMixed {
		mix = [...]string{MixExact, MixPlus, MixExact, MixHash}[i%4]
	}
	topic, _ := tableTopic(prefix, i)
	switch stem := strings.TrimSuffix(topic, "/t"); mix {
	case MixPlus:
		return stem + "/+"
	case MixHash:
		return stem + "/#"
	}
	return topic
}

// wildcards runs the scenario wildcards. Each subscriber has a part of the filters, and the
// publishers send to all topics of the table.
func (r *runner) wildcards() error {
	books := r.shareBooks()
	r.subscribers = make([]*subscriber, r.o.Subscribers)
	err := r.each(r.o.Subscribers, connectingAtOnce, func(i int) error {
		s, err := r.newSubscriber(i, 0, r.o.Publishers, books[i],
			client{clean: true, stored: r.o.Stored})
		if err == nil {
			r.keep(s.conn)
			r.subscribers[i] = s
		}
		return err
	})
	if err != nil {
		return err
	}
	err = r.phase(phaseSubscribe, func() (measured, error) {
		err := r.each(r.o.Subscribers, r.o.Subscribers, func(i int) error {
			return r.subscribeTable(r.subscribers[i], i)
		})
		return measured{count: r.o.Filters, unit: perSubscription}, err
	})
	if err != nil {
		return err
	}
	if err := r.addTablePublishers(); err != nil {
		return err
	}
	for _, p := range r.publishers {
		p.copies = 1
		p.index = func(seq uint32) int {
			// consecutive messages go to topics that are far apart in the table
			const scatter = 2_654_435_761
			return int(uint64(seq*scatter+p.number*104_729) * uint64(r.o.Filters) >> 32)
		}
	}
	return r.publish()
}

// addTablePublishers connects publishers for the topics of the table. The caller must set their
// index.
func (r *runner) addTablePublishers() error {
	topic, digits := tableTopic(r.id, 0)
	return r.addPublishers(r.o.Publishers, func(i int) (*publisher, error) {
		return r.newPublisher(i, topic, digits)
	})
}

// subscribeTable subscribes a subscriber to its part of the filters. Each SUBSCRIBE has one filter,
// and several of them are in flight at a time.
func (r *runner) subscribeTable(s *subscriber, number int) error {
	const inFlight = 20
	var out []byte
	for i := number; i < r.o.Filters; {
		out = out[:0]
		sent := 0
		for ; sent < inFlight && i < r.o.Filters; sent++ {
			packet := mqtt.Subscribe{PacketID: uint16(sent + 1), Subscriptions: []mqtt.Subscription{
				{Filter: tableFilter(r.id, i, r.o.Mix), Options: mqtt.SubscribeOptions(r.o.QoS)},
			}}
			out = packet.Append(out, s.version)
			i += r.o.Subscribers
		}
		if err := s.write(out); err != nil {
			return err
		}
		for range sent {
			frame, err := s.next()
			if err != nil {
				return fmt.Errorf("wait for SUBACK: %w", err)
			}
			if err := granted(s.version, frame, r.o.QoS); err != nil {
				return err
			}
		}
		r.operations.Add(int64(sent))
		if err := r.ctx.Err(); err != nil {
			return err
		}
	}
	return nil
}
