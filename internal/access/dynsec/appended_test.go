package dynsec_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/internal/access/dynsec"
	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

// withLargeFile runs a test in virtual time, after ann was created and old was deleted.
func withLargeFile(t *testing.T, test func(*testing.T, *bench)) {
	t.Helper()
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		text := `{"clients": [{"username": "admin"}, {"username": "old"}], "groups": [], ` +
			`"roles": [{"rolename": "r", "textdescription": "` +
			strings.Repeat("x", files.LargeSize) + `"}]}`
		b := open(t, text)
		defer b.Close()
		b.request(`{"command": "addClientRole", "username": "ann", "rolename": "r"},
			{"command": "createClient", "username": "ann", "password": "a secret"}`)
		b.request(`{"command": "deleteClient", "username": "old"}`)
		if !strings.HasPrefix(b.read(), text) {
			t.Fatal("a large file was rewritten at once")
		}
		test(t, b)
	})
}

func expectChanges(t *testing.T, text string) {
	t.Helper()
	if !strings.Contains(text, `"ann"`) || strings.Contains(text, `"old"`) {
		t.Errorf("a change is missing in %.300s", text)
	}
}

func (b *bench) expectCompleteFile() {
	b.t.Helper()
	if b.read() != string(b.Text()) {
		b.t.Error("the file is not what is in force")
	}
}

// restarted returns what another process reads from the same files.
func (b *bench) restarted() string {
	b.t.Helper()
	s, _, err := dynsec.Open(dynsec.Options{Path: b.path, OnlyReads: true})
	if err != nil {
		b.t.Fatal(err)
	}
	return string(s.Text())
}

func TestALargeFileIsCompleteWithinSeconds(t *testing.T) {
	withLargeFile(t, func(t *testing.T, b *bench) {
		<-time.After(2 * time.Second)
		b.expectCompleteFile()
		expectChanges(t, b.read())
	})
}

func TestALargeFileIsCompleteAfterAStop(t *testing.T) {
	withLargeFile(t, func(t *testing.T, b *bench) {
		b.Close()
		b.expectCompleteFile()
		expectChanges(t, b.read())
	})
}

func TestNoCrashUndoesOrRepeatsAChange(t *testing.T) {
	withLargeFile(t, func(t *testing.T, b *bench) {
		text, want := b.read(), string(b.Text())
		if strings.Contains(text, "a secret") {
			t.Error("an appended change has a password")
		}
		for _, torn := range []string{"", "/", "//un", `//unio-change {"version": 1, "comm`} {
			b.write(text + torn)
			if b.restarted() != want {
				t.Errorf("a crash after %q changes the content", torn)
			}
		}
		b.write(strings.ReplaceAll(text, "\n", "\r\n"))
		if b.restarted() != want {
			t.Error("other line ends change the content")
		}
	})
}

func TestAnEditAndTheAppendedChangesBothSurviveAReload(t *testing.T) {
	withLargeFile(t, func(t *testing.T, b *bench) {
		b.write(strings.Replace(b.read(), `"groups": []`, `"groups": [{"groupname": "edited"}]`, 1))
		<-time.After(10 * time.Second)
		r, _, err := b.Reread()
		if err != nil {
			t.Fatal(err)
		}
		r.Use()
		<-time.After(2 * time.Second)
		b.expectCompleteFile()
		expectChanges(t, b.read())
		if !strings.Contains(b.read(), `"edited"`) {
			t.Error("the edit is lost")
		}
	})
}

func TestAppendedChangesKeepTheirFormat(t *testing.T) {
	t.Parallel()
	b := open(t, `{"clients": [{"username": "old"}], "groups": [], "roles": []}`)
	b.write(b.read() + "\n" + string(testenv.ReadFile(t, "testdata/changes-1.txt")))
	text := b.restarted()
	expectChanges(t, text)
	if !strings.Contains(text, "$7$101$") {
		t.Errorf("the password is missing in %s", text)
	}
}

func (b *bench) reread() {
	b.t.Helper()
	r, _, err := b.Reread()
	if err != nil {
		b.t.Fatal(err)
	}
	r.Use()
}

func TestACopyHasWhatWasAnsweredBeforeItAndNothingElse(t *testing.T) {
	withLargeFile(t, func(t *testing.T, b *bench) {
		copied, want := b.read(), string(b.Text())
		b.request(`{"command": "deleteClient", "username": "ann"}`)
		b.Close()
		b.write(copied)
		if b.restarted() != want {
			t.Error("the copy has another content")
		}
	})
}

func TestAFileThatLacksChangesIsReported(t *testing.T) {
	withLargeFile(t, func(t *testing.T, b *bench) {
		b.write(b.read() + "\n")
		<-time.After(2 * time.Second)
		if b.Unwritable() == nil {
			t.Error("nothing says that the file lacks the changes")
		}
		b.reread()
		<-time.After(time.Minute)
		if err := b.Unwritable(); err != nil {
			t.Error(err)
		}
	})
}
