package flow

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/uniomq/unio/internal/flow/flowfile"
	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/internal/lib/keyring"
	"github.com/uniomq/unio/internal/testkit/golden"
	"github.com/uniomq/unio/store"
)

func TestFlowsOfTheAPIKeepTheirFormat(t *testing.T) {
	golden.Document(t, "flows", managedVersion, func(text []byte) ([]byte, error) {
		m, err := managedJSON.Decode(text)
		if err != nil {
			return nil, err
		}
		return m.opened(goldenKeys(t)).encode()
	})
}

func goldenKeys(t *testing.T) []string {
	keys, err := keyring.Read("testdata/flows-2.key")
	if err != nil {
		t.Fatal(err)
	}
	return keys
}

func TestSealedConnectorsStayReadable(t *testing.T) {
	m, err := managedJSON.Decode(golden.Read(t, "flows-2.json", nil))
	if err != nil {
		t.Fatal(err)
	}
	if got := m.opened(goldenKeys(t)).Connectors["web"]; got["token"] != "secret" {
		t.Errorf("got %v", got)
	}
	m.Sealed["renamed"] = m.Sealed["web"]
	if got := m.opened(goldenKeys(t)).locked(); !slices.Equal(got, []string{"renamed"}) {
		t.Errorf("locked are %v", got)
	}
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
		table, nameLength, clusterMark, mailboxIDs, deadTopics, retryTopics, managedTable, Document)
	name := fmt.Sprintf("mailboxes-%d.txt", nameVersion)
	if was := string(golden.Read(t, name, []byte(now))); was != now {
		t.Errorf("got\n%swant\n%s", now, was)
	}
	if err := checkName("id", []byte(`{"version":2}`)); !errors.Is(err, format.ErrNewer) {
		t.Errorf("a later version: %v", err)
	}
}

func TestSchemasAndValidationsStayReadable(t *testing.T) {
	was := golden.Read(t, "flows-2-schemas.json", nil)
	m, err := managedJSON.Decode(was)
	if err != nil {
		t.Fatal(err)
	}
	if now, err := m.encode(); err != nil || !bytes.Equal(now, bytes.TrimSpace(was)) {
		t.Errorf("it is written as %s: %v", now, err)
	}
}

// An earlier release would run the flow of a tenant on the topics of the broker.
func TestFlowsOfTenantsNeedVersion2(t *testing.T) {
	was := golden.Read(t, "flows-2-tenants.json", nil)
	m, err := managedJSON.Decode(was)
	if err != nil || m.itemsOf("acme") != 1 {
		t.Fatal(m, err)
	}
	if now, err := m.encode(); err != nil || !bytes.Equal(now, bytes.TrimSpace(was)) {
		t.Errorf("it is written as %s: %v", now, err)
	}
}

// An earlier release would drop the rules with its next change, and run the disabled ones.
func TestTopicRulesNeedVersion3(t *testing.T) {
	was := golden.Read(t, "flows-3-rules.json", nil)
	m, err := managedJSON.Decode(was)
	if err != nil || m.stateOfRule("hot") != "disabled" {
		t.Fatal(m, err)
	}
	if now, err := m.encode(); err != nil || !bytes.Equal(now, bytes.TrimSpace(was)) {
		t.Errorf("it is written as %s: %v", now, err)
	}
}

func TestATenantLearnsNoAddressOfTheNode(t *testing.T) {
	from := &source{File: new(flowfile.File), tenant: "acme"}
	for text, want := range map[string]string{
		"read tcp [::1]:5000->[::2]:80: reset":  "read tcp [::2]:80: reset",
		"lookup x on 10.0.0.2:53: no such host": "lookup x: no such host",
	} {
		if got := from.tell(errors.New(text)).Error(); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestEditsKeepTheirFormat(t *testing.T) {
	golden.Document(t, "edit", format.FlowEdit, func(text []byte) ([]byte, error) {
		var e lastEdit
		if err := format.FlowEdit.Unmarshal(text, &e); err != nil {
			return nil, err
		}
		return format.FlowEdit.Marshal(e)
	})
}

func TestBackfillsKeepTheirFormat(t *testing.T) {
	golden.Document(t, "backfill", format.FlowBackfill, func(text []byte) ([]byte, error) {
		var s backfillState
		if err := format.FlowBackfill.Unmarshal(text, &s); err != nil {
			return nil, err
		}
		return format.FlowBackfill.Marshal(s)
	})
}
