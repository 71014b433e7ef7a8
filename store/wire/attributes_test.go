package wire_test

import (
	"testing"

	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/wire"
)

// To earlier releases the attributes are the end of the listener's name.
func TestAttributesNeedNoNewFormat(t *testing.T) {
	t.Parallel()
	m := &store.Message{Topic: "t", Listener: "l", Payload: []byte("p")}
	m.SetAttributes("{}")
	const want = "\x00\x00\x01\x00\x00\x0f\x00tl\x00attributes:{}p"
	if got := wire.AppendMessage(nil, m); string(got) != want {
		t.Errorf("got %q", got)
	}
	got := (&wire.Decoder{P: []byte(want)}).Message()
	if got.ListenerName() != "l" || got.Attributes() != "{}" {
		t.Errorf("got %+v", got)
	}
	var tx store.Tx
	if tx.Retain(m); tx.Commands[0].Delivery.Message.Listener != "l" || m.Attributes() == "" {
		t.Error("only the retained message must lose the attributes")
	}
}
