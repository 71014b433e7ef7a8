package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/testkit/testenv"
)

// peer is a broker that is measured.
type peer struct {
	name    string
	version string
	setup   string // description of its configuration
	// prepare finds or builds the broker, and sets version.
	prepare func(ctx context.Context, l *lab, p *peer) error
	// command returns the command line and the environment to start the broker in its own folder.
	command func(p *peer, at *placeholders) (args, env []string, err error)
	binary  string
	can     features // what its configuration supports
	sync    string   // the value of persistence_sync, which only Unio has
	// kept says that the broker is started only once, because it starts slowly. SIGSTOP halts it
	// while other brokers are measured.
	kept bool
	life *running         // the process of a kept broker
	stop func(r *running) // cleans up after the broker has ended; may be nil
}

// label returns the broker's name, and for Unio also its persistence_sync.
func (p *peer) label() string { return strings.TrimSpace(p.name + " " + p.sync) }

// withSync returns a copy of Unio with another persistence_sync.
func (p *peer) withSync(sync string) *peer {
	c := *p
	c.sync = sync
	return &c
}

// running is a running broker.
type running struct {
	*testenv.Process
	addr    string
	dir     string
	log     testenv.Buffer // both outputs
	pid     int
	peer    *peer
	needs   features
	startup time.Duration // how long it took until it accepted connections
	// loadEnv is that of the scenario.
	loadEnv []string
}

const (
	startTimeout = 60 * time.Second
	stopTimeout  = 15 * time.Second
	pollInterval = 10 * time.Millisecond
)

// start starts a broker, or continues one that is kept. It returns when the broker accepts
// connections.
func (l *lab) start(ctx context.Context, p *peer, needs features) (*running, error) {
	if p.life != nil {
		return p.life, proceed(p.life.Cmd.Process)
	}
	dir, err := os.MkdirTemp(l.work, p.name)
	if err != nil {
		return nil, err
	}
	return l.launch(ctx, p, dir, needs)
}

// launch starts a broker in a folder, which may have the data of an earlier process.
func (l *lab) launch(ctx context.Context, p *peer, dir string, needs features) (*running, error) {
	at, err := l.placeholders(dir, needs)
	if err != nil {
		return nil, err
	}
	args, env, err := p.command(p, at)
	if err != nil {
		return nil, fmt.Errorf("start %s: %w", p.name, err)
	}
	r := &running{
		dir: dir, addr: net.JoinHostPort("127.0.0.1", strconv.Itoa(at.Port)), peer: p, needs: needs,
	}
	cmd := exec.Command("taskset", append([]string{"-c", strconv.Itoa(l.brokerCore)}, args...)...)
	env = append(env, r.environmentMark())
	cmd.Env, cmd.Dir = append(os.Environ(), env...), dir
	cmd.Stdout, cmd.Stderr = &r.log, &r.log
	began := time.Now()
	if r.Process, err = testenv.Launch(cmd); err != nil {
		return nil, fmt.Errorf("start %s: %w", p.name, err)
	}
	r.pid, r.Timeout = cmd.Process.Pid, stopTimeout // taskset replaces itself with the broker
	if err := r.ready(ctx); err != nil {
		r.end()
		return nil, fmt.Errorf("start %s: %w\n%s", p.name, err, &r.log)
	}
	r.startup = time.Since(began)
	if p.kept {
		p.life = r
	}
	return r, nil
}

// ready waits until the broker accepts connections.
func (r *running) ready(ctx context.Context) error {
	for end := time.Now().Add(startTimeout); time.Now().Before(end); time.Sleep(pollInterval) {
		if nc, err := net.Dial("tcp", r.addr); err == nil {
			return nc.Close()
		}
		select {
		case <-r.Ended():
			return errors.New("it ended at once; " + foregroundAdvice)
		case <-ctx.Done():
			return ctx.Err()
		default:
		}
	}
	return fmt.Errorf("it does not listen on %s after %v", r.addr, startTimeout)
}

// target returns the arguments with which unio bench reaches the broker.
func (r *running) target() []string {
	switch {
	case r.needs.has(withTLS):
		return []string{"--broker", "mqtts://" + r.addr, "--cafile", filepath.Join(r.dir, pemFile)}
	case r.needs.has(withWebSocket):
		return []string{"--broker", "ws://" + r.addr}
	}
	return []string{"--broker", r.addr}
}

// halt ends a broker. If the broker is kept, halt only pauses it.
func (r *running) halt() {
	if r.peer.life == r {
		_ = pause(r.Cmd.Process)
		return
	}
	r.end()
}

// end ends the broker and removes its folder.
func (r *running) end() {
	_ = proceed(r.Cmd.Process)
	if r.peer.stop == nil {
		r.killAll() // An orderly end would take time to save data that nothing reads.
	} else {
		_ = r.Stop() // the measurement does not depend on the status
		r.peer.stop(r)
	}
	os.RemoveAll(r.dir)
}

// end ends the process of a kept broker.
func (p *peer) end() {
	if p.life != nil {
		p.life.end()
		p.life = nil
	}
}

// configFile writes a broker's configuration and returns its path.
func configFile(dir, name, text string) (string, error) {
	path := filepath.Join(dir, name)
	return path, os.WriteFile(path, []byte(text), 0o600)
}
