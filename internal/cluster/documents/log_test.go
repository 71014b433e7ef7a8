package documents

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/cluster/replica"
	"github.com/uniomq/unio/internal/testkit/nodetest"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

// cluster is a log for nodes in one process. All agree at once, unless too few are there.
type cluster struct {
	t        *testing.T
	mu       sync.Mutex
	all      map[string]replica.Document
	machines map[uint64]*machine
	tooFew   bool
}

// node has a folder with the files of one node.
type machine struct {
	*cluster
	*Keeper // nil: it is off
	id      uint64
	dir     string
	out     *strings.Builder // the log

	using   sync.Mutex
	inForce map[string]string // by option
	lines   *lines            // of dynamic security
	cannot  string            // text that the node does not understand
}

func newCluster(t *testing.T) *cluster {
	return &cluster{
		t: t, all: make(map[string]replica.Document), machines: make(map[uint64]*machine),
	}
}

// add adds a node that is off. Its files have these texts.
func (c *cluster) add(files map[string]string) *machine {
	c.t.Helper()
	m := &machine{cluster: c, id: uint64(len(c.machines) + 1), dir: c.t.TempDir()}
	c.machines[m.id] = m
	for name, text := range files {
		m.write(name, text)
	}
	return m
}

func (m *machine) path(name string) string { return filepath.Join(m.dir, name) }

func (m *machine) write(name, text string) {
	m.t.Helper()
	servertest.Write(m.t, m.path(name), text)
}

func (m *machine) read(name string) string {
	m.t.Helper()
	return string(testenv.ReadFile(m.t, m.path(name)))
}

func (m *machine) config() *config.Config {
	m.t.Helper()
	c := nodetest.Config{
		Dir: m.dir, DataDir: m.dir, Port: 1883, Member: &nodetest.Member{},
		Lines: []string{
			"password_file " + m.path("passwd"),
			"plugin /mosquitto_dynamic_security.so", "plugin_opt_config_file " + m.path("dynsec"),
		},
	}
	return c.Parse(m.t)
}

// start starts the node.
func (m *machine) start() *machine {
	m.t.Helper()
	m.out, m.inForce, m.lines = new(strings.Builder), make(map[string]string), new(lines)
	k := New(slog.New(slog.NewTextHandler(m.out, nil)))
	k.Recall(m.config(), len(m.all) > 0, m.uses())
	for _, option := range []string{Passwords, DynamicSecurity} { // as the broker does
		f := File{Option: option, Path: m.path(map[string]string{
			Passwords: "passwd", DynamicSecurity: "dynsec",
		}[option])}
		text, ok := k.Read(f.Path)
		if !ok {
			text, _ = os.ReadFile(f.Path)
		}
		m.inForce[option] = string(text)
		m.lines.text = string(text)
	}
	k.Start(m, m.id)
	m.cluster.mu.Lock()
	m.Keeper = k
	for name, d := range m.all {
		k.Document(name, d, 0)
	}
	m.cluster.mu.Unlock()
	if err := k.Agree(m.t.Context()); err != nil {
		m.t.Fatal(err)
	}
	return m
}

func (m *machine) stop() {
	k := m.Keeper
	m.cluster.mu.Lock()
	m.Keeper = nil
	m.cluster.mu.Unlock()
	k.Close()
}

// settle reads the files again, as a reload does, and waits for the other nodes.
func (c *cluster) settle(m *machine) {
	c.t.Helper()
	if err := m.Prepare(m.config()); err != nil {
		c.t.Fatal(err)
	}
	m.Settle(c.t.Context())
	for _, m := range c.machines {
		if m.Keeper != nil {
			m.Settle(c.t.Context())
		}
	}
}

// Change implements Log.
func (m *machine) Change(_ context.Context, c replica.Change) error {
	m.cluster.mu.Lock()
	defer m.cluster.mu.Unlock()
	if m.tooFew {
		return replica.ErrTooFew
	}
	d := m.all[c.Name]
	switch c.Kind {
	case replica.Nothing:
		return nil
	case replica.Replace:
		if c.Version != d.Version {
			return replica.ErrOutdated
		}
		d = replica.Document{Version: d.Version + 1, Start: d.Version + 1, Data: c.Data}
	case replica.Append:
		d.Version++
		d.Commands = append(d.Commands, c.Data)
	case replica.Condense:
		if c.Version <= d.Start {
			return replica.ErrOutdated
		}
		d.Commands = append([][]byte{}, d.Commands[c.Version-d.Start:]...)
		d.Start, d.Data = c.Version, c.Data
	}
	m.all[c.Name] = d
	for _, other := range m.machines {
		if other.Keeper != nil {
			other.Document(c.Name, d, m.id)
		}
	}
	return nil
}

// Bans is a document in no file.
const Bans = "bans"

func (m *machine) uses() (all []Kind) {
	for _, name := range []string{Passwords, ACL, Accounts, DynamicSecurity, Bans} {
		all = append(all, Kind{name, m.Check, m.Use, m.Executor})
	}
	return all
}

func (m *machine) Check(_ *File, text []byte) error {
	if strings.Contains(string(text), "mistake") {
		return errors.New("there is a mistake")
	}
	return nil
}

func (m *machine) Use(f *File, text []byte, _ bool) error {
	m.cluster.mu.Lock()
	k := m.Keeper
	m.cluster.mu.Unlock()
	if k != nil {
		if read, _ := k.Read(f.key()); !bytes.Equal(read, text) {
			m.t.Errorf("a broker that reads its files now gets %q instead of %q", read, text)
		}
	}
	m.using.Lock()
	defer m.using.Unlock()
	if m.cannot != "" && strings.Contains(string(text), m.cannot) {
		return errors.New("unknown word " + m.cannot)
	}
	m.inForce[f.Option] = string(text)
	return nil
}

func (m *machine) has(option string) string {
	m.using.Lock()
	defer m.using.Unlock()
	return m.inForce[option]
}

func (m *machine) Executor(*File) Executor { return m.lines }

// lines is an Executor whose commands are lines that are appended.
type lines struct {
	mu     sync.Mutex
	text   string
	loaded int
}

func (l *lines) Load(text []byte, commands [][]byte) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.loaded++
	l.text = string(text)
	for _, c := range commands {
		l.text += string(c) + "\n"
	}
	return nil
}

func (l *lines) Execute(command []byte, mine any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.text += string(command) + "\n"
	if mine != nil {
		*mine.(*string) = l.text // the answer
	}
}

func (l *lines) Text() []byte {
	l.mu.Lock()
	defer l.mu.Unlock()
	return []byte(l.text)
}

func (l *lines) Create() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.text = "first\n"
	return nil
}
