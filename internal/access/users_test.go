package access

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/lib/files"
)

// largeFile is a password file in force that is too large to be rewritten at once.
type largeFile struct {
	passwordFiles
	t             *testing.T
	path, comment string
	hash          *auth.Hash
}

// withLargeFile runs a test in virtual time, after ann was added and old was deleted.
func withLargeFile(t *testing.T, test func(*largeFile)) {
	t.Helper()
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := &largeFile{t: t, path: filepath.Join(t.TempDir(), "passwd")}
		f.log, f.comment = slog.New(slog.DiscardHandler), strings.Repeat("#", files.LargeSize)+"\n"
		var err error
		f.hash, err = auth.NewHash(auth.PBKDF2, 101, []byte("secret"))
		f.check(err)
		text := fmt.Sprintf("%sold:%s\nbob:%[2]s", f.comment, f.hash)
		f.check(os.WriteFile(f.path, []byte(text), 0o600))
		f.reload()
		defer f.close()
		_, _, err = f.change(f.path, func(e auth.UserEditor) error {
			e.Delete("old")
			_, err := e.Set("ann", f.hash)
			return err
		})
		f.check(err)
		if !strings.HasPrefix(f.text(), text) {
			t.Fatal("a large file was rewritten at once")
		}
		test(f)
	})
}

func (f *largeFile) check(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f *largeFile) text() string {
	text, err := os.ReadFile(f.path)
	f.check(err)
	return string(text)
}

func (f *largeFile) reload() {
	loaded := stampFiles(&config.Config{Listeners: []config.Listener{{PasswordFile: f.path}}})
	users, err := auth.LoadPasswords(f.path)
	f.check(err)
	f.use(map[string]*auth.Passwords{f.path: users}, loaded, files.Alone{})
}

// expectLines expects the file to have an ordinary line for each user, and nothing else.
func (f *largeFile) expectLines(users ...string) {
	f.t.Helper()
	want := ""
	for _, user := range users {
		want += fmt.Sprintf("%s:%s\n", user, f.hash)
	}
	if got := strings.TrimPrefix(f.text(), f.comment); got != want {
		f.t.Errorf("the file has\n%s\nwant\n%s", got, want)
	}
}

func TestALargePasswordFileIsCompleteWithinSeconds(t *testing.T) {
	withLargeFile(t, func(f *largeFile) {
		<-time.After(2 * time.Second)
		f.expectLines("bob", "ann")
		if f.loaded[f.path].check() {
			f.t.Error("the rewritten file counts as stale")
		}
	})
}

func TestALargePasswordFileIsCompleteAfterAStop(t *testing.T) {
	withLargeFile(t, func(f *largeFile) {
		f.close()
		f.expectLines("bob", "ann")
	})
}

func TestNeitherACrashNorAReloadUndoesAChangeOfUsers(t *testing.T) {
	withLargeFile(t, func(f *largeFile) {
		torn := "#unio-change 00000000 00000000 bob:-"
		f.check(os.WriteFile(f.path, []byte(f.text()+torn), 0o600))
		f.reload()
		if got := f.users[f.path].Names(); !slices.Equal(got, []string{"ann", "bob"}) {
			f.t.Errorf("the users are %q", got)
		}
		<-time.After(time.Millisecond)
		f.expectLines("bob", "ann")
	})
}

func TestALaterEditOfAUserWinsOverAnAppendedChange(t *testing.T) {
	withLargeFile(t, func(f *largeFile) {
		other, err := auth.NewHash(auth.PBKDF2, 101, []byte("other"))
		f.check(err)
		edited := strings.Replace(f.text(), "old:"+f.hash.String(), "old:"+other.String(), 1)
		f.check(os.WriteFile(f.path, []byte(edited+"ann:"+other.String()+"\n"), 0o600))
		f.reload()
		if got := f.users[f.path].Names(); !slices.Equal(got, []string{"ann", "bob", "old"}) {
			f.t.Errorf("the users are %q", got)
		}
		f.close()
		want := fmt.Sprintf("old:%s\nbob:%s\nann:%[1]s\n", other, f.hash)
		if got := strings.TrimPrefix(f.text(), f.comment); got != want {
			f.t.Errorf("the file has\n%s\nwant\n%s", got, want)
		}
	})
}
