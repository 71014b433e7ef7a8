package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// jetStream is a NATS server with the file stream s, of the subjects plant.>, which syncs each
// message. It is used through its own protocol.
type jetStream struct {
	server
	conn   *nats.Conn
	stream jetstream.Stream
}

func (j *jetStream) start(ctx context.Context, s *settings) error {
	program, err := exec.Command("go", "tool", "-C", "bench/peers", "-n", "nats-server").Output()
	if err != nil {
		return fmt.Errorf("build nats-server: %w", err)
	}
	if err := j.prepare(s.dir); err != nil {
		return err
	}
	file := filepath.Join(j.dir, "nats.conf")
	conf := fmt.Sprintf("listen: %s\njetstream {\n store_dir: %q\n sync_interval: always\n}\n",
		j.address(), j.dir)
	if err := os.WriteFile(file, []byte(conf), 0o600); err != nil {
		return err
	}
	if err := j.launch(exec.Command(strings.TrimSpace(string(program)), "-c", file)); err != nil {
		return err
	}
	conn, js, err := j.connect()
	if err != nil {
		return err
	}
	j.conn = conn
	j.stream, err = js.CreateStream(ctx, jetstream.StreamConfig{
		Name: "s", Subjects: []string{"plant.>"}, Storage: jetstream.FileStorage,
	})
	return err
}

func (j *jetStream) connect() (*nats.Conn, jetstream.JetStream, error) {
	conn, err := nats.Connect("nats://"+j.address(), nats.NoReconnect())
	if err != nil {
		return nil, nil, err
	}
	js, err := jetstream.New(conn)
	return conn, js, err
}

// append is like unio.append with a window of one message.
func (j *jetStream) append(ctx context.Context, more func() bool) (int64, error) {
	return together(func(number int) (n int64, _ error) {
		conn, js, err := j.connect()
		if err != nil {
			return 0, err
		}
		defer conn.Close()
		for ; more(); n++ {
			if _, err := js.Publish(ctx, fmt.Sprint("plant.", number), newPayload()); err != nil {
				return n, err
			}
		}
		return n, nil
	})
}

// replay is like unio.replay, with a pull consumer whose state is in memory. At QoS 1 it
// acknowledges each message.
func (j *jetStream) replay(ctx context.Context, qos byte, n int64) error {
	o := jetstream.ConsumerConfig{AckPolicy: jetstream.AckNonePolicy, MemoryStorage: true}
	if qos > 0 {
		o.AckPolicy = jetstream.AckExplicitPolicy
	}
	consumer, err := j.stream.CreateConsumer(ctx, o)
	if err != nil {
		return err
	}
	got, done := int64(0), make(chan struct{})
	running, err := consumer.Consume(func(m jetstream.Msg) {
		if qos > 0 {
			_ = m.Ack() // Without it the replay would not end.
		}
		got++
		if got == n {
			close(done)
		}
	})
	if err != nil {
		return err
	}
	defer running.Stop()
	return await(ctx, done)
}
