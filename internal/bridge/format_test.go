package bridge

import (
	"fmt"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/internal/testkit/golden"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/memory"
)

func TestMailboxesKeepTheirFormat(t *testing.T) {
	s := memory.New()
	if err := s.Start(func([]any) {}, store.Recovery{}); err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	if err := remember(s, "local.cloud", "cloud", true); err != nil {
		t.Fatal(err)
	}
	value, _, err := s.Get(table, "local.cloud")
	now := fmt.Sprintf("%s local.cloud %s\n", table, value)
	was := golden.Read(t, fmt.Sprintf("mailboxes-%d.txt", nameVersion), []byte(now))
	if err != nil || string(was) != now {
		t.Errorf("got %q, %v; want %q", now, err, was)
	}
}

func TestBridgesOfTheAPIKeepTheirFormat(t *testing.T) {
	golden.Document(t, "bridges", format.Console, func(text []byte) ([]byte, error) {
		m, err := managedJSON.Decode(text)
		if err != nil {
			return nil, err
		}
		d, _ := m.Bridges["cloud"].open("cloud", []string{strings.Repeat("k", 32)})
		if b, err := d.compile("cloud", nil, false); err != nil || b.RemotePassword != "secret" ||
			b.LocalClientID != "local.console.cloud" {
			t.Errorf("got %+v, %v", b, err)
		}
		return format.Console.Marshal(m)
	})
}

func TestFormerTopicsKeepTheirFormat(t *testing.T) {
	golden.Document(t, "topics", format.BridgeTopics, func(text []byte) ([]byte, error) {
		var all outLines
		if err := format.BridgeTopics.Unmarshal(text, &all); err != nil {
			return nil, err
		}
		return format.BridgeTopics.Marshal(all)
	})
}
