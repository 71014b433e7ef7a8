package queue

import (
	"bytes"
	"fmt"
	"reflect"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/stream/catalog"
	"github.com/uniomq/unio/internal/testkit/golden"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

func TestADeadLetterKeepsItsFormat(t *testing.T) {
	t.Parallel()
	var p mqtt.Properties
	p.AddUser("topic", "of the publisher")
	p.SetContentType("text/plain")
	m := &store.Message{
		Topic: "$tenant/acme/jobs/a", Payload: []byte("job"), Properties: p.AppendForwarded(nil),
		QoS: 1, ClientID: "client", Username: "user", Accepted: 1000, Expires: 9000,
	}
	q := &catalog.Queue{Entry: catalog.Entry{Tenant: "acme", Name: "work", Generation: 7}}
	letter, err := sealLetter(deadTopic(q), m, 3, "a cause", time.UnixMilli(2000))
	if err != nil {
		t.Fatal(err)
	}
	now := fmt.Appendf(nil, "%s\n%s\n%q\n%q\n", letter.Topic, retryTopic(q), letter.Payload,
		letter.Properties)
	if was := golden.Read(t, "letter-1.txt", now); !bytes.Equal(was, now) {
		t.Errorf("got %s, want %s", now, was)
	}
	opened, head, err := openLetter(letter)
	if err != nil || !reflect.DeepEqual(opened, m) || head.Attempts != 3 ||
		head.Cause != "a cause" {
		t.Errorf("got %+v, %+v, %v", opened, head, err)
	}
	if _, _, err := openLetter(m); err == nil {
		t.Error("an ordinary message passes for a dead letter")
	}
}
