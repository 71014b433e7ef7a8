package flow

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/lib/state"
	"github.com/uniomq/unio/store"
)

// Cluster is what flows need of the other nodes.
type Cluster interface {
	// Level returns the level of the format that all nodes know.
	Level() int
	// ShareKeys calls TakeKeys on all other nodes. It returns an answer for each of them; nil if
	// it has given none.
	ShareKeys(ctx context.Context, keys []string) [][]string
	// Runs reports whether some node has opened the mailbox with an id.
	Runs(ctx context.Context, id string) (bool, error)
	// ShareFull makes all nodes know when a mailbox is full. full is asked after Filled.
	ShareFull(o broker.MailboxOptions, full func() bool) (stop func())
	Filled()
	FullElsewhere(id string) bool
	// PurgeLogs removes earlier versions of the Document from the disk of this node.
	PurgeLogs(ctx context.Context) error
}

// sealedLevel is the level of a cluster from which all nodes read sealed connectors.
const sealedLevel = 2

// secrets keeps the connectors of the API encrypted. Its goroutine converts plain ones, and looks
// for missing keys. It runs from Start to Close.
type secrets struct {
	s       *Flows
	keys    keyring
	wake    chan struct{}
	stop    context.CancelFunc // nil before start
	running sync.WaitGroup
	purged  bool // the files of the store have no earlier Document
	// a Document with plain connectors was read, so the logs of a cluster have it
	sawPlain atomic.Bool
	unsealed atomic.Value // a string: why the last conversion has failed
}

// TakeKeys adds the keys of another node to flow_key_file, and returns all that the file has.
func (s *Flows) TakeKeys(keys []string) []string {
	stored, err := s.secrets.keys.add(keys...)
	if err != nil && len(lacking(stored, keys)) > 0 {
		s.secrets.look()
	}
	return stored
}

// look has the goroutine look whether there is something to do.
func (c *secrets) look() {
	select {
	case c.wake <- struct{}{}:
	default:
	}
}

// isTime reports whether connectors are to be sealed.
func (c *secrets) isTime() bool {
	return c.keys.file() != "" && (!c.s.clustered || c.s.o.Cluster.Level() >= sealedLevel)
}

// exchange gives the keys to the other nodes, and takes theirs. It returns those in the file, and
// whether most nodes have the first one.
func (c *secrets) exchange(ctx context.Context) (stored []string, safe bool, err error) {
	stored, err = c.keys.add()
	if !c.s.clustered || !c.isTime() {
		return stored, true, err
	}
	answers := c.s.o.Cluster.ShareKeys(ctx, stored)
	stored, err = c.keys.add(slices.Concat(answers...)...)
	have := 1
	for _, theirs := range answers {
		if len(stored) > 0 && slices.Contains(theirs, stored[0]) {
			have++
		}
	}
	return stored, 2*have > len(answers)+1, err
}

// key returns the key to seal with, or "" if it is not the time for that. It makes the first one.
// The key is on the disks of most nodes, as the Document will be.
func (c *secrets) key(ctx context.Context) (string, error) {
	if !c.isTime() {
		return "", nil
	}
	stored, safe, err := c.exchange(ctx)
	if len(stored) == 0 && err == nil {
		stored, err = c.keys.add(rand.Text() + rand.Text())
		safe = false
	}
	if len(stored) > 0 && !safe {
		stored, safe, err = c.exchange(ctx)
	}
	switch {
	case len(stored) == 0:
		return "", err
	case !safe:
		return "", fmt.Errorf("a majority of the nodes must be able to write the key to "+
			"flow_key_file: %w",
			files.ErrTooFew)
	}
	return stored[0], nil
}

// open decrypts the connectors of a Document.
func (c *secrets) open(m *made, err error) (*made, error) {
	if err == nil && len(m.Connectors) > 0 {
		c.sawPlain.Store(true)
	}
	if err != nil || len(m.Sealed) == 0 {
		return m, err
	}
	return m.opened(c.keys.all()), nil
}

func (c *secrets) start() {
	ctx, stop := context.WithCancel(context.Background())
	c.stop = stop
	c.running.Go(func() {
		for told := ""; ctx.Err() == nil; {
			var again <-chan time.Time
			err := errors.Join(c.unlock(ctx), c.convert(ctx))
			if err == nil {
				told = ""
			} else {
				again = time.After(2 * time.Second)
				text := strings.ReplaceAll(err.Error(), "\n", "; ")
				if text != told && text != errLater.Error() && ctx.Err() == nil {
					c.s.o.Log.Error("Secrets of connectors: " + text + ".")
				}
				told = text
			}
			select {
			case <-again:
			case <-c.wake:
			case <-ctx.Done():
			}
		}
	})
}

func (c *secrets) end() {
	if c.stop != nil {
		c.stop()
		c.running.Wait()
	}
}

// errLater is no failure.
var errLater = errors.New("the conversion waits for other nodes")

// unlock opens the connectors whose keys were missing, if the file or another node has them now.
func (c *secrets) unlock(ctx context.Context) error {
	m := c.s.current.Load().made
	if len(m.locked()) == 0 {
		_, err := c.keys.add()
		return err
	}
	_, _, err := c.exchange(ctx)
	keys := c.keys.all()
	if len(m.opened(keys).locked()) < len(m.locked()) {
		err = errors.Join(err, c.s.o.Alone(func() error {
			c.s.change(func(next *inForce) { next.made = next.made.opened(keys) })
			return nil
		}))
	}
	for _, name := range c.s.current.Load().made.locked() {
		err = errors.Join(err, lockedError(name))
	}
	return err
}

// purger is a store that can remove earlier values from its files, as disk.Store can.
type purger interface {
	Purge(ctx context.Context, table, key string) error
}

// convert seals what an earlier release has stored.
func (c *secrets) convert(ctx context.Context) error {
	if c.keys.file() == "" {
		return nil
	}
	if plain := c.s.current.Load().made.plain(); len(plain) > 0 {
		key, err := c.key(ctx)
		if key == "" && err == nil {
			c.unsealed.Store("")
			return errLater
		}
		if err == nil {
			err = c.s.edit(func(m *made, _ *source) error { return m.seal(key) })
		}
		if err != nil {
			c.unsealed.Store("its secrets are stored as plain text: " + err.Error())
			return fmt.Errorf("they are not encrypted yet: %w", err)
		}
		c.unsealed.Store("")
		c.s.o.Log.Info("The connectors of the API are encrypted now. Keep a copy of " +
			c.keys.file() + " apart from the backups.")
	}
	return c.purge(ctx)
}

// purge removes the plain text of earlier Documents from the logs of a cluster and from the store.
func (c *secrets) purge(ctx context.Context) error {
	if c.s.clustered && c.isTime() && c.sawPlain.Swap(false) {
		if err := c.s.o.Cluster.PurgeLogs(ctx); err != nil {
			c.sawPlain.Store(true)
			return fmt.Errorf("their plain text may still be in the logs of the cluster: %w", err)
		}
	}
	if c.purged {
		return nil
	}
	// In a cluster the store has a Document only if the broker was alone before.
	in := c.s.o.Broker.Store()
	text, found, err := in.Get(madeTable, Document)
	if err != nil || !found {
		return err
	}
	if m, err := parseMade(text); err != nil {
		return err
	} else if len(m.plain()) > 0 && !c.sealStored(ctx, m) {
		return errLater
	}
	if p, ok := in.(purger); ok {
		if err := p.Purge(ctx, madeTable, Document); err != nil {
			return fmt.Errorf("their plain text may still be in the files of the store: %w", err)
		}
	}
	c.purged = true
	return nil
}

// sealStored seals the Document in the store of a cluster. Only the owner of its shard succeeds.
func (c *secrets) sealStored(ctx context.Context, m *made) bool {
	key, _ := c.key(ctx) // then there is none
	if !c.s.clustered || key == "" || m.seal(key) != nil {
		return false
	}
	text, err := m.encode()
	return err == nil && state.Commit(c.s.o.Broker.Store(), func(tx *store.Tx) error {
		return tx.Put(madeTable, Document, text)
	}) == nil
}
