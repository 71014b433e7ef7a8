// Package logs is the log of a server: it writes lines to the configured destinations, which can
// change while the log is in use. Package mosqlog formats the lines.
package logs

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"sync"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/observe/logqueue"
	"github.com/uniomq/unio/internal/observe/mosqlog"
)

// logFileMode lets only the owner read a new log file, because it contains the names of clients and
// topics.
const logFileMode = 0o600

// Log is a log in Mosquitto's format. It writes to the destinations that the configuration names.
// The configuration can change while the log is in use. On terminals the time is readable.
//
// A caller never waits for a destination. For each destination, up to 1 MiB of lines wait in
// memory, and a goroutine writes them. A line is lost if there is no room for it, or if the
// destination refuses it. The log reports lost lines as soon as it can write again.
type Log struct {
	*slog.Logger
	// OnTerminals logs only to those destinations that are terminals. It is for people, not for
	// programs that read the log.
	OnTerminals *slog.Logger

	handler   *mosqlog.Handler // for all destinations that are no terminals
	terminals *mosqlog.Handler
	topics    topicSink
	recent    recent

	mu       sync.Mutex // guards the fields below
	current  *Destinations
	detached bool
}

// Destinations are the open destinations of a log, such as files. They are not yet in use, in use,
// or no longer in use.
type Destinations struct {
	cfg     config.Log
	file    *os.File // nil for none
	created bool     // the process was root and has created the file
	outlets []outlet
	// borrowed says that outlets belong to other Destinations, which close them; nil if they belong
	// to these.
	borrowed *Destinations
	// reopenErr is the error that prevented opening the log file again. The old file stays in use
	// then.
	reopenErr error
	// syslogErr is the error from connecting to syslog. The log uses standard error instead.
	syslogErr error
}

// outlet is one destination.
type outlet struct {
	sink     mosqlog.Sink
	queue    *logqueue.Queue // the queue in front of the destination; nil for none
	closer   io.Closer       // closed after the queue; nil for none
	console  bool            // standard output or standard error
	terminal bool
}

// closeTimeout limits the time to write the last lines to a destination before it is closed.
const closeTimeout = 5 * time.Second

// Open opens the log that a configuration describes.
func Open(cfg config.Log) (*Log, error) {
	l := &Log{handler: mosqlog.NewHandler(cfg), terminals: mosqlog.NewHandler(cfg)}
	l.Logger = slog.New(handler{slog.NewMultiHandler(l.handler, l.terminals), l})
	l.OnTerminals = slog.New(l.terminals)
	l.topics.init()
	d, err := l.open(cfg)
	if err != nil {
		l.topics.close()
		return nil, err
	}
	return l, l.Use(d)
}

// Open opens the destinations of a configuration for Use. A user that the process has changed to
// may not be allowed to open a file that root has opened. If the file is already in use and cannot
// be opened again, Open returns the destinations that are in use, so that the broker can continue
// to log. Use reports that in the log.
func (l *Log) Open(cfg config.Log) (*Destinations, error) {
	d, err := l.open(cfg)
	l.mu.Lock()
	defer l.mu.Unlock()
	if last := l.current; err != nil && last.file != nil && last.cfg.File == cfg.File {
		return &Destinations{
			cfg: cfg, file: last.file, outlets: last.outlets, borrowed: last, reopenErr: err,
		}, nil
	}
	return d, err
}

func (l *Log) open(cfg config.Log) (*Destinations, error) {
	d := &Destinations{cfg: cfg}
	if cfg.Stdout {
		d.add(l, console(os.Stdout, cfg), "stdout")
	}
	stderr := cfg.Stderr
	if cfg.Syslog {
		sink, err := openSyslog(cfg.Facility)
		if err == nil {
			closer, _ := sink.(io.Closer)
			d.add(l, outlet{sink: sink, closer: closer}, "syslog")
		} else {
			d.syslogErr, stderr = err, true
		}
	}
	if stderr {
		d.add(l, console(os.Stderr, cfg), "stderr")
	}
	if cfg.Topic {
		d.outlets = append(d.outlets, outlet{sink: &l.topics}) // topicSink has its own queue
	}
	if cfg.File != "" {
		var err error
		if d.file, d.created, err = files.Append(cfg.File, logFileMode); err != nil {
			return nil, errors.Join(fmt.Errorf("open the log: %w", err), d.Close())
		}
		d.add(l, outlet{sink: mosqlog.Lines(d.file), closer: d.file}, "file "+cfg.File)
	}
	return d, nil
}

// add adds an outlet with a queue in front of it. name is its value of log_dest.
func (d *Destinations) add(l *Log, o outlet, name string) {
	o.queue = logqueue.New(o.sink, func(lines int, cause error) {
		why := "it takes lines too slowly"
		if cause != nil {
			why = cause.Error()
		}
		l.Warn(fmt.Sprintf("log_dest %s: %d lines were lost: %s", name, lines, why))
	})
	o.sink = o.queue
	d.outlets = append(d.outlets, o)
}

// writeTo makes the log's handlers write to d.
func (l *Log) writeTo(d *Destinations) {
	terminals, others := []mosqlog.Sink(nil), []mosqlog.Sink{&l.recent}
	for _, o := range d.outlets {
		if o.terminal {
			terminals = append(terminals, o.sink)
		} else {
			others = append(others, o.sink)
		}
	}
	l.handler.Set(d.cfg, others...)
	l.terminals.Set(forTerminals(d.cfg), terminals...)
}

// Use makes the log write to d, and closes the old destinations. If Open could not open something,
// Use logs that.
func (l *Log) Use(d *Destinations) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.detached {
		// cannot lose lines, because nothing was written there yet
		_ = closeOutlets(d.removeConsole())
	}
	l.writeTo(d)
	last := l.current
	l.current = d
	if d.syslogErr != nil {
		l.Warn("log_dest syslog: " + d.syslogErr.Error() + "; logging to stderr")
	}
	if d.reopenErr != nil {
		l.Error(d.reopenErr.Error() +
			"; logging continues to the open file, even if it was renamed")
	}
	if d.borrowed != nil {
		d.borrowed = nil // from now on the outlets belong to d
		return nil
	}
	if last == nil {
		return nil
	}
	return last.Close()
}

// Reopen opens all destinations again, so that a program can rotate the log file. If that fails,
// the log continues to use the old ones.
func (l *Log) Reopen() error {
	l.mu.Lock()
	cfg := l.current.cfg
	l.mu.Unlock()
	d, err := l.Open(cfg)
	if err != nil {
		return err
	}
	return l.Use(d)
}

// Detach stops writing to standard output and standard error, as a daemon does.
func (l *Log) Detach() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.detached = true
	console := l.current.removeConsole()
	l.writeTo(l.current)
	_ = closeOutlets(console) // an error cannot be reported anywhere
}

// GiveTo gives the log file to a user, if the log has created it, so that this user can open it
// again.
func (l *Log) GiveTo(uid, gid int) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.current.created {
		return nil
	}
	return l.current.file.Chown(uid, gid)
}

// PublishTo makes a broker publish the lines for log_dest topic. Lines before that are not
// published. It replaces the broker of an earlier call. A server that was made with l.Logger calls
// it when it starts. A program has to call it only if it gave the server a logger that wraps l's
// handler.
func (l *Log) PublishTo(b *broker.Broker) { l.topics.publishTo(b.Publish) }

// Close closes the log. Later lines are lost.
func (l *Log) Close() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.writeTo(&Destinations{})
	l.topics.close()
	return l.current.Close()
}

// removeConsole removes standard output and standard error from the outlets, and returns them.
func (d *Destinations) removeConsole() (console []outlet) {
	var kept []outlet
	for _, o := range d.outlets {
		if o.console {
			console = append(console, o)
		} else {
			kept = append(kept, o)
		}
	}
	d.outlets = kept
	return console
}

// Flush waits until all earlier lines are written to their destinations, or until ctx ends.
func (l *Log) Flush(ctx context.Context) error {
	l.mu.Lock()
	outlets := l.current.outlets
	l.mu.Unlock()
	var errs []error
	for _, o := range outlets {
		if o.queue != nil {
			errs = append(errs, o.queue.Flush(ctx))
		}
	}
	return errors.Join(errs...)
}

// Close closes the destinations. The log does that itself for those that it has used.
func (d *Destinations) Close() error {
	if d.borrowed != nil {
		return nil
	}
	return closeOutlets(d.outlets)
}

// closeOutlets writes the lines that wait and closes the outlets, all at the same time.
func closeOutlets(outlets []outlet) error {
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	errs := make([]error, len(outlets))
	var all sync.WaitGroup
	for i, o := range outlets {
		all.Go(func() {
			if o.queue != nil {
				errs[i] = o.queue.Close(ctx)
			}
			if o.closer != nil {
				errs[i] = errors.Join(errs[i], o.closer.Close())
			}
		})
	}
	all.Wait()
	return errors.Join(errs...)
}
