package certs

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"sync"
	"time"

	"github.com/fsnotify/fsnotify"
)

const (
	// settleTime is how long the files must stay unchanged before they are read, because
	// certificate and key are never replaced at the same moment.
	settleTime = 250 * time.Millisecond
	// settleLimit is the longest time that a reload waits for this.
	settleLimit = 5 * time.Second
)

// Watch reloads a Source when its files change. It watches the folders of the files instead of the
// files themselves, because editors and Kubernetes do not write into a file, but replace it.
type Watch struct {
	source  *Source
	watcher *fsnotify.Watcher
	after   func(error)
	settle  time.Duration
	ctx     context.Context
	stop    context.CancelFunc
	wg      sync.WaitGroup
	changed chan struct{} // receives a value when a file may have changed
	trouble chan error    // receives the errors of the watcher

	mu    sync.Mutex // guards the following field
	paths paths
}

// Watch starts to watch the files. After each reload that found changed files, it calls after with
// the error of the reload, or nil. The calls come one after the other, from a separate goroutine.
// If Watch returns an error, the files are not watched, but Reload still works. A Source can have
// only one Watch at a time. The caller must close it.
func (s *Source) Watch(after func(error)) (*Watch, error) { return s.watchFor(settleTime, after) }

func (s *Source) watchFor(settle time.Duration, after func(error)) (*Watch, error) {
	watcher, err := fsnotify.NewWatcher()
	if err != nil {
		return nil, fmt.Errorf("watch certificates: %w", err)
	}
	w := &Watch{
		source: s, watcher: watcher, after: after, settle: settle,
		changed: make(chan struct{}, 1), trouble: make(chan error, 1),
	}
	w.ctx, w.stop = context.WithCancel(context.Background())
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.watch != nil {
		watcher.Close()
		return nil, errors.New("the certificates are watched already")
	}
	if err := w.follow(s.paths); err != nil {
		watcher.Close()
		return nil, err
	}
	s.watch = w
	w.wg.Go(w.listen)
	w.wg.Go(w.run)
	return w, nil
}

// Close stops watching. When it returns, after is not running and will not be called again. after
// must not call Close.
func (w *Watch) Close() error {
	w.source.mu.Lock()
	if w.source.watch == w {
		w.source.watch = nil
	}
	w.source.mu.Unlock()
	w.stop()
	err := w.watcher.Close()
	w.wg.Wait()
	return err
}

// follow watches the folders of p, and only these. It adds a folder again even if it is watched
// already, because the folder may have been replaced.
func (w *Watch) follow(p paths) error {
	w.mu.Lock()
	w.paths = p
	w.mu.Unlock()
	wanted := p.watched()
	for _, old := range w.watcher.WatchList() {
		if !wanted[old] {
			_ = w.watcher.Remove(old)
		}
	}
	var errs []error
	for folder := range wanted {
		if err := w.watcher.Add(folder); err != nil && !errors.Is(err, fs.ErrNotExist) {
			errs = append(errs, fmt.Errorf("watch folder %s: %w", folder, err))
		}
	}
	return errors.Join(errs...)
}

// poke makes run check the files.
func (w *Watch) poke() {
	select {
	case w.changed <- struct{}{}:
	default:
	}
}

// listen receives events. It never waits for anything else, because the operating system can hold
// only few events.
func (w *Watch) listen() {
	for {
		select {
		case e, ok := <-w.watcher.Events:
			if !ok {
				return
			}
			w.mu.Lock()
			concerns := w.paths.concern(e.Name)
			w.mu.Unlock()
			if concerns {
				w.poke()
			}
		case err, ok := <-w.watcher.Errors:
			if !ok {
				return
			}
			if errors.Is(err, fsnotify.ErrEventOverflow) { // events were lost
				w.poke()
				continue
			}
			select {
			case w.trouble <- fmt.Errorf("watch certificates: %w", err):
			default:
			}
		}
	}
}

// run reloads the Source after its files have changed and settled.
func (w *Watch) run() {
	for {
		select {
		case <-w.ctx.Done():
			return
		case err := <-w.trouble:
			w.after(err)
			continue
		case <-w.changed:
		}
		if !w.settled() {
			return
		}
		if changed, err := w.source.refresh(w); changed || err != nil {
			if w.ctx.Err() != nil {
				return
			}
			w.after(err)
		}
	}
}

// settled waits until nothing has changed for a while. It returns false if the Watch is closed.
func (w *Watch) settled() bool {
	limit := time.NewTimer(settleLimit)
	defer limit.Stop()
	for {
		quiet := time.NewTimer(w.settle)
		select {
		case <-w.ctx.Done():
			quiet.Stop()
			return false
		case <-w.changed:
			quiet.Stop()
		case <-quiet.C:
			return true
		case <-limit.C:
			quiet.Stop()
			return true
		}
	}
}

// refresh is Reload for a Watch. It returns an error of the files only if the files have changed,
// so that the same error is not reported twice.
func (s *Source) refresh(w *Watch) (changed bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	before := w.follow(s.paths) // before reading, so that a later change is not missed
	changed, err = s.reload(w.ctx, s.options)
	if !changed {
		err = nil
	}
	return changed, errors.Join(before, w.follow(s.paths), err)
}
