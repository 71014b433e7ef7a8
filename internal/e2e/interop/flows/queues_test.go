//go:build e2e && unix

package flows

import (
	"context"
	"fmt"
	"strings"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	amqp "github.com/rabbitmq/amqp091-go"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/uniomq/unio/internal/testkit/servers"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

// large returns a message that does not shrink much if it is compressed.
func large(size int) []message {
	text := make([]byte, size)
	for i, random := 0, uint32(1); i < size; i++ {
		random = random*1664525 + 1013904223
		text[i] = 'a' + byte(random>>24)%26
	}
	return []message{{"text": string(text)}}
}

// nowhere is a message for a topic, a subject or a queue that does not exist.
var nowhere = []message{{"to": "u"}}

func (w *world) kafka() *target {
	k, err := kfake.NewCluster(kfake.NumBrokers(2), kfake.EnableSASL(),
		kfake.Superuser("SCRAM-SHA-256", "mqtt", servers.Password))
	w.must(err)
	w.t.Cleanup(k.Close)
	w.must(k.CreateTopic("t", 2, map[string]string{"max.message.bytes": "50000"}))
	c, err := kgo.NewClient(kgo.SeedBrokers(k.ListenAddrs()...), kgo.ConsumeTopics("t"),
		kgo.MetadataMinAge(moment),
		kgo.SASL(scram.Auth{User: "mqtt", Pass: servers.Password}.AsSha256Mechanism()))
	w.must(err)
	w.t.Cleanup(c.Close)
	w.secure(k.ListenAddrs()[1])
	var failing *kfake.FaultHandle
	fail := func(err *kerr.Error) func(bool) {
		return func(on bool) {
			if on {
				f := kfake.Fault{Topic: "t", Err: err, Count: -1}
				f.Keys = append(f.Keys, 0) // Produce
				failing = k.Fault(f)
			} else {
				failing.Remove()
			}
		}
	}
	denied := []trouble{{cause: "AUTHORIZATION", set: fail(kerr.TopicAuthorizationFailed)}}
	var got strings.Builder
	var next [2]int64 // by partition: after a change of leader, the consumer may read a log again
	read := func(r *kgo.Record) {
		if r.Offset >= next[r.Partition] {
			next[r.Partition] = r.Offset + 1
			got.Write(r.Value)
		}
	}
	return &target{
		name: "kafka", action: "topic = '${place}'", patient: true,
		connector: "type = 'kafka'\nservers = ['" + w.secure(k.ListenAddrs()[0]) + "']\n" +
			"sasl = 'scram-sha-256'" + login,
		content: func() string {
			ctx, cancel := context.WithTimeout(w.t.Context(), moment)
			defer cancel()
			for ctx.Err() == nil {
				c.PollFetches(ctx).EachRecord(read)
			}
			return got.String()
		},
		bad: append(large(60_000), nowhere...),
		throttles: []trouble{
			{set: fail(kerr.NotEnoughReplicas), met: func() bool { return failing.Hits() > 0 }},
		},
		faults: denied, refusals: denied,
		failovers: []trouble{{met: func() bool { return true }, set: func(on bool) {
			for p := int32(0); on && p < 2; p++ {
				w.must(k.MoveTopicPartition("t", p, 1-k.LeaderFor("t", p)))
			}
		}}},
	}
}

func (w *world) nats() []*target {
	n, err := server.NewServer(&server.Options{
		Host: "127.0.0.1", Port: -1, JetStream: true, StoreDir: w.t.TempDir(), NoSigs: true,
		Username: "mqtt", Password: servers.Password, TLSConfig: w.tls, TLSTimeout: 30,
		MaxPayload: 10_000,
	})
	w.must(err)
	n.Start()
	w.t.Cleanup(n.Shutdown)
	n.ReadyForConnections(testenv.Patience)
	c, err := nats.Connect("", nats.InProcessServer(n), nats.Timeout(testenv.Patience),
		nats.UserInfo("mqtt", servers.Password))
	w.must(err)
	w.t.Cleanup(c.Close)
	js, err := c.JetStream(nats.MaxWait(testenv.Patience))
	w.must(err)
	usual := nats.StreamConfig{Name: "t", MaxMsgSize: 1000, Discard: nats.DiscardNew}
	_, err = js.AddStream(&usual)
	w.must(err)
	changed := func(cause string, change func(*nats.StreamConfig)) []trouble {
		return []trouble{{cause: cause, set: func(on bool) {
			config := usual
			if on {
				change(&config)
			}
			_, err := js.UpdateStream(&config)
			w.must(err)
		}}}
	}
	stored, passed := new(testenv.Buffer), new(testenv.Buffer)
	_, err = js.Subscribe("", func(m *nats.Msg) { _, _ = stored.Write(m.Data) },
		nats.BindStream("t"))
	w.must(err)
	_, err = c.Subscribe("core", func(m *nats.Msg) { _, _ = passed.Write(m.Data) })
	w.must(err)
	// Two addresses lead to the server, but only one at a time.
	old, next := n.Addr().String(), fmt.Sprint("127.0.0.1:", testenv.FreePort(w.t))
	w.routes.Store(next, "")
	failovers := []trouble{{met: func() bool { return true }, set: func(on bool) {
		if on {
			w.routes.Store(next, old)
			w.routes.Store(old, "")
			w.drop(old)
		}
	}}}
	to := connector("nats", "nats://"+old+",nats://"+next) + login
	return []*target{
		{
			name: "nats", connector: to, action: "subject = 'core'", content: passed.String,
			bad: large(20_000), failovers: failovers,
		},
		{
			name: "jetstream", connector: to, action: "subject = '${place}'\njetstream = true",
			content: stored.String, bad: large(2000), doubtful: nowhere, failovers: failovers,
			throttles: changed("maximum messages", func(c *nats.StreamConfig) { c.MaxMsgs = 1 }),
			faults: changed("no response",
				func(c *nats.StreamConfig) { c.Subjects = []string{"other"} }),
		},
	}
}

func (w *world) rabbitMQ() []*target {
	w.t.Setenv("RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS", "-rabbit max_message_size 1000")
	host := w.hostOf(servers.RabbitMQ(w.t))
	var c *amqp.Connection
	testenv.Eventually(w.t, func() (err error) { // the server listens before it can answer
		c, err = amqp.Dial("amqp://" + host)
		return err
	})
	w.t.Cleanup(func() { _ = c.Close() })
	ch, err := c.Channel()
	w.must(err)
	_, err = ch.QueueDeclare("full", true, false, false, false,
		amqp.Table{"x-max-length": 0, "x-overflow": "reject-publish"})
	w.must(err)
	fixed, varying := w.queue(ch, "fixed", "fixed"), w.queue(ch, "t", "${place}")
	fixed.name, fixed.bad = "rabbitmq", large(2000)
	varying.name, varying.bad = "rabbitmq-template", nowhere
	// Between two bindings no queue takes a message, and with a template that is its fault.
	varying.throttles, varying.faults, varying.refusals = nil, nil, varying.faults
	fixed.connector = connector("amqp", "amqps://guest@"+w.secure(host)) +
		"\npassword_file = 'DIR/guest'"
	varying.connector = fixed.connector
	// A connector has one address. Behind it a load balancer ends the connections to a lost node.
	fixed.failovers = []trouble{{met: func() bool { return true }, set: func(on bool) {
		if on {
			w.drop(host)
		}
	}}}
	return []*target{fixed, varying}
}

// queue returns the target for a queue of RabbitMQ, whose name the routing key gives.
func (w *world) queue(ch *amqp.Channel, name, key string) *target {
	const exchange = "amq.direct"
	_, err := ch.QueueDeclare(name, true, false, false, false, nil)
	w.must(err)
	w.must(ch.QueueBind(name, name, exchange, false, nil))
	all, err := ch.Consume(name, "", true, false, false, false, nil)
	w.must(err)
	got := new(testenv.Buffer)
	go func() {
		for m := range all {
			_, _ = got.Write(m.Body)
		}
	}()
	unbound := func(on bool) {
		if on {
			w.must(ch.QueueUnbind(name, name, exchange, nil))
		} else {
			w.must(ch.QueueBind(name, name, exchange, false, nil))
		}
	}
	full := func(on bool) { // a message that reached both queues would be refused, and yet be there
		if on {
			unbound(true)
			w.must(ch.QueueBind("full", name, exchange, false, nil))
		} else {
			w.must(ch.QueueUnbind("full", name, exchange, nil))
			unbound(false)
		}
	}
	return &target{
		action: "exchange = '" + exchange + "'\nrouting_key = '" + key + "'", content: got.String,
		throttles: []trouble{{cause: "may be full", set: full}},
		faults:    []trouble{{cause: "no queue takes", set: unbound}},
	}
}
