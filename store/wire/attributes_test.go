package wire_test

import (
	"reflect"
	"testing"

	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/wire"
)

// To earlier releases the attributes are the end of the listener's name.
func TestAttributesNeedNoNewFormat(t *testing.T) {
	t.Parallel()
	m := &store.Message{Topic: "t", Listener: "l", Attributes: new("{}"), Payload: []byte("p")}
	const want = "\x00\x00\x01\x00\x00\x0f\x00tl\x00attributes:{}p"
	if got := wire.AppendMessage(nil, m); string(got) != want {
		t.Errorf("got %q", got)
	}
	got := (&wire.Decoder{P: []byte(want)}).Message()
	if got.Listener != m.Listener || !reflect.DeepEqual(got.Attributes, m.Attributes) {
		t.Errorf("got %+v", got)
	}
	var tx store.Tx
	if tx.Retain(m); tx.Commands[0].Delivery.Message.Attributes != nil || m.Attributes == nil {
		t.Error("only the retained message must lose the attributes")
	}
}
