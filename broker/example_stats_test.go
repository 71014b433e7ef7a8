package broker_test

import (
	"context"
	"fmt"
	"log/slog"
	"net"

	paho "github.com/eclipse/paho.mqtt.golang"

	"github.com/uniomq/unio/broker"
)

// A broker that logs refused clients and dropped messages, and whose counters the program reads.
func ExampleBroker_Stats() {
	b, err := broker.New(broker.Options{Events: broker.Events{
		Refused: func(c *broker.Client, cause error) {
			slog.Warn("client refused", slog.String("client", c.ID), slog.Any("error", cause))
		},
		Dropped: func(clientID string, cause broker.DropCause, _ string) {
			slog.Warn("message dropped", slog.String("client", clientID), slog.Any("cause", cause))
		},
	}})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer func() { _ = b.Shutdown(context.Background()) }()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		fmt.Println(err)
		return
	}
	go func() { _ = b.Serve(l) }()

	client := paho.NewClient(paho.NewClientOptions().AddBroker("tcp://" + l.Addr().String()))
	client.Connect().Wait()
	defer client.Disconnect(0)
	client.Subscribe("rooms/#", 1, nil).Wait()

	stats := b.Stats()
	fmt.Println("clients:", stats.Connections, "subscriptions:", stats.Subscriptions)
	// Output: clients: 1 subscriptions: 1
}
