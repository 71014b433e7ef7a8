package bridge

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/internal/lib/keyring"
	"github.com/uniomq/unio/internal/lib/state"
)

// Document is the name of the text with the bridges that operators have made.
const Document = "bridges"

// The errors of changes.
var (
	ErrUnknown = errors.New("there is no bridge with this name")
	ErrInFile  = errors.New("the configuration file has a bridge with this name")
)

var errLocked = errors.New("it needs its secrets again: flow_key_file lacks the key that they " +
	"were encrypted with. Put that file back, or save the bridge again")

// managed is the content of the Document.
type managed struct {
	Bridges map[string]stored `json:"bridges"`
}

// stored is a Definition without its secrets. A bridge whose key is lost still queues messages.
type stored struct {
	Definition
	Sealed []byte            `json:"sealed,omitempty"`
	Plain  map[string]string `json:"plain,omitempty"` // only without persistence
}

var managedJSON = state.JSON[managed]{
	Version: format.Console,
	Empty:   func() *managed { return &managed{Bridges: make(map[string]stored)} },
}

// split takes the secrets out of a Definition.
func split(d Definition) stored {
	s := stored{Definition: Definition{Options: map[string]string{}, Topics: d.Topics}}
	s.Plain = make(map[string]string)
	for option, value := range d.Options {
		if isSecret(option, value) {
			s.Plain[option] = value
		} else {
			s.Options[option] = value
		}
	}
	s.Withheld = slices.Sorted(maps.Keys(s.Plain))
	return s
}

// open returns the Definition with its secrets, or with stand-ins if no key fits.
func (s stored) open(name string, keys []string) (d Definition, ok bool) {
	ok = s.Sealed == nil || keyring.Open(keys, sessionOf(name), s.Sealed, &s.Plain)
	d = Definition{Options: maps.Clone(s.Options), Topics: s.Topics}
	for _, option := range s.Withheld {
		d.Options[option] = cmp.Or(s.Plain[option], standIns[option])
	}
	return d, ok
}

// Locked returns the names of the bridges in a Document whose secrets none of the keys decrypts.
func Locked(document []byte, keys []string) (names []string, _ error) {
	m, err := managedJSON.Decode(document)
	for _, name := range slices.Sorted(maps.Keys(m.Bridges)) {
		if _, ok := m.Bridges[name].open(name, keys); !ok {
			names = append(names, name)
		}
	}
	return names, err
}

// Use puts another Document in force.
func (s *Bridges) Use(text []byte) error {
	m, err := managedJSON.Decode(text)
	if err != nil {
		return err
	}
	return s.o.Alone(func() error {
		inactive := s.Inactive()
		s.change(func() { s.managed = m.Bridges })
		s.forgetInactive(inactive)
		return nil
	})
}

// recall reads the Document at the start.
func (s *Bridges) recall() error {
	var text []byte
	err := s.o.Alone(func() (err error) {
		if text, err = s.document.Read(); err != nil {
			return err
		}
		m, err := managedJSON.Decode(text)
		s.change(func() { s.managed = m.Bridges })
		return err
	})
	if err != nil {
		return fmt.Errorf("the bridges that operators created: %w", err)
	}
	if len(text) > 0 && !s.document.Shared() { // the broker may have been alone before
		if err := s.document.Share(); err != nil {
			s.log.Warn("Other nodes do not have the bridges from the console: " + err.Error())
		}
	}
	return nil
}

// unlock opens the secrets whose key was missing, if the file or another node has it now.
func (s *Bridges) unlock(ctx context.Context) {
	s.mu.Lock()
	locked := slices.ContainsFunc(s.wanted, func(b *settings) bool { return b.locked })
	s.mu.Unlock()
	if locked {
		_, _, _ = s.o.Keys.Exchange(ctx) // the bridge says that it is still locked
		s.change(func() {})
	}
}

// planManaged adds the bridges of the Document to those that are wanted. mu is held.
func (s *Bridges) planManaged(keys []string) {
	s.inactive = make(map[string]error)
	for _, name := range slices.Sorted(maps.Keys(s.managed)) {
		d, ok := s.managed[name].open(name, keys)
		b, err := d.compile(name, s.cfg.FlowAllowHosts, false)
		if err = cmp.Or(inFile(s.cfg, name), err); err != nil {
			s.inactive[name] = err
			continue
		}
		b.locked, b.room = !ok, roomOf(&b.Bridge, s.cfg)
		s.wanted = append(s.wanted, b)
	}
}

func inFile(cfg *config.Config, name string) error {
	if slices.ContainsFunc(cfg.Bridges, func(b config.Bridge) bool {
		return b.Name == name || b.LocalClientID == sessionOf(name)
	}) {
		return ErrInFile
	}
	return nil
}

// snapshot returns what is in force. It is never changed, but replaced.
func (s *Bridges) snapshot() (*config.Config, map[string]stored) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.cfg, s.managed
}

// Inactive returns why bridges of the Document do not run, by name.
func (s *Bridges) Inactive() map[string]error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.inactive
}

// Definitions returns the bridges that operators have made, without their secrets.
func (s *Bridges) Definitions() map[string]Definition {
	_, managed := s.snapshot()
	all := make(map[string]Definition, len(managed))
	for name, b := range managed {
		all[name] = b.Definition
	}
	return all
}

// accept checks what an operator has sent, and adds the secrets that it keeps. A stored secret must
// not follow to another server, or lose its TLS.
func (s *Bridges) accept(
	ctx context.Context, name string, sent Definition,
) (Definition, *settings, error) {
	cfg, managed := s.snapshot()
	s.mu.Lock()
	d, isClustered := sent.tidy(name, s.hostName()), s.clustered
	s.mu.Unlock()
	if err := inFile(cfg, name); err != nil {
		return d, nil, err
	}
	old, ok := managed[name].open(name, s.o.Keys.All())
	ok = ok && maps.Equal(split(d).Options, managed[name].Options)
	for _, option := range sent.Withheld {
		switch {
		case d.Options[option] != "":
		case !ok || old.Options[option] == "":
			return d, nil, wrong(option, "enter it again: it is kept only if no option changes")
		default:
			d.Options[option] = old.Options[option]
		}
	}
	b, err := d.compile(name, cfg.FlowAllowHosts, true)
	if err == nil && isClustered {
		err = b.checkLevel(s.o.Cluster.Level())
	}
	if err != nil {
		return d, nil, err
	}
	return d, b, b.foresee(ctx)
}

// Set adds a bridge, or replaces it. Its queued messages stay.
func (s *Bridges) Set(ctx context.Context, name string, sent Definition) error {
	d, _, err := s.accept(ctx, name, sent)
	if err != nil {
		return err
	}
	b := split(d)
	if len(b.Plain) > 0 && s.o.Keys.Seals() {
		key, err := s.o.Keys.Key(ctx)
		if err != nil {
			return Mistake{err} // so that the operator reads what to do
		}
		if b.Sealed, err = keyring.Seal(key, sessionOf(name), b.Plain); err != nil {
			return err
		}
		b.Plain = nil
	}
	return s.edit(func(all map[string]stored) error {
		all[name] = b
		if len(all) > maxManaged {
			return wrong("name", "the API creates at most %d bridges", maxManaged)
		}
		return nil
	})
}

// maxManaged bounds the work of a change, which reads all bridges again.
const maxManaged = 200

// Delete removes a bridge, with its queued messages.
func (s *Bridges) Delete(name string) error {
	cfg, _ := s.snapshot()
	return s.edit(func(all map[string]stored) error {
		if _, known := all[name]; !known {
			return cmp.Or(inFile(cfg, name), ErrUnknown)
		}
		delete(all, name)
		return nil
	})
}

func (s *Bridges) edit(change func(map[string]stored) error) error {
	return state.Edit(s.document, managedJSON, func(m *managed) error { return change(m.Bridges) })
}

// Export returns the bridges that operators have made as files, by name, without their secrets.
func (s *Bridges) Export() (map[string]string, error) {
	_, managed := s.snapshot()
	all := make(map[string]string)
	for _, name := range slices.Sorted(maps.Keys(managed)) {
		lines, files := managed[name].text(name)
		for _, option := range managed[name].Withheld {
			lines = append(lines, "# Add the secret: "+cmp.Or(pemOptions[option], option))
		}
		maps.Copy(all, files)
		all["bridges.conf"] += strings.Join(lines, "\n") + "\n\n"
	}
	return all, nil
}
