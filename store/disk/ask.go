package disk

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"time"

	"github.com/uniomq/unio/internal/lib/limits/resources"
)

// Another process asks a running broker for a backup, or for something else, through a Unix socket
// in the store's folder. Every process that may enter the folder may ask. The question is one line.
// The answer is one line and, after it, what was asked for. If the other process closes the
// connection, the answer ends.
const (
	socketName = "backup.sock"
	forBackup  = "backup 1"
	accepted   = "ok\n"
)

// How long the two processes wait for each other, and how long a line may be.
const (
	askTimeout  = 10 * time.Second // for the question, and for the broker to take the connection
	beginTime   = time.Hour        // for the answer to begin: a broker may get data elsewhere first
	copyTimeout = time.Minute      // for the other process to read or write more data
	maxLine     = 4096
)

// ErrNoBackups means that the process that has the store open cannot be asked for a backup.
var ErrNoBackups = errors.New("the process that has the store open does not accept backup requests")

// askable is false on Windows, where the socket has not been tested.
const askable = runtime.GOOS != "windows"

// backupServer answers requests for a backup until the store is closed.
type backupServer struct {
	dir      string
	log      *slog.Logger
	stop     <-chan struct{}
	backups  *backups
	answers  map[string]func(io.Writer) error
	listener net.Listener

	mu    sync.Mutex
	conns map[net.Conn]struct{} // nil: closed
	busy  sync.WaitGroup
}

// ListenForBackups lets other processes ask for a backup with AskBackup, until Close. On Windows it
// does nothing.
func (s *Store) ListenForBackups() error {
	if !askable {
		return nil
	}
	// A killed process may have left its socket and a half-finished backup. The backup would keep
	// files on the disk that the store no longer needs.
	if err := os.Remove(filepath.Join(s.dir, socketName)); err != nil &&
		!errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := s.fs.RemoveAll(s.fs.PathJoin(s.dir, checkpointName)); err != nil {
		return err
	}
	var l net.Listener
	err := shortened(s.dir, func(dir string) (err error) {
		l, err = net.Listen("unix", filepath.Join(dir, socketName))
		return err
	})
	if err != nil {
		return fmt.Errorf("store: %s: listen for backup requests: %w", s.dir, err)
	}
	// its path may be a short one that no longer exists; close removes the socket
	l.(*net.UnixListener).SetUnlinkOnClose(false)
	b := &backupServer{
		dir: s.dir, log: s.log, stop: s.stop, backups: &s.backups, answers: s.o.Answers,
		listener: l, conns: make(map[net.Conn]struct{}),
	}
	s.helpers.Go(b.serve)
	s.helpers.Go(func() {
		<-s.stop
		b.close()
	})
	return nil
}

// serve accepts connections until close.
func (b *backupServer) serve() {
	defer b.busy.Wait()
	for {
		c, err := b.listener.Accept()
		if resources.Exhausted(err) {
			select {
			case <-time.After(time.Second):
				continue
			case <-b.stop:
			}
		}
		if err != nil {
			return
		}
		b.mu.Lock()
		if b.conns == nil {
			b.mu.Unlock()
			_ = c.Close() // the store is being closed
			return
		}
		b.conns[c] = struct{}{}
		b.mu.Unlock()
		b.busy.Go(func() {
			b.answer(c)
			b.mu.Lock()
			delete(b.conns, c)
			b.mu.Unlock()
			_ = c.Close() // the other process knows from the end of the backup that it is complete
		})
	}
}

// close stops accepting connections, and also ends the backups that are being sent.
func (b *backupServer) close() {
	_ = b.listener.Close()
	_ = os.Remove(filepath.Join(b.dir, socketName)) // if this fails, the next start removes it
	b.mu.Lock()
	defer b.mu.Unlock()
	for c := range b.conns {
		_ = c.Close()
	}
	b.conns = nil
}

func (b *backupServer) answer(c net.Conn) {
	_ = c.SetDeadline(time.Now().Add(askTimeout))
	line, err := readLine(bufio.NewReaderSize(c, 16))
	if err != nil {
		return
	}
	if question := strings.TrimSuffix(line, "\n"); question != forBackup {
		b.answerOther(c, question)
		return
	}
	begun := false
	err = b.backups.create(func(write func(io.Writer) error) error {
		begun = true
		w := bufio.NewWriterSize(timeoutConn{c}, 1<<16)
		if _, err := w.WriteString(accepted); err != nil {
			return err
		}
		if err := write(w); err != nil {
			return err
		}
		return w.Flush()
	})
	switch {
	case err != nil && !begun:
		b.log.Error(fmt.Sprintf("store: %s: backup: %v", b.dir, err))
		_, _ = io.WriteString(timeoutConn{c},
			"error: "+strings.ReplaceAll(err.Error(), "\n", "; ")+"\n")
	case err != nil:
		b.log.Warn(fmt.Sprintf("store: %s: a backup was not finished: %v", b.dir, err))
	default:
		b.log.Info(fmt.Sprintf("store: %s: a backup was created", b.dir))
	}
}

// answerOther answers a question of Options.Answers.
func (b *backupServer) answerOther(c net.Conn, question string) {
	answer := b.answers[question]
	if answer == nil {
		_, _ = io.WriteString(timeoutConn{c}, "error: this broker does not know the question\n")
		return
	}
	w := bufio.NewWriter(timeoutConn{c})
	_, _ = w.WriteString(accepted) // Flush returns the error
	if err := errors.Join(answer(w), w.Flush()); err != nil {
		b.log.Warn(fmt.Sprintf("store: %s: the answer to %q: %v", b.dir, question, err))
	}
}

// timeoutConn is a connection that allows copyTimeout for each single read and write.
type timeoutConn struct{ net.Conn }

func (c timeoutConn) Read(b []byte) (int, error) {
	if err := c.SetReadDeadline(time.Now().Add(copyTimeout)); err != nil {
		return 0, err
	}
	return c.Conn.Read(b)
}

func (c timeoutConn) Write(b []byte) (int, error) {
	if err := c.SetWriteDeadline(time.Now().Add(copyTimeout)); err != nil {
		return 0, err
	}
	return c.Conn.Write(b)
}

// answerConn is a timeoutConn whose first bytes may take beginTime.
type answerConn struct {
	timeoutConn
	begun bool
}

func (c *answerConn) Read(b []byte) (int, error) {
	if c.begun {
		return c.timeoutConn.Read(b)
	}
	c.begun = true
	if err := c.SetReadDeadline(time.Now().Add(beginTime)); err != nil {
		return 0, err
	}
	return c.Conn.Read(b)
}

func readLine(r *bufio.Reader) (string, error) {
	var line []byte
	for len(line) < maxLine {
		b, err := r.ReadByte()
		if err != nil {
			return "", err
		}
		if line = append(line, b); b == '\n' {
			return string(line), nil
		}
	}
	return "", errors.New("the line is too long")
}

// AskBackup asks the process that has the store open for a backup, and writes the backup to w. If
// it returns nil, it has also checked the backup. The error may wrap ErrNoBackups.
func AskBackup(w io.Writer, dir string) (Manifest, error) {
	r, end, err := ask(dir, forBackup)
	if err != nil {
		return Manifest{}, err
	}
	defer end()
	m, err := CheckBackup(io.TeeReader(r, w))
	if err != nil {
		return m, err
	}
	_, err = io.Copy(w, r) // the end of the tar file
	return m, err
}

// Ask asks the process that has the store open a question of its Options.Answers, and returns the
// answer. The error may wrap ErrNoBackups.
func Ask(dir, question string) ([]byte, error) {
	r, end, err := ask(dir, question)
	if err != nil {
		return nil, err
	}
	defer end()
	return io.ReadAll(r)
}

// ask asks a question. The caller reads the answer, and then calls end.
func ask(dir, question string) (answer *bufio.Reader, end func(), err error) {
	if !askable {
		return nil, nil, fmt.Errorf("%s: %w: on Windows, stop it first, or run "+
			"'unio db backup' without -c and --store", dir, ErrNoBackups)
	}
	var c net.Conn
	err = shortened(dir, func(dir string) (err error) {
		c, err = net.DialTimeout("unix", filepath.Join(dir, socketName), askTimeout)
		return err
	})
	if err != nil {
		return nil, nil, fmt.Errorf("%s: %w: %w", dir, ErrNoBackups, err)
	}
	end = func() { _ = c.Close() } // everything was read, or there is an error already
	r := bufio.NewReaderSize(&answerConn{timeoutConn: timeoutConn{c}}, 1<<16)
	line := ""
	if _, err = io.WriteString(timeoutConn{c}, question+"\n"); err == nil {
		line, err = readLine(r)
	}
	switch {
	case err != nil:
		err = fmt.Errorf("%s: the broker is not responding: %w", dir, err)
	case line != accepted:
		err = fmt.Errorf("%s: the broker has no answer: %s",
			dir, strings.TrimSpace(strings.TrimPrefix(line, "error: ")))
	default:
		return r, end, nil
	}
	end()
	return nil, nil, err
}

// maxSocketPath is the length of a socket's path that every system accepts, in bytes.
const maxSocketPath = 100

// shortened calls fn with the folder. If the path of the folder's socket is too long for the
// system, it calls fn with a short link to the folder.
func shortened(dir string, fn func(dir string) error) (err error) {
	if len(filepath.Join(dir, socketName)) <= maxSocketPath {
		return fn(dir)
	}
	target, err := filepath.Abs(dir)
	if err != nil {
		return err
	}
	short, err := os.MkdirTemp("", "unio")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(short)) }()
	link := filepath.Join(short, "s")
	if err := os.Symlink(target, link); err != nil {
		return err
	}
	return fn(link)
}
