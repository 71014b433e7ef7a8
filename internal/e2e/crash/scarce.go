package main

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

// What a broker has with -scarce: bytes on its volume, and file descriptors.
const (
	volumeSize = 32 << 20
	fileLimit  = 128
)

// What the broker logs when its store stalls, and when that is over. The logs of a cluster may do
// so a moment earlier.
const (
	stalls  = ".unio: nothing can be written"
	resumes = ".unio: writing works again"
)

// cramped is a broker that runs out of space or of descriptors before each crash.
type cramped struct {
	process
	round int
}

var shortages = []struct {
	name   string
	happen func(*cramped, *world) error
}{
	{"the disk is full", func(c *cramped, w *world) error { return c.runFull(w, nil) }},
	{"descriptors run out", (*cramped).runOutOfFiles},
	{"killed on a full disk", func(c *cramped, w *world) error { return c.runFull(w, c.kill) }},
	{"stopped on a full disk", func(c *cramped, w *world) error {
		return c.runFull(w, func() error { return c.end(w) })
	}},
}

func newCramped(o options, dir string) *cramped {
	c := &cramped{process: process{o: o, dir: dir, quiet: true, files: fileLimit}}
	c.lines = "connection_messages false\nadmin_listener 0 " + filepath.Join(dir, "admin") + "\n"
	c.lines += "pid_file " + c.pidFile() + "\n"
	return c
}

func (c *cramped) pidFile() string { return filepath.Join(c.data(), "pid") }

// hasPID returns an error unless the pid_file names the broker.
func (c *cramped) hasPID() error {
	text, err := os.ReadFile(c.pidFile())
	if err == nil && string(text) != fmt.Sprintln(c.life.Cmd.Process.Pid) {
		err = fmt.Errorf("the pid_file has %q", text)
	}
	return err
}

// mountAll gives each broker of a run a volume for its data.
func mountAll(o options, dir string) (unmountAll func(), err error) {
	if o.bridge || o.power {
		return nil, errors.New("-scarce does not go with -bridge or -power")
	}
	homes := []string{dir}
	if o.cluster {
		homes = nil
		for i := range o.nodes {
			homes = append(homes, filepath.Join(dir, fmt.Sprint(i)))
		}
	}
	var all []func()
	for _, home := range homes {
		unmount, err := mount((&process{dir: home}).data())
		if err != nil {
			return nil, err
		}
		all = append(all, unmount)
	}
	return func() {
		for _, unmount := range all {
			unmount()
		}
	}, nil
}

// crash implements target.
func (c *cramped) crash(w *world) error {
	next := shortages[c.round%len(shortages)]
	if c.round++; c.o.verbose {
		fmt.Println(time.Now().Format(time.TimeOnly), next.name)
	}
	err := next.happen(c, w)
	if err == nil {
		err = testenv.Poll(patience, c.hasPID)
	}
	if w.shut(); err == nil {
		if w.open(c.address(), c.address()); !w.serves() {
			err = errors.New("some clients get no answer for a minute after it")
		}
	}
	if err != nil {
		w.r.fault("%s: %v", next.name, err)
		c.life.Kill()
		return errGivenUp
	}
	return c.process.crash(w)
}

// runFull fills the volume as another program would, and frees it again. Unless end is nil, it ends
// the broker in between, and starts it again on the full volume.
func (p *process) runFull(w *world, end func() error) error {
	mark := p.life.Mark()
	if err := errors.Join(p.hogUntilStalled(mark), p.servesWithoutDisk()); err != nil {
		return err
	}
	if end != nil {
		if err := errors.Join(end(), p.hog()); err != nil {
			return err
		}
		if err := p.boot(); err != nil {
			return err
		}
		if err := p.servesWithoutDisk(); err != nil {
			return fmt.Errorf("after the restart: %w", err)
		}
	}
	if w.cluster && !w.serves() {
		return errors.New("the other machines do not go on")
	}
	mark = p.life.Mark()
	return errors.Join(os.Remove(p.hogFile()), p.logs(mark, resumes),
		testenv.Poll(patience, p.stores))
}

// stores returns an error if the broker does not accept a retained message.
func (p *process) stores() error {
	l, err := p.probe()
	if err != nil {
		return err
	}
	defer l.close()
	l.send(&mqtt.Publish{
		QoS: 1, PacketID: 1, Retain: true, Topic: []byte("stored"), Payload: []byte("x"),
	})
	return expectAck(l, mqtt.Success, mqtt.NoMatchingSubscribers)
}

func (p *process) hogFile() string { return filepath.Join(p.data(), "hog") }

// hog leaves no byte free on the volume of the broker.
func (p *process) hog() error {
	f, err := os.OpenFile(p.hogFile(), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }() // its content does not matter
	block := make([]byte, 1<<20)
	for range volumeSize/len(block) + 1 {
		if _, err := f.Write(block); errors.Is(err, syscall.ENOSPC) {
			return nil
		} else if err != nil {
			return err
		}
	}
	return fmt.Errorf("%s is not on a small volume of its own", p.data())
}

// hogUntilStalled also takes the room that the broker gives back before it notices the full disk.
func (p *process) hogUntilStalled(mark int) (err error) {
	holdsWithin(patience, func() bool {
		err = p.hog()
		return err != nil || p.hasLogged(mark, stalls)
	})
	return errors.Join(err, p.logs(mark, stalls))
}

func (p *process) hasLogged(mark int, text string) bool {
	return slices.ContainsFunc(p.life.Since(mark),
		func(line string) bool { return strings.Contains(line, text) })
}

// logs waits until the broker has logged a text after a mark.
func (p *process) logs(mark int, text string) error {
	if !holdsWithin(patience, func() bool { return p.hasLogged(mark, text) }) {
		return fmt.Errorf("the broker does not log %q", text)
	}
	return nil
}

// probe connects a client that the world does not close.
func (p *process) probe() (*link, error) {
	nc, err := net.Dial("tcp", p.address())
	if err != nil {
		return nil, err
	}
	if err := nc.SetDeadline(time.Now().Add(patience)); err != nil {
		return nil, errors.Join(err, nc.Close())
	}
	return connect(new(world), nc, "probe", mqtt.V5, true)
}

// servesWithoutDisk checks that a retained message arrives at QoS 0, and is refused at QoS 1.
func (p *process) servesWithoutDisk() error {
	l, err := p.probe()
	if err != nil {
		return err
	}
	defer l.close()
	l.send(&mqtt.Subscribe{PacketID: 1, Subscriptions: []mqtt.Subscription{{Filter: "probe"}}})
	if _, err := l.read(); err != nil {
		return err
	}
	m := mqtt.Publish{Retain: true, Topic: []byte("probe"), Payload: []byte("x")}
	l.send(&m)
	if got, err := l.read(); err != nil || got.Type() != mqtt.PUBLISH {
		return errors.Join(fmt.Errorf("a message at QoS 0 does not arrive: got %+v", got), err)
	}
	m.QoS, m.PacketID = 1, 2
	l.send(&m)
	return expectAck(l, mqtt.QuotaExceeded)
}

func expectAck(l *link, want ...mqtt.ReasonCode) error {
	got, err := l.read()
	if ack, ok := got.(*mqtt.Ack); !ok || !slices.Contains(want, ack.Reason) {
		return errors.Join(fmt.Errorf("got %+v, want PUBACK with %v", got, want), err)
	}
	return nil
}

// runOutOfFiles has connections take all the descriptors that they get: the store must still open
// files. Then the process gets none at all for a while: the store must wait.
func (c *cramped) runOutOfFiles(*world) error {
	l, err := c.probe()
	if err != nil {
		return err
	}
	defer l.close()
	mark := c.life.Mark()
	for range 2 * fileLimit {
		nc, err := net.Dial("tcp", c.address())
		if err != nil {
			return err
		}
		defer func() { _ = nc.Close() }() // nothing was sent
	}
	// so large that the store begins a new log, and writes a table
	large := &mqtt.Publish{
		QoS: 1, PacketID: 1, Retain: true, Topic: []byte("large"),
		Payload: bytes.Repeat([]byte("x"), volumeSize/16*3/4),
	}
	if err := c.logs(mark, "are reserved"); err != nil {
		return err
	}
	l.send(large)
	if err := expectAck(l, mqtt.NoMatchingSubscribers); err != nil {
		return err
	}
	mark = c.life.Mark()
	if err := limitFiles(c.life.Cmd.Process, 3); err != nil {
		return err
	}
	l.send(large) // it is refused if a flush has stalled the store first
	return errors.Join(l.flush(), c.logs(mark, stalls), limitFiles(c.life.Cmd.Process, fileLimit),
		c.logs(mark, resumes), expectAck(l, mqtt.NoMatchingSubscribers, mqtt.QuotaExceeded))
}

// scarce is the trouble of a cluster with -scarce.
var scarce = kind{"a disk is full, also at a restart", func(f *fleet) error {
	if !f.w.serves() {
		return errors.New("the clients do not begin")
	}
	victim := f.any()
	if err := victim.runFull(f.w, victim.kill); err != nil {
		return err
	}
	return f.whole()
}}
