package main

import (
	"context"
	"fmt"
	"net"
	"path/filepath"
	"testing"

	"github.com/uniomq/unio/internal/transport/client"
	"github.com/uniomq/unio/mqtt"
)

// The sum goes on after a restart.
func TestMetersAreAddedUp(t *testing.T) {
	t.Parallel()
	folder := filepath.Join(t.TempDir(), "db")
	for life := range 2 {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error, 1)
		go func() { ended <- run(ctx, l, folder) }()
		nc, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		got := make(chan string, 10)
		c, err := client.Connect(t.Context(), nc, client.Options{
			Connect:   mqtt.Connect{Version: mqtt.V5, CleanStart: true},
			OnPublish: func(p *mqtt.Publish) { got <- string(p.Payload) },
		})
		if err != nil {
			t.Fatal(err)
		}
		const newOnes = 2 << 4 // no retained messages
		_, err = c.Subscribe(t.Context(), &mqtt.Subscribe{
			Subscriptions: []mqtt.Subscription{{Filter: "totals/water", Options: 1 | newOnes}},
		})
		if err != nil {
			t.Fatal(err)
		}
		for n := 1; n <= 3; n++ {
			_, err := c.Publish(t.Context(),
				&mqtt.Publish{Topic: []byte("meters/water"), Payload: []byte("5"), QoS: 1})
			if err != nil {
				t.Fatal(err)
			}
			if sum, want := <-got, fmt.Sprint(15*life+5*n); sum != want {
				t.Errorf("the sum is %s, want %s", sum, want)
			}
		}
		_ = c.Close()
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	}
}
