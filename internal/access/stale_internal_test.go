package access

import (
	"errors"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/lib/clock"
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
	a.checkFiles() // The watcher does this each second.
	if !refusalHasHint() {
		t.Error("the refusal lacks what the watcher has found")
	}
}

// hangingVolume holds up each check of a file while hangs is set, until thaw is closed.
type hangingVolume struct {
	files.Alone
	hangs atomic.Bool
	held  atomic.Int64
	thaw  chan struct{}
}

func (v *hangingVolume) Read(string) ([]byte, bool) {
	if v.hangs.Load() {
		v.held.Add(1)
		<-v.thaw
	}
	return nil, false
}

// TestOnlyTheWatcherWaitsForAVolumeThatHangs runs in virtual time, where a call that waits for the
// volume is a deadlock.
func TestOnlyTheWatcherWaitsForAVolumeThatHangs(t *testing.T) {
	t.Parallel()
	path := testenv.WriteFile(t, filepath.Join(t.TempDir(), "passwd"), "")
	synctest.Test(t, func(t *testing.T) {
		cfg := config.Default()
		cfg.Listeners = []config.Listener{{Port: 1883}}
		cfg.Listeners[0].PasswordFile = path
		volume := &hangingVolume{thaw: make(chan struct{})}
		defer close(volume.thaw)
		a := Check(volume)
		prepared, err := a.Prepare(cfg)
		if err != nil {
			t.Fatal(err)
		}
		prepared.Use()
		if err := a.Start(); err != nil {
			t.Fatal(err)
		}
		expectProblems := func(after time.Duration, want string) {
			t.Helper()
			clock.Sleep(t.Context(), after)
			got := strings.Join(append(a.StaleFiles(), a.HiddenFiles()...), "\n")
			if before, _, _ := strings.Cut(got, ","); before != want {
				t.Errorf("the problems are %q, want %q", got, want)
			}
		}

		volume.hangs.Store(true)
		expectProblems(2*time.Second, "")
		expectProblems(time.Minute, "the volume of "+path+" does not respond")
		if _, err := a.Prepare(cfg); !errors.Is(err, ErrVolumeHangs) {
			t.Errorf("a reload gives %v", err)
		}
		change := a.QueueUserChange(path, func(*auth.Editor) error { return nil })
		if _, err := a.ChangeUsers(change); !errors.Is(err, ErrVolumeHangs) {
			t.Errorf("a change of users gives %v", err)
		}
		if n := volume.held.Load(); n != 1 {
			t.Errorf("%d calls wait for the volume", n)
		}
		volume.hangs.Store(false)
		volume.thaw <- struct{}{}
		expectProblems(time.Second, "")

		volume.hangs.Store(true)
		expectProblems(2*time.Second, "")
		if err := a.Close(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

// TestAChangeAtTheBeginningOfAHangIsRefused runs no watcher, which would not have noticed yet.
func TestAChangeAtTheBeginningOfAHangIsRefused(t *testing.T) {
	t.Parallel()
	path := testenv.WriteFile(t, filepath.Join(t.TempDir(), "passwd"), "")
	synctest.Test(t, func(t *testing.T) {
		cfg := config.Default()
		cfg.Listeners = []config.Listener{{Port: 1883}}
		cfg.Listeners[0].PasswordFile = path
		volume := &hangingVolume{thaw: make(chan struct{})}
		a := Check(volume)
		prepared, err := a.Prepare(cfg)
		if err != nil {
			t.Fatal(err)
		}
		prepared.Use()
		t.Cleanup(a.Authenticator.Close)

		volume.hangs.Store(true)
		for range 3 {
			if _, err := a.Prepare(cfg); !errors.Is(err, ErrVolumeHangs) {
				t.Errorf("a reload gives %v", err)
			}
		}
		if n := volume.held.Load(); n != 1 {
			t.Errorf("%d calls wait for the volume", n)
		}
		volume.hangs.Store(false)
		close(volume.thaw)
		synctest.Wait()
		if err := a.awaitVolumes(); err != nil {
			t.Errorf("after the hang: %v", err)
		}
	})
}
