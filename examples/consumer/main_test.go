package main

import (
	"context"
	"fmt"
	"path/filepath"
	"testing"

	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

// The sum goes on after a restart.
func TestMetersAreAddedUp(t *testing.T) {
	t.Parallel()
	folder := filepath.Join(t.TempDir(), "db")
	for life := range 2 {
		l := testenv.Listen(t)
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error, 1)
		go func() { ended <- run(ctx, l, folder) }()
		hello := mqtt.Connect{Version: mqtt.V5, CleanStart: true}
		meter, _ := servertest.Connect(t, l.Addr(), hello)
		c, _ := servertest.Connect(t, l.Addr(), hello)
		const newOnes = 2 << 4 // no retained messages
		c.Subscribe("totals/water", 1|newOnes)
		for n := 1; n <= 3; n++ {
			meter.Publish("meters/water", "5", 1)
			if sum, want := string(c.Message().Payload), fmt.Sprint(15*life+5*n); sum != want {
				t.Errorf("the sum is %s, want %s", sum, want)
			}
		}
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	}
}
