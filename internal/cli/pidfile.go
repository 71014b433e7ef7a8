package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"sync"
	"time"

	"github.com/uniomq/unio/internal/cli/account"
	"github.com/uniomq/unio/internal/lib/errno"
	"github.com/uniomq/unio/internal/lib/files"
)

// pidFile is the file with the process id, nil if there is none. It stays open until the process
// ends, because the broker's user may not be allowed to open it again.
type pidFile struct {
	path    string
	f       *os.File // nil: there was no room to create it
	regular bool     // false for a device, for example
	written bool     // it has the id of this process

	stop     chan struct{} // closed by remove
	retrying sync.WaitGroup
}

// openPID opens the file for the process id. It leaves the content as it is: the file may be that
// of another broker, because of which this one cannot start. If the file is new and user is not
// nil, the file then belongs to that user. With an empty path it opens no file and returns nil.
func openPID(path string, user *account.Account) (*pidFile, error) {
	if path == "" {
		return nil, nil
	}
	p := &pidFile{path: path, stop: make(chan struct{})}
	if err := p.open(user); err != nil && !errno.IsDiskFull(err) {
		p.remove()
		return nil, fmt.Errorf("pid_file: %w", err)
	}
	return p, nil
}

func (p *pidFile) open(user *account.Account) (err error) {
	const mode = 0o644 // other users may start and stop the broker, so they may read the file
	if p.f, err = files.Edit(p.path, mode); err != nil {
		return err
	}
	info, err := p.f.Stat()
	if err != nil {
		return err
	}
	if p.regular = info.Mode().IsRegular(); p.regular && info.Size() == 0 && user != nil {
		return p.f.Chown(user.UID, user.GID)
	}
	return nil
}

// write replaces the content of the file by the id of this process. On a full disk it warns, and
// tries again each second until remove.
func (p *pidFile) write(log *slog.Logger) error {
	if p == nil {
		return nil
	}
	err := p.try()
	if !errno.IsDiskFull(err) {
		return err
	}
	log.Warn(files.Explain(err).Error() + ". The file will be written when there is disk space.")
	p.retrying.Go(func() {
		for errno.IsDiskFull(err) {
			select {
			case <-time.After(time.Second):
				err = p.try()
			case <-p.stop:
				return
			}
		}
		if err != nil {
			log.Error(files.Explain(err).Error())
			return
		}
		log.Info("pid_file: " + p.path + " is written.")
	})
	return nil
}

func (p *pidFile) try() (err error) {
	if p.f == nil {
		err = p.open(nil) // the process has its user by now
	}
	if err == nil && p.regular {
		_, err = p.f.Seek(0, io.SeekStart)
		err = cmp.Or(err, p.f.Truncate(0))
	}
	if err == nil {
		_, err = fmt.Fprintln(p.f, os.Getpid())
	}
	if err != nil {
		return fmt.Errorf("pid_file: %w", err)
	}
	p.written = true
	return nil
}

// remove removes the file, unless another broker has written it, or its name now belongs to another
// file.
func (p *pidFile) remove() {
	if p == nil {
		return
	}
	close(p.stop)
	if p.retrying.Wait(); p.f == nil {
		return
	}
	defer p.f.Close()
	is, err := p.f.Stat()
	if err != nil || !p.regular || !p.written && is.Size() > 0 {
		return
	}
	if named, err := os.Lstat(p.f.Name()); err != nil || !os.SameFile(is, named) {
		return
	}
	if errors.Is(os.Remove(p.f.Name()), fs.ErrPermission) { // the folder is root's
		// the process id will belong to another process one day, so the file must not name it
		_ = p.f.Truncate(0)
	}
}
