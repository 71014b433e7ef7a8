package main

import (
	"crypto/rand"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/cli/bench"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

const (
	publishers   = 100
	payloadBytes = 100
	patience     = time.Minute
)

// newPayload returns a payload that no store can compress.
func newPayload() []byte {
	payload := make([]byte, payloadBytes)
	_, _ = rand.Read(payload) // It never fails.
	return payload
}

// server is a process with a folder and a port of its own.
type server struct {
	dir     string
	port    int
	ports   testenv.Ports
	process *testenv.Process
}

// prepare creates the folder and reserves the port. The caller must call remove.
func (s *server) prepare(parent string) (err error) {
	s.dir, err = os.MkdirTemp(parent, "streams")
	if err != nil {
		return err
	}
	s.port, err = s.ports.Free()
	return err
}

func (s *server) address() string { return fmt.Sprint("127.0.0.1:", s.port) }

// launch starts the process, and waits until its port is open.
func (s *server) launch(cmd *exec.Cmd) (err error) {
	s.process, err = testenv.Launch(cmd)
	if err != nil {
		return err
	}
	err = testenv.Poll(patience, func() error {
		conn, err := net.Dial("tcp", s.address())
		if err != nil {
			return err
		}
		return conn.Close()
	})
	if err != nil {
		return fmt.Errorf("%w\n%s", err, s.process.Text())
	}
	return nil
}

func (s *server) remove() {
	if s.process != nil {
		s.process.Kill()
	}
	s.ports.Release()
	_ = os.RemoveAll(s.dir) // The measurement does not depend on it.
}

// cost is what some work has cost a server.
type cost struct {
	messages  int64
	wall, cpu time.Duration
}

func (c cost) microseconds() float64 { return float64(c.cpu.Microseconds()) / float64(c.messages) }

func (c cost) rate() float64 { return float64(c.messages) / c.wall.Seconds() }

// measure calls work, which returns its number of messages.
func (s *server) measure(work func() (int64, error)) (cost, error) {
	pid, began := s.process.Cmd.Process.Pid, time.Now()
	before, err := bench.CPUTime(pid)
	if err != nil {
		return cost{}, err
	}
	n, err := work()
	if err != nil {
		return cost{}, err
	}
	after, err := bench.CPUTime(pid)
	return cost{n, time.Since(began), after - before}, err
}

// written returns write_bytes of the process.
func (s *server) written() (int64, error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/io", s.process.Cmd.Process.Pid))
	if err != nil {
		return 0, err
	}
	_, rest, _ := strings.Cut(string(text), "\nwrite_bytes: ")
	number, _, _ := strings.Cut(rest, "\n")
	return strconv.ParseInt(number, 10, 64)
}

// diskBytes returns the size of the files in the folder.
func (s *server) diskBytes() (sum int64) {
	// Files may be deleted during the walk.
	_ = filepath.WalkDir(s.dir, func(_ string, entry fs.DirEntry, err error) error {
		if err != nil {
			return nil //nolint:nilerr // The other files still count.
		}
		if info, err := entry.Info(); err == nil {
			sum += info.Size()
		}
		return nil
	})
	return sum
}
