package broker_test

import (
	"testing"
	"testing/synctest"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/mqtt"
)

func TestClientsCannotForgeSysBelowAMountPoint(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, _ := serve(t, broker.Options{})
		acme := listenWith(t, b, broker.ListenerOptions{Name: "acme", MountPoint: "acme/"})
		pub, _ := connect(t, acme, clean("pub"))
		for _, name := range []string{
			"$SYS/broker/version", "$SYS/broker/connection/x/state", "$share/g/t", "$CONTROL/x",
		} {
			if code := pub.publish(name, "x"); code != mqtt.NotAuthorized {
				t.Errorf("%s: %v", name, code)
			}
		}
		p := clean("will")
		p.Will = &mqtt.Will{Topic: "$SYS/broker/version"}
		if _, ack := connect(t, acme, p); ack.Reason == mqtt.Success {
			t.Error("a will to $SYS is accepted")
		}
	})
}

func TestWildcardsDoNotMatchDollarBelowAMountPoint(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, plain := serve(t, broker.Options{})
		acme := listenWith(t, b, broker.ListenerOptions{Name: "acme", MountPoint: "acme/"})
		wild, _ := connect(t, acme, clean("wild"))
		both, _ := connect(t, acme, clean("both"))
		outside, _ := connect(t, plain, clean("outside"))
		pub, _ := connect(t, acme, clean("pub"))
		for _, filter := range []string{"#", "+/x", "$share/g/#"} {
			wild.subscribe(filter)
		}
		both.subscribe("#")
		both.subscribe("$app/+")
		outside.subscribe("acme/#")
		pub.send(&mqtt.Publish{Topic: []byte("$app/x"), Payload: []byte("1"), Retain: true})
		if name := string(both.message().Topic); name != "$app/x" {
			t.Errorf("got %s", name)
		}
		if name := string(outside.message().Topic); name != "acme/$app/x" {
			t.Errorf("got %s outside", name)
		}
		both.quiet()
		wild.subscribe("#") // and the retained message does not come
		wild.quiet()
		wild.subscribe("$app/#")
		if !wild.message().Retain {
			t.Error("the retained message does not come by its name")
		}
	})
}
