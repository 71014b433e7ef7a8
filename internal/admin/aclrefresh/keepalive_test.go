package aclrefresh_test

import (
	"testing"
	"time"

	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/mqtt"
)

func TestOneLongWaitIsNotSilence(t *testing.T) {
	t.Parallel()
	wait := func(string) bool { return clock.Sleep(t.Context(), 3*time.Second) }
	for name, option := range map[string]string{
		"ACL":  aclService(t, wait) + "\nauth_timeout 60",
		"hook": hookService(t, func(payload string) string { wait(payload); return "{}" }),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := servertest.Dial(t, open(t, option).Addrs()[0], mqtt.V5)
			c.Send(&mqtt.Connect{Version: mqtt.V5, KeepAlive: 1},
				&mqtt.Publish{Topic: []byte("a"), QoS: 1, PacketID: 1})
			servertest.Expect[*mqtt.Connack](c)
			servertest.Expect[*mqtt.Ack](c)
			if got := servertest.Expect[*mqtt.Disconnect](c).Reason; got != mqtt.KeepAliveTimeout {
				t.Errorf("silence after the wait ends with %v", got)
			}
		})
	}
}
