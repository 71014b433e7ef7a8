package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/uniomq/unio/internal/testkit/nodetest"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

// process is the real command. A crash kills it with SIGKILL.
type process struct {
	o          options
	dir        string   // with its configuration, its log, and the folder data
	lines      string   // more lines for the configuration
	env        []string // more variables of the environment
	enter      []string // the command that runs it in another namespace
	host       string   // its IP address; empty: loopback
	volume     *volume  // has the folder data instead of dir; may be nil
	port       int
	membership *nodetest.Member // nil if it is in no cluster
	files      int              // how many it may have open; 0: as many as this process
	quiet      bool             // do not show the errors that the broker logs
	life       *testenv.Process // its latest run; nil if it has never run
	began      int              // the number of lines that it had logged when it was ready
}

func (p *process) start(w *world) error {
	if err := p.boot(); err != nil {
		return err
	}
	w.open(p.address(), p.address())
	return nil
}

func (p *process) address() string { return fmt.Sprint(p.ip(), ":", p.port) }

func (p *process) ip() string { return cmp.Or(p.host, "127.0.0.1") }

// data returns the folder with all that the broker keeps.
func (p *process) data() string {
	if p.volume != nil {
		return filepath.Join(p.volume.dir, "data")
	}
	return filepath.Join(p.dir, "data")
}

// boot starts the process, and waits until clients can connect.
func (p *process) boot() (err error) {
	if p.port == 0 {
		if p.port, err = p.o.ports.Free(); err != nil {
			return err
		}
	}
	conf := p.config()
	if err := errors.Join(os.MkdirAll(p.data(), 0o700), conf.WriteFile()); err != nil {
		return err
	}
	command := slices.Concat(p.enter, []string{p.o.unio, "-c", conf.File()})
	cmd := exec.Command(command[0], command[1:]...)
	if p.files > 0 {
		limited := fmt.Sprintf(`ulimit -n %d && exec "$@"`, p.files)
		cmd = exec.Command("sh", append([]string{"-c", limited, "sh"}, cmd.Args...)...)
	}
	cmd.Env, cmd.Stderr = append(os.Environ(), p.env...), logFile(filepath.Join(p.dir, "log"))
	life, err := nodetest.Launch(cmd, startTime)
	if err != nil {
		return err
	}
	p.life, p.began, life.Timeout = life, life.Mark(), stopTime
	return nil
}

func (p *process) config() *nodetest.Config {
	c := &nodetest.Config{
		Dir: p.dir, Host: p.host, Port: p.port, Member: p.membership,
		Lines: []string{
			"allow_anonymous true", "admin_listener off",
			"log_type error", "log_type warning", "log_type information", "log_type notice",
		},
	}
	if !p.o.full {
		c.Lines = append(c.Lines, "max_queued_messages 0")
	}
	if p.o.sync == "off" {
		c.Lines = append(c.Lines, "persistence_location "+p.data()+"/")
	} else {
		c.DataDir = p.data()
		c.Lines = append(c.Lines, "persistence_sync "+p.o.sync)
	}
	c.Lines = append(c.Lines, p.lines)
	return c
}

// logFile is the path of a file that has the logs of all runs of a broker.
type logFile string

func (path logFile) Write(text []byte) (int, error) {
	f, err := os.OpenFile(string(path), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return 0, err
	}
	n, err := f.Write(text)
	return n, errors.Join(err, f.Close())
}

// showErrors prints the errors that the broker has logged while it served clients.
func (p *process) showErrors() {
	for _, line := range p.life.Since(p.began) {
		if !p.quiet && strings.Contains(line, "Error") {
			fmt.Println(line)
		}
	}
}

// runs reports whether the process has not ended.
func (p *process) runs() bool { return p.life != nil && p.life.Running() }

func (p *process) crash(w *world) error {
	err := p.kill()
	w.shut()
	return err
}

func (p *process) kill() error {
	err := p.life.Cmd.Process.Kill() // it is an error if it has ended by itself
	<-p.life.Ended()
	p.showErrors()
	return err
}

// abort ends a broker that hangs. It returns its log, which ends with the stacks of its goroutines.
func (p *process) abort() string {
	if p.life.Cmd.Process.Signal(syscall.SIGQUIT) == nil {
		<-p.life.Ended()
	}
	return strings.Join(p.life.Since(p.began), "\n")
}

func (p *process) end(w *world) error {
	w.shut()
	return p.stop()
}

// The times that a broker may take. In a cluster it waits for others.
const (
	startTime = 2 * time.Minute
	stopTime  = 30 * time.Second
)

func (p *process) stop() error {
	if err := p.life.Cmd.Process.Signal(os.Interrupt); err != nil {
		return err
	}
	defer p.showErrors()
	return p.life.Wait()
}
