package flows

import (
	"errors"
	"fmt"
	"testing"

	"github.com/uniomq/unio/internal/format"
	"github.com/uniomq/unio/internal/format/golden"
	"github.com/uniomq/unio/store"
)

func TestFlowsOfTheAPIKeepTheirFormat(t *testing.T) {
	golden.Document(t, "flows", madeVersion, func(text []byte) ([]byte, error) {
		m, err := parseMade(text)
		if err != nil {
			return nil, err
		}
		return madeVersion.Marshal(m)
	})
}

func TestDeadLettersKeepTheirFormat(t *testing.T) {
	golden.Document(t, "letter", letterVersion, func(text []byte) ([]byte, error) {
		l, err := readLetter(&store.Message{Payload: text})
		if err != nil {
			return nil, err
		}
		return letterVersion.Marshal(l)
	})
}

func TestMailboxesKeepTheirFormat(t *testing.T) {
	now := fmt.Sprintf("table %s\nname %d characters, in a cluster beginning with %c\n"+
		"sessions %s\ndead letters %s\nretries %s\nflows %s %s\n",
		table, nameLength, clusterMark, mailboxIDs, deadTopics, retryTopics, madeTable, Document)
	name := fmt.Sprintf("mailboxes-%d.txt", nameVersion)
	if was := string(golden.Read(t, name, []byte(now))); was != now {
		t.Errorf("got\n%swant\n%s", now, was)
	}
	if err := checkName("id", []byte(`{"version":2}`)); !errors.Is(err, format.ErrNewer) {
		t.Errorf("a later version: %v", err)
	}
}
