package integration_test

import (
	"crypto/rand"
	"slices"
	"testing"

	"github.com/uniomq/unio/internal/lib/keyring"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

// keys returns what the node has in its flow_key_file.
func (m *machine) keys() []string {
	m.t.Helper()
	keys, err := keyring.Read(m.config().FlowKey())
	if err != nil {
		m.t.Fatal(err)
	}
	return keys
}

// createAccessKey creates an access key, and returns the keys that its secret may need.
func (m *machine) createAccessKey() []string {
	m.t.Helper()
	testenv.Eventually(m.t, func() error {
		return m.try("POST", "/thing-keys", map[string]any{"name": "test", "admin": true}, nil)
	})
	keys := m.keys()
	if len(keys) == 0 {
		m.t.Fatal("the secret is not encrypted")
	}
	return keys
}

func TestANodeThatJoinsHasTheKeysOfAccessKeys(t *testing.T) {
	t.Parallel()
	a := newMachine(t, "", "")
	b := newMachine(t, a.address(), "")
	a.lines, b.lines = []string{"things true"}, []string{"things true"}
	a.start()
	want := a.createAccessKey()
	b.start()
	if got := b.keys(); !slices.Equal(got, want) {
		t.Errorf("the new node has the keys %q, want %q", got, want)
	}
}

func TestANodeThatWasDownHasTheKeysOfAccessKeys(t *testing.T) {
	t.Parallel()
	a, b, c := trio(t, "", "things true")
	c.stop()
	want := a.createAccessKey()
	c.start()
	if got := c.keys(); !slices.Equal(got, want) {
		t.Errorf("the node has the keys %q, want %q", got, want)
	}

	// After a restore, an operator puts a key back on one node.
	restored := rand.Text() + rand.Text()
	servertest.Write(t, b.config().FlowKey(), want[0]+"\n"+restored+"\n")
	testenv.Until(t, "all nodes have the restored key", func() bool {
		return slices.Contains(a.keys(), restored) && slices.Contains(c.keys(), restored)
	})
}
