package main

import (
	"context"
	"testing"

	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

func TestEmbeddedBrokerGreetsAndStops(t *testing.T) {
	t.Parallel()
	l := testenv.Listen(t)
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- run(ctx, l) }()

	c := servertest.MustConnect(t, l.Addr(),
		mqtt.Connect{Version: mqtt.V311, CleanStart: true, ClientID: "reader"})
	c.Subscribe("room/#", 0)
	greeting := c.Message()
	if string(greeting.Topic) != "room/hello" || string(greeting.Payload) != "hello" {
		t.Errorf("greeting %s: %s, want room/hello: hello", greeting.Topic, greeting.Payload)
	}
	cancel()
	if err := <-ended; err != nil {
		t.Errorf("run: %v", err)
	}
}
