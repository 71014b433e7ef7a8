package accounts_test

import (
	"testing"

	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/lib/files"
)

// stuck is a place for files that takes as long for a change as the test wants, and then fails.
type stuck struct {
	files.Alone
	step chan struct{}
}

func (s stuck) Change(string, func([]byte) ([]byte, error)) (bool, error) {
	s.step <- struct{}{}
	<-s.step
	return true, files.ErrTooFew
}

// TestOnlyChangesWaitForTheDisk asks about a session while a change is being saved.
func TestOnlyChangesWaitForTheDisk(t *testing.T) {
	t.Parallel()
	var shared struct{ files.Shared }
	shared.Shared = files.Alone{}
	a := accounts.New(nil, &shared)
	add(t, a, "ann")
	session := begin(t, a, "ann")
	disk := stuck{step: make(chan struct{})}
	shared.Shared = disk
	changed := make(chan error)
	go func() { changed <- a.Change("ann", accounts.Viewer, nil) }()
	<-disk.step
	if _, ok := a.Session(session); !ok {
		t.Error("the session has ended")
	}
	close(disk.step)
	if err := <-changed; err == nil {
		t.Error("the accounts are saved")
	}
}
