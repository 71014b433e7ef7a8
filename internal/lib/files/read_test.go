package files

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/testkit/testenv"
)

func TestRootReadsNoFileThatAnotherUserHasChosen(t *testing.T) {
	t.Parallel()
	target := testenv.WriteFile(t, filepath.Join(t.TempDir(), "target"), "secret")
	foreign, own := link(t, target), link(t, target)
	if isRoot() {
		if err := os.Lchown(foreign, stranger, stranger); err != nil {
			t.Fatal(err)
		}
		if f, err := openToRead(own, true); err != nil {
			t.Errorf("root's own link: %v", err)
		} else if text, err := io.ReadAll(f); err != nil || string(text) != "secret" {
			t.Errorf("root's own link leads to %q, %v", text, err)
		}
	}
	refused := func(path, want string) {
		t.Helper()
		if _, err := openToRead(path, true); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	refused(foreign, "not root's")
	refused(link(t, foreign), "not root's") // through a link of root
	refused(filepath.Dir(target), "not a regular file")
	if f, err := openToRead(foreign, false); err != nil {
		t.Errorf("not as root: %v", err)
	} else {
		_ = f.Close()
	}
	if err := os.Link(target, target+"2"); err != nil {
		t.Fatal(err)
	}
	refused(target, "has another name")
	if isRoot() {
		err := systemCalls{os.Rename, (*os.File).Chown, true}.replace(link(t, foreign), nil)
		if err == nil || !strings.Contains(err.Error(), "not root's") {
			t.Errorf("root replaces what another user's link leads to: %v", err)
		}
		has(t, target, "secret")
	}
}

func TestAdmissionTakesNoFileFromMosquitto(t *testing.T) {
	t.Parallel()
	path := testenv.WriteFile(t, filepath.Join(t.TempDir(), "key"), "")
	o := Owner{UID: os.Getuid(), GID: stranger}
	if got, want := o.Admission(path), "chgrp 65533 "+path+" && chmod g+r "+path; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	if !isRoot() {
		return // the file cannot get the group of another program
	}
	if err := os.Chmod(path, 0o640); err != nil {
		t.Fatal(err)
	}
	if err := os.Chown(path, 0, stranger); err != nil {
		t.Fatal(err)
	}
	if got := o.Admission(path); got != "usermod --append --groups 65533 root" {
		t.Errorf("the group of another program may read it: %q", got)
	}
}
