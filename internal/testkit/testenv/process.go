package testenv

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

// Patience limits each wait. What works needs much less time, even on a busy machine.
const Patience = time.Minute

// Process is a running program. Its output is read line by line. Several goroutines may call its
// methods, except Next and Rest, which share one position in the output.
type Process struct {
	Cmd     *exec.Cmd      // already started; Process also calls its Wait
	Input   io.WriteCloser // standard input; only set by Talk
	Timeout time.Duration  // limits each wait; Patience unless the caller changes it

	t     testing.TB // nil if Launch has started the program
	ended chan struct{}
	err   error // the result of Cmd.Wait; set before ended is closed
	next  int   // the number of the line at which Next continues

	mu      sync.Mutex
	lines   []string
	partial []byte        // the output after the last complete line
	over    bool          // the output is complete
	grown   chan struct{} // closed and replaced when the output grows or ends
}

// Start starts a program and reads its standard error. Its standard output goes where cmd says. At
// the end of the test the program is killed if it still runs, and the test fails if the program has
// reported a data race.
func Start(t testing.TB, cmd *exec.Cmd) *Process {
	t.Helper()
	p := newProcess(cmd)
	p.readStderr()
	return p.startFor(t)
}

// Talk is like Start, but reads standard output and standard error together. The test can write to
// the program's standard input, Input.
func Talk(t testing.TB, cmd *exec.Cmd) *Process {
	t.Helper()
	input, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	p := newProcess(cmd)
	p.Input, cmd.Stdout, cmd.Stderr = input, output{p}, output{p}
	return p.startFor(t)
}

// Spawn is like Start, but reads no output. It is for a program that writes to a terminal.
func Spawn(t testing.TB, cmd *exec.Cmd) *Process {
	t.Helper()
	return newProcess(cmd).startFor(t)
}

// Launch is like Start, but without a test, for TestMain and for programs. The caller must end the
// program, and may not call the methods that fail a test.
func Launch(cmd *exec.Cmd) (*Process, error) {
	p := newProcess(cmd)
	p.readStderr()
	if err := p.start(); err != nil {
		return nil, err
	}
	return p, nil
}

// Command is like exec.Command for a program that the test runs to its end. The program is killed
// after Patience.
func Command(t testing.TB, name string, args ...string) *exec.Cmd {
	ctx, cancel := context.WithTimeout(context.Background(), Patience)
	t.Cleanup(cancel)
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.WaitDelay = Patience
	return cmd
}

func newProcess(cmd *exec.Cmd) *Process {
	return &Process{
		Cmd: cmd, Timeout: Patience, ended: make(chan struct{}), grown: make(chan struct{}),
	}
}

// readStderr makes standard error the output. A writer that the caller has set gets a copy.
func (p *Process) readStderr() {
	if p.Cmd.Stderr == nil {
		p.Cmd.Stderr = output{p}
		return
	}
	p.Cmd.Stderr = io.MultiWriter(p.Cmd.Stderr, output{p})
}

func (p *Process) startFor(t testing.TB) *Process {
	t.Helper()
	if err := p.start(); err != nil {
		t.Fatal(err)
	}
	p.t = t
	t.Cleanup(func() {
		p.Kill()
		if text := p.Text(); strings.Contains(text, "WARNING: DATA RACE") {
			t.Errorf("%s has a data race:\n%s", p.name(), text)
		}
	})
	return p
}

func (p *Process) start() error {
	if p.Cmd.WaitDelay == 0 {
		p.Cmd.WaitDelay = Patience // a child of the program may keep the output open
	}
	if err := p.Cmd.Start(); err != nil {
		return fmt.Errorf("start %s: %w", p.Cmd.Path, err)
	}
	go func() {
		defer close(p.ended)
		p.err = p.Cmd.Wait()
		p.grow(nil, true)
	}()
	return nil
}

// output is the writer for the output of a process.
type output struct{ p *Process }

func (o output) Write(text []byte) (int, error) {
	o.p.grow(text, false)
	return len(text), nil
}

// grow adds text to the output. over marks its end.
func (p *Process) grow(text []byte, over bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for part := range bytes.Lines(text) {
		if p.partial = append(p.partial, part...); bytes.HasSuffix(part, []byte("\n")) {
			p.endLine()
		}
	}
	if p.over = over; over && len(p.partial) > 0 {
		p.endLine()
	}
	close(p.grown)
	p.grown = make(chan struct{})
}

// endLine makes a line of partial. The caller holds p.mu.
func (p *Process) endLine() {
	line := strings.TrimSuffix(strings.TrimSuffix(string(p.partial), "\n"), "\r")
	p.lines, p.partial = append(p.lines, line), p.partial[:0]
}

// find waits for a line that matches pattern and has at least the number from. It returns the line
// and its number.
func (p *Process) find(from int, pattern string) (line string, number int, err error) {
	re := regexp.MustCompile(pattern)
	late := time.NewTimer(p.Timeout)
	defer late.Stop()
	for number = from; ; {
		p.mu.Lock()
		lines, over, grown := p.lines, p.over, p.grown
		p.mu.Unlock()
		for ; number < len(lines); number++ {
			if re.MatchString(lines[number]) {
				return lines[number], number, nil
			}
		}
		if over {
			return "", 0, fmt.Errorf("%s ended without a line %.60q; it said:\n%s",
				p.name(), pattern, strings.Join(lines[from:], "\n"))
		}
		select {
		case <-grown:
		case <-late.C:
			return "", 0, fmt.Errorf("no line %.60q from %s; it said:\n%s",
				pattern, p.name(), strings.Join(lines[from:], "\n"))
		}
	}
}

func (p *Process) name() string { return filepath.Base(p.Cmd.Path) }

// Find waits until the output has a line that matches a regular expression, and returns the first
// one. The line may be an old one.
func (p *Process) Find(pattern string) (string, error) {
	line, _, err := p.find(0, pattern)
	return line, err
}

// Await is like Find, but an error fails the test.
func (p *Process) Await(pattern string) string {
	p.t.Helper()
	return p.AwaitFrom(0, pattern)
}

// AwaitFrom is like Await, but only for lines after a mark.
func (p *Process) AwaitFrom(mark int, pattern string) string {
	p.t.Helper()
	line, _, err := p.find(mark, pattern)
	if err != nil {
		p.t.Fatal(err)
	}
	return line
}

// Next waits for the next matching line after the one that it returned last. It skips the lines in
// between.
func (p *Process) Next(pattern string) string {
	p.t.Helper()
	line, number, err := p.find(p.next, pattern)
	if err != nil {
		p.t.Fatal(err)
	}
	p.next = number + 1
	return line
}

// Rest returns the output after the line that Next returned last.
func (p *Process) Rest() string { return strings.Join(p.Since(p.next), "\n") }

// Mark returns the present end of the output, for AwaitFrom and Since.
func (p *Process) Mark() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.lines)
}

// Since returns the output after a mark.
func (p *Process) Since(mark int) []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return append([]string(nil), p.lines[mark:]...)
}

// Text returns the whole output.
func (p *Process) Text() string { return strings.Join(p.Since(0), "\n") }

// Ended returns a channel that is closed when the program has ended and all its output was read.
func (p *Process) Ended() <-chan struct{} { return p.ended }

var errHangs = errors.New("does not end")

// Running reports whether the program has not ended.
func (p *Process) Running() bool {
	select {
	case <-p.ended:
		return false
	default:
		return true
	}
}

// Wait waits until the program ends. It returns an error if the exit status is not 0.
func (p *Process) Wait() error {
	select {
	case <-p.ended:
	case <-time.After(p.Timeout):
		p.Kill()
		return fmt.Errorf("%s %w; it said:\n%s", p.name(), errHangs, p.Text())
	}
	if p.err != nil {
		return fmt.Errorf("%s ends with %w; it said:\n%s", p.name(), p.err, p.Text())
	}
	return nil
}

// Status waits until the program ends, and returns its exit status; -1 if a signal has ended it.
func (p *Process) Status() int {
	p.t.Helper()
	if err := p.Wait(); p.Cmd.ProcessState == nil || errors.Is(err, errHangs) {
		p.t.Fatal(err)
	}
	return p.Cmd.ProcessState.ExitCode()
}

// Signal sends a signal to the program.
func (p *Process) Signal(s os.Signal) {
	p.t.Helper()
	if err := p.Cmd.Process.Signal(s); err != nil {
		p.t.Fatal(err)
	}
}

// Stop ends the program with SIGTERM, as an operator does. It returns an error if the exit status
// is not 0, or if the output reports a panic or a data race.
func (p *Process) Stop() error {
	if err := p.Cmd.Process.Signal(syscall.SIGTERM); err != nil {
		p.Kill()
		return errors.Join(fmt.Errorf("%s is gone: %w", p.name(), err), p.Wait())
	}
	if err := p.Wait(); err != nil {
		return err
	}
	for _, fault := range []string{"panic", "DATA RACE"} {
		if text := p.Text(); strings.Contains(text, fault) {
			return fmt.Errorf("%s met a %s:\n%s", p.name(), fault, text)
		}
	}
	return nil
}

// Kill kills the program, like a crash, and waits until it has ended.
func (p *Process) Kill() {
	_ = p.Cmd.Process.Kill() // fails if it has ended already
	<-p.ended
}
