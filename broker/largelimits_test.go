package broker_test

import (
	"math"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/mqtt"
)

// TestVeryLargeLimitsRefuseNothing has limits that overflow an int of 32 bits, as they are or
// doubled.
func TestVeryLargeLimitsRefuseNothing(t *testing.T) {
	t.Parallel()
	for name, limits := range map[string]broker.Limits{
		"message size":   {MaxMessageSize: math.MaxUint32},
		"packet size":    {MaxPacketSize: math.MaxUint32, MaxConnectSize: math.MaxUint32},
		"buffered bytes": {MaxBufferedBytes: math.MaxInt32},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			_, l := serve(t, broker.Options{Limits: limits})
			hello := clean("c")
			hello.Will = &mqtt.Will{Topic: "will", Payload: []byte("gone")}
			c, _ := connect(t, l, hello)
			c.subscribe("t")
			c.send(&mqtt.Publish{Topic: []byte("t"), Payload: []byte("hi")})
			if m := c.message(); string(m.Payload) != "hi" {
				t.Errorf("the payload is %q", m.Payload)
			}
		})
	}
}
