package bench

import (
	"fmt"
	"time"
)

// The names of phases.
const (
	phasePublish   = "publish"
	phaseSubscribe = "subscribe"
	phaseStore     = "store"
	phaseSend      = "send"
	phaseQueue     = "queue"
	phaseDrain     = "drain"
	phaseConnect   = "connect"
	phaseHold      = "hold"
	phaseReconnect = "reconnect"
)

// oneToOne runs the scenario one-to-one, with pairs of a publisher and a subscriber.
func (r *runner) oneToOne() error {
	if err := r.pairSubscribers(); err != nil {
		return err
	}
	if err := r.pairPublishers(1); err != nil {
		return err
	}
	return r.publish()
}

func (r *runner) pairTopic(i int) string { return fmt.Sprintf("%s/%d", r.id, i) }

func (r *runner) pairSubscribers() error {
	r.subscribers = make([]*subscriber, r.o.Pairs)
	return r.each(r.o.Pairs, connectingAtOnce, func(i int) error {
		b := &ownBook{first: uint32(i), ledgers: make([]ledger, 1)}
		return r.addSubscriber(i, i, 1, b, r.pairTopic(i))
	})
}

func (r *runner) pairPublishers(copies int) error {
	return r.addPublishers(r.o.Pairs, func(i int) (*publisher, error) {
		p, err := r.newPublisher(i, r.pairTopic(i), -1)
		if err == nil {
			p.copies = copies
		}
		return p, err
	})
}

// addSubscriber connects one subscriber and subscribes it to filters.
func (r *runner) addSubscriber(i, first, publishers int, b book, filters ...string) error {
	s, err := r.newSubscriber(i, first, publishers, b, client{clean: true, stored: r.o.Stored})
	if err != nil {
		return err
	}
	r.keep(s.conn)
	for _, filter := range filters {
		if err := s.subscribe(filter, r.o.QoS); err != nil {
			return err
		}
	}
	r.subscribers[i] = s
	return nil
}

// addPublishers connects n publishers.
func (r *runner) addPublishers(n int, create func(i int) (*publisher, error)) error {
	r.publishers = make([]*publisher, n)
	return r.each(n, connectingAtOnce, func(i int) error {
		p, err := create(i)
		if err != nil {
			return err
		}
		r.keep(p.conn)
		r.publishers[i] = p
		return nil
	})
}

// fan runs the scenarios fan-out and fan-in: every subscriber receives every message.
func (r *runner) fan() error {
	topics := r.topics()
	r.subscribers = make([]*subscriber, r.o.Subscribers)
	err := r.each(r.o.Subscribers, connectingAtOnce, func(i int) error {
		return r.addSubscriber(i, 0, r.o.Publishers,
			&ownBook{ledgers: make([]ledger, r.o.Publishers)}, topics...)
	})
	if err != nil {
		return err
	}
	if err := r.addTopicPublishers(topics, r.o.Subscribers); err != nil {
		return err
	}
	return r.publish()
}

// topics returns the one topic of all publishers or, with Options.OwnTopics, the topic of each.
func (r *runner) topics() []string {
	if !r.o.OwnTopics {
		return []string{r.id + "/all"}
	}
	topics := make([]string, r.o.Publishers)
	for i := range topics {
		topics[i] = r.pairTopic(i)
	}
	return topics
}

// addTopicPublishers connects publishers, which take the topics in turn. copies is how many
// subscribers receive each message.
func (r *runner) addTopicPublishers(topics []string, copies int) error {
	return r.addPublishers(r.o.Publishers, func(i int) (*publisher, error) {
		p, err := r.newPublisher(i, topics[i%len(topics)], -1)
		if err == nil {
			p.copies = copies
		}
		return p, err
	})
}

// shareBooks returns the books for subscribers that share the messages.
func (r *runner) shareBooks() []book {
	p := &pool{ledgers: make([]ledger, r.o.Publishers)}
	books := make([]book, r.o.Subscribers)
	for i := range books {
		books[i] = &shareBook{pool: p, first: i == 0, next: make([]uint32, r.o.Publishers)}
	}
	return books
}

// shared runs the scenario shared: all subscribers are in one shared group.
func (r *runner) shared() error {
	topics, books := r.topics(), r.shareBooks()
	filter := topics[0]
	if r.o.OwnTopics {
		filter = r.id + "/#"
	}
	r.subscribers = make([]*subscriber, r.o.Subscribers)
	err := r.each(r.o.Subscribers, connectingAtOnce, func(i int) error {
		return r.addSubscriber(i, 0, r.o.Publishers, books[i], "$share/bench/"+filter)
	})
	if err != nil {
		return err
	}
	if err := r.addTopicPublishers(topics, 1); err != nil {
		return err
	}
	return r.publish()
}

// publish starts the readers, sends the traffic of the warm-up, and then measures.
func (r *runner) publish() error {
	for _, s := range r.subscribers {
		r.readSubscriber(s)
	}
	for _, p := range r.publishers {
		r.readPublisher(p)
	}
	if err := r.warmUp(func() error { return r.traffic(r.o.WarmUp, 0) }); err != nil {
		return err
	}
	r.delivered.reset()
	r.acknowledged.reset()
	r.lateness.reset()
	sent, received := r.counters()
	var failed error
	err := r.phase(phasePublish, func() (measured, error) {
		// after an error, the report still contains the results so far
		failed = r.traffic(r.o.For, r.o.Messages)
		s, d := r.counters()
		m := measured{published: int(s - sent), delivered: int(d - received), unit: perMessage}
		m.count = m.delivered
		if len(r.subscribers) == 0 || r.o.Scenario == Slow {
			m.count = m.published
		}
		return m, nil
	})
	if err != nil {
		return err
	}
	r.describe()
	return failed
}

// describe adds the latencies to the last phase of the report.
func (r *runner) describe() {
	p := r.report.last()
	p.Latency, p.Acknowledged, p.Lateness =
		r.delivered.latency(), r.acknowledged.latency(), r.lateness.latency()
	if r.o.QoS == 0 {
		p.Acknowledged = nil // these would be the times of PINGRESPs
	}
	if r.o.Size < stampSize && r.paced {
		p.Latency = nil
	}
}

// traffic publishes for the time d or, if messages is not 0, that number of messages. It returns
// when all of them are settled.
func (r *runner) traffic(d time.Duration, messages int) error {
	for _, p := range r.publishers {
		p.base, p.quota = p.seq.Load(), -1
	}
	if r.paced {
		return r.pacedTraffic(d, messages)
	}
	n := len(r.publishers)
	r.expect(n)
	for i, p := range r.publishers {
		if messages > 0 {
			p.quota = messages / n
			if i < messages%n {
				p.quota++
			}
		}
	}
	timeUp := make(<-chan time.Time)
	if messages == 0 {
		timer := time.NewTimer(d)
		defer timer.Stop()
		timeUp = timer.C
	}
	for _, p := range r.publishers {
		p.sendWindow()
	}
	select {
	case <-timeUp:
	case <-r.ctx.Done():
	case <-r.done:
	case <-r.failed:
	}
	r.stopped.Store(true)
	return r.wait()
}

func (r *runner) pacedTraffic(d time.Duration, messages int) error {
	if messages == 0 {
		messages = max(int(d.Seconds()*r.o.Rate), 1)
	}
	units := r.publishers[0].copies
	if r.o.QoS > 0 {
		units++
	}
	r.expect(messages*units + 1)
	r.start = r.now()
	r.wg.Go(func() { r.pace(messages, units) })
	return r.wait()
}

// slow runs the scenario slow, with subscribers that do not read. It measures the publishers. The
// broker may drop or keep the messages for the subscribers.
func (r *runner) slow() error {
	topic := r.id + "/all"
	silent := make([]*subscriber, r.o.Subscribers)
	r.subscribers = silent
	err := r.each(r.o.Subscribers, connectingAtOnce, func(i int) error {
		return r.addSubscriber(i, 0, r.o.Publishers,
			&ownBook{ledgers: make([]ledger, r.o.Publishers)}, topic)
	})
	r.subscribers = nil // no goroutine reads from their connections
	if err != nil {
		return err
	}
	if err := r.addTopicPublishers([]string{topic}, 0); err != nil {
		return err
	}
	for _, p := range r.publishers {
		p.ping = r.o.QoS == 0 && !r.paced
	}
	return r.publish()
}
