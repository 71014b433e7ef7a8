package integration_test

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/disk"
)

// openBroker returns a broker that keeps its data in dir. Shutdown closes the store.
func openBroker(dir string) (*broker.Broker, error) {
	s, err := disk.Open(dir, disk.Options{})
	if err != nil {
		return nil, err
	}
	b, err := broker.New(broker.Options{Store: s})
	if err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return b, nil
}

// A retained message that survives a restart.
func Example_persistence() {
	dir, err := os.MkdirTemp("", "unio")
	if err != nil {
		fmt.Println(err)
		return
	}
	defer os.RemoveAll(dir)

	for _, topic := range []string{"rooms/kitchen", "rooms/cellar"} {
		b, err := openBroker(dir)
		if err != nil {
			fmt.Println(err)
			return
		}
		fmt.Println("retained messages at the start:", b.Stats().Retained)
		err = b.Publish(&store.Message{Topic: topic, Payload: []byte("on"), QoS: 1, Retain: true})
		err = errors.Join(err, b.Shutdown(context.Background()))
		if err != nil {
			fmt.Println(err)
			return
		}
	}
	// Output:
	// retained messages at the start: 0
	// retained messages at the start: 1
}
