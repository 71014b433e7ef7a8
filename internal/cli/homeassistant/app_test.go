package homeassistant

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/testkit/golden"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

// The package integration runs the app against a stand-in for the Supervisor, and
// web/walks/homeassistant.test.mjs shows its console.

func TestTheStateKeepsItsFormat(t *testing.T) {
	t.Parallel()
	golden.Document(t, "app", stateVersion, func(text []byte) ([]byte, error) {
		s, err := readState(testenv.WriteFile(t, filepath.Join(t.TempDir(), "app.json"), text))
		if err != nil {
			return nil, err
		}
		return stateVersion.Marshal(s)
	})
}

func TestWrongOptionsAreNamed(t *testing.T) {
	t.Parallel()
	a := app{root: t.TempDir(), log: io.Discard}
	if err := os.Mkdir(a.data(""), 0o700); err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]string{
		`{"anonymus": true}`:                        "anonymus",
		`{"damaged_store": "repair"}`:               "expected stop, salvage or discard",
		`{"admins": ["a\nallow_anonymous true"]}`:   "line break",
		`{"log_type": ["a\nallow_anonymous true"]}`: "line break",
	} {
		testenv.WriteFile(t, a.data("options.json"), text)
		if _, err := a.prepare(t.Context()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", text, err)
		}
	}
}
