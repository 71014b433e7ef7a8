package broker_test

import (
	"errors"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/mqtt"
)

func TestNoClientOrOperatorTakesAParkedMailbox(t *testing.T) {
	t.Parallel()
	b, l := serve(t, broker.Options{})
	openAndClose := func() {
		c, err := b.Consume(t.Context(), broker.MailboxOptions{ID: "cloud", Stored: true})
		if err != nil {
			t.Fatal(err)
		}
		c.Close(false)
	}
	openAndClose()
	session, _ := b.Session("cloud", "")
	if err := session.Park(); err != nil {
		t.Fatal(err)
	}
	hello := mqtt.Connect{Version: mqtt.V5, ClientID: "cloud", CleanStart: true}
	if _, ack := connect(t, l, hello); ack.Reason != mqtt.ClientIdentifierNotValid {
		t.Errorf("a client with its id gets %v", ack.Reason)
	}
	if _, err := session.Unsubscribe("a"); !errors.Is(err, broker.ErrMailboxInUse) {
		t.Errorf("an operator gets %v", err)
	}
	openAndClose()
	if session.Parked() {
		t.Error("it is still parked after it was opened")
	}
}
