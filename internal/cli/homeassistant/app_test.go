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

// web/walks/homeassistant.test.mjs runs the app against a stand-in for the Supervisor.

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
	a := app{root: t.TempDir()}
	if err := os.Mkdir(a.data(""), 0o700); err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]string{
		`{"anonymus": true}`:                                    "anonymus",
		`{"require_certificate": true}`:                         "needs cafile",
		`{"admins": ["a\nallow_anonymous true"]}`:               "line break",
		`{"logins": [{"username": "addons", "password": "x"}]}`: "reserved",
		`{"logins": [{"username": "lamp"}]}`:                    `"lamp": expected a password`,
	} {
		testenv.WriteFile(t, a.data("options.json"), text)
		if _, err := a.prepare(io.Discard); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", text, err)
		}
	}
}
