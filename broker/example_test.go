package broker_test

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"time"

	paho "github.com/eclipse/paho.mqtt.golang"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/store"
)

// A broker that starts, and stops again.
func Example() {
	b, err := broker.New(broker.Options{})
	if err != nil {
		fmt.Println(err)
		return
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		fmt.Println(err)
		return
	}
	served := make(chan error, 1)
	go func() { served <- b.Serve(l) }()

	// Clients get five seconds to read what is still on its way to them.
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	err = b.Shutdown(ctx)
	fmt.Println("Shutdown:", err)
	fmt.Println("Serve:", <-served)
	// Output:
	// Shutdown: <nil>
	// Serve: broker: closed
}

// A broker on a Unix socket, whose listener has its own name and limits.
func ExampleBroker_ServeListener() {
	b, err := broker.New(broker.Options{})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer func() { _ = b.Shutdown(context.Background()) }()
	dir, err := os.MkdirTemp("", "unio")
	if err != nil {
		fmt.Println(err)
		return
	}
	defer os.RemoveAll(dir)
	path := filepath.Join(dir, "mqtt.sock")

	l, err := net.Listen("unix", path)
	if err != nil {
		fmt.Println(err)
		return
	}
	options := broker.ListenerOptions{Name: "local", MaxConnections: 10}
	go func() { _ = b.ServeListener(l, options) }()

	client := paho.NewClient(paho.NewClientOptions().AddBroker("unix://" + path).
		SetClientID("kitchen"))
	client.Connect().Wait()
	defer client.Disconnect(0)
	client.Publish("kitchen/light", 1, false, "on").Wait()
	for _, c := range b.Clients() {
		fmt.Println(c.ID, "uses the listener", c.Listener)
	}
	// Output: kitchen uses the listener local
}

// A function that gets the messages of a filter.
func ExampleBroker_Subscribe() {
	b, err := broker.New(broker.Options{})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer func() { _ = b.Shutdown(context.Background()) }()

	readings := make(chan string, 1)
	unsubscribe, err := b.Subscribe("rooms/#", func(m *store.Message) {
		readings <- m.Topic + " " + string(m.Payload)
	})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer unsubscribe()

	err = b.Publish(&store.Message{Topic: "rooms/kitchen", Payload: []byte("21.5")})
	if err != nil {
		fmt.Println(err)
		return
	}
	fmt.Println(<-readings)
	// Output: rooms/kitchen 21.5
}

// A program that subscribes and publishes without a network connection.
func ExampleBroker_Consume() {
	ctx := context.Background()
	b, err := broker.New(broker.Options{})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer func() { _ = b.Shutdown(ctx) }()

	consumer, err := b.Consume(ctx, broker.MailboxOptions{
		ID: "$service/display", Filters: []store.Subscription{{Filter: "rooms/#"}},
	})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer consumer.Close(true)

	err = b.Publish(&store.Message{Topic: "rooms/kitchen", Payload: []byte("21.5")})
	if err != nil {
		fmt.Println(err)
		return
	}

	<-consumer.Ready()
	for _, d := range consumer.Next(make([]store.Delivery, 0, 100)) {
		fmt.Println(d.Message.Topic, string(d.Message.Payload))
	}
	// Output: rooms/kitchen 21.5
}
