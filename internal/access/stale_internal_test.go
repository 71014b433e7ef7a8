package access

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

// TestALoginTouchesNoFile changes the password file while no watcher runs. A login could only know
// of that by a system call, which keeps a thread for as long as the volume hangs.
func TestALoginTouchesNoFile(t *testing.T) {
	t.Parallel()
	path := testenv.WriteFile(t, filepath.Join(t.TempDir(), "passwd"), "")
	cfg := config.Default()
	cfg.Listeners = []config.Listener{{Port: 1883}}
	cfg.Listeners[0].PasswordFile = path
	a := Check(files.Alone{})
	prepared, err := a.Prepare(cfg)
	if err != nil {
		t.Fatal(err)
	}
	prepared.Use()
	t.Cleanup(a.Authenticator.Close)
	refusalHasHint := func() bool {
		c := &broker.Client{Listener: cfg.Listeners[0].Name(), Username: "ann", HasUsername: true}
		err := a.Authenticator.Authenticate(t.Context(), c, []byte("secret"))
		if err == nil {
			t.Fatal("an unknown user has logged in")
		}
		return strings.Contains(err.Error(), staleHint)
	}

	testenv.WriteFile(t, path, "# changed")
	if refusalHasHint() {
		t.Error("the login has looked at the file")
	}
	a.StaleFiles() // The watcher does this each second.
	if !refusalHasHint() {
		t.Error("the refusal lacks what the watcher has found")
	}
}
