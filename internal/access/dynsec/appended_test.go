package dynsec_test

import (
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/internal/access/dynsec"
	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/testkit/servertest"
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
		if b.read() != text {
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
	if _, err := os.Stat(b.path + ".journal"); err == nil {
		b.t.Error("the journal is still there")
	}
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
		path := b.path + ".journal"
		journal, want := string(testenv.ReadFile(t, path)), string(b.Text())
		if strings.Contains(journal, "a secret") {
			t.Error("the journal has a password")
		}
		servertest.Write(t, path, journal+`{"changeIndex": 9, "requ`)
		if b.restarted() != want {
			t.Error("a crash during an append changes the content")
		}
		b.write(want)
		if b.restarted() != want {
			t.Error("a crash before the removal of the journal changes the content")
		}
	})
}

func TestAnEditAndTheJournalBothSurviveAReload(t *testing.T) {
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

func TestTheJournalKeepsItsFormat(t *testing.T) {
	t.Parallel()
	b := open(t, `{"clients": [{"username": "old"}], "groups": [], "roles": []}`)
	journal := string(testenv.ReadFile(t, "testdata/journal-1.jsonl"))
	servertest.Write(t, b.path+".journal", journal)
	text := b.restarted()
	expectChanges(t, text)
	if !strings.Contains(text, "$7$101$") {
		t.Errorf("the password is missing in %s", text)
	}
}

// replaceByCopy lets the file be rewritten, and then replaces it by an earlier copy with an edit.
func (b *bench) replaceByCopy(edit string) {
	earlier := b.read()
	<-time.After(2 * time.Second)
	b.expectCompleteFile()
	b.write(strings.Replace(earlier, `"groups": []`, `"groups": [`+edit+`]`, 1))
}

func (b *bench) reread() {
	b.t.Helper()
	r, _, err := b.Reread()
	if err != nil {
		b.t.Fatal(err)
	}
	r.Use()
}

func TestAnEditedCopyGetsTheChangesThatItLacks(t *testing.T) {
	for name, end := range map[string]func(*bench){
		"reload": (*bench).reread, "stop": func(b *bench) { b.Close() },
	} {
		t.Run(name, func(t *testing.T) {
			withLargeFile(t, func(t *testing.T, b *bench) {
				b.replaceByCopy(`{"groupname": "edited"}`)
				end(b)
				text := b.restarted()
				expectChanges(t, text)
				if !strings.Contains(text, `"edited"`) {
					t.Error("the edit is lost")
				}
			})
		})
	}
}

func TestABackupUndoesTheChangesSinceIt(t *testing.T) {
	withLargeFile(t, func(t *testing.T, b *bench) {
		b.replaceByCopy("")
		b.reread()
		if text := b.restarted(); strings.Contains(text, `"ann"`) || text != string(b.Text()) {
			t.Errorf("the backup is not in force: %.300s", text)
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
