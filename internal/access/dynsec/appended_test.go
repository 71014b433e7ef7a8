package dynsec_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/uniomq/unio/internal/access/dynsec"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

// withAppendedChanges returns a file as release 0.5.0 has left it, after ann was created and old
// was deleted.
func withAppendedChanges(t *testing.T) string {
	t.Helper()
	return `{"clients": [{"username": "old"}], "groups": [], "roles": []}` + "\n" +
		string(testenv.ReadFile(t, "testdata/changes-1.txt"))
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

func TestALargeFileIsCompleteWhenARequestIsAnswered(t *testing.T) {
	t.Parallel()
	b := open(t, `{"clients": [{"username": "old"}], "groups": [], `+
		`"roles": [{"rolename": "r", "textdescription": "`+strings.Repeat("x", 5<<20)+`"}]}`)
	b.request(`{"command": "createClient", "username": "ann", "password": "a secret"}`)
	b.request(`{"command": "deleteClient", "username": "old"}`)
	b.expectCompleteFile()
	expectChanges(t, b.read())
}

func TestRequestsThatWaitShareOneWrite(t *testing.T) {
	t.Parallel()
	b := open(t, empty)
	reload, _, err := b.Reread() // No request is handled until it ends.
	if err != nil {
		t.Fatal(err)
	}
	const requests = 5
	var answered sync.WaitGroup
	for i := range requests {
		answered.Go(func() {
			b.Handle(admin, fmt.Appendf(nil,
				`{"commands": [{"command": "createClient", "username": "user%d"}]}`, i))
		})
	}
	testenv.Until(t, "all requests wait", func() bool { return b.Waiting() == requests })
	reload.Discard()
	answered.Wait()
	b.expectCompleteFile()
	if n := strings.Count(b.read(), `"user`) - strings.Count(b.read(), `"username"`); n != requests ||
		b.changes != 1 {
		t.Errorf("the file has %d new clients after %d changes of the rules", n, b.changes)
	}
}

func TestAppendedChangesAreReadAfterAnyCrash(t *testing.T) {
	t.Parallel()
	b, text := open(t, empty), withAppendedChanges(t)
	b.write(text)
	want := b.restarted()
	expectChanges(t, want)
	if !strings.Contains(want, `"iterations": 101`) {
		t.Errorf("the password is missing in %s", want)
	}
	for _, torn := range []string{"/", "//un", `//unio-change {"version": 1, "comm`} {
		b.write(text + torn)
		if b.restarted() != want {
			t.Errorf("a crash after %q changes the content", torn)
		}
	}
	b.write("\ufeff" + strings.ReplaceAll(text, "\n", "\r\n"))
	if b.restarted() != want {
		t.Error("a byte order mark and other line ends change the content")
	}
}

func TestAppendedChangesAreRewrittenAtAStartAndAtAReload(t *testing.T) {
	t.Parallel()
	b := open(t, withAppendedChanges(t))
	b.expectCompleteFile()
	expectChanges(t, b.read())

	b.write(strings.Replace(withAppendedChanges(t), `[]`, `[{"groupname": "edited"}]`, 1))
	reload, _, err := b.Reread()
	if err != nil {
		t.Fatal(err)
	}
	reload.Use()
	b.expectCompleteFile()
	expectChanges(t, b.read())
	if !strings.Contains(b.read(), `"edited"`) {
		t.Error("the edit is lost")
	}
}
