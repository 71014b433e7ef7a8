package flow

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/keyring"
	"github.com/uniomq/unio/internal/lib/state"
	"github.com/uniomq/unio/store"
)

// Cluster is what flows need of the other nodes.
type Cluster interface {
	// Runs reports whether some node has opened the mailbox with an id.
	Runs(ctx context.Context, id string) (bool, error)
	// Subscribes reports whether all nodes know that the mailbox with an id has some filters.
	Subscribes(ctx context.Context, id string, filters []string) (bool, error)
	// AwaitArrivals waits until the mailbox with an id has what any node has routed to it so far.
	AwaitArrivals(ctx context.Context, id string) error
	// ShareFull makes all nodes know when a mailbox is full. full is asked after Filled.
	ShareFull(o broker.MailboxOptions, full func() bool) (stop func())
	Filled()
	// RefuseUntil makes this node refuse the messages of a mailbox until ctx ends.
	RefuseUntil(ctx context.Context, o broker.MailboxOptions)
	FullElsewhere(id string) bool
	// PurgeLogs removes earlier versions of the Document from the disk of this node.
	PurgeLogs(ctx context.Context) error
}

// secrets keeps the connectors of the API encrypted. Its goroutine converts plain ones, and looks
// for missing keys. It runs from Start to Close.
type secrets struct {
	*environment
	// edit changes the Document, and change what is in force.
	edit   func(change func(m *managed, file *source) error) error
	change func(edit func(next *inForce))

	keys    *keyring.Ring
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
	stored, err := s.secrets.keys.Take(keys)
	if err != nil &&
		slices.ContainsFunc(keys, func(k string) bool { return !slices.Contains(stored, k) }) {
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

// open decrypts the connectors of a Document.
func (c *secrets) open(m *managed, err error) (*managed, error) {
	if err == nil && len(m.Connectors) > 0 {
		c.sawPlain.Store(true)
	}
	if err != nil || len(m.Sealed) == 0 {
		return m, err
	}
	return m.opened(c.keys.All()), nil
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
					c.o.Log.Error("Secrets of connectors: " + text + ".")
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
	m := c.current.Load().managed
	if len(m.locked()) == 0 {
		_, err := c.keys.Add()
		return err
	}
	_, _, err := c.keys.Exchange(ctx)
	keys := c.keys.All()
	if len(m.opened(keys).locked()) < len(m.locked()) {
		err = errors.Join(err, c.o.Alone(func() error {
			c.change(func(next *inForce) { next.managed = next.managed.opened(keys) })
			return nil
		}))
	}
	for _, name := range c.current.Load().managed.locked() {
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
	if c.keys.File() == "" {
		return nil
	}
	if plain := c.current.Load().managed.plain(); len(plain) > 0 {
		key, err := c.keys.Key(ctx)
		if key == "" && err == nil {
			c.unsealed.Store("")
			return errLater
		}
		if err == nil {
			err = c.edit(func(m *managed, _ *source) error { return m.seal(key) })
		}
		if err != nil {
			c.unsealed.Store("its secrets are stored as plain text: " + err.Error())
			return fmt.Errorf("they are not encrypted yet: %w", err)
		}
		c.unsealed.Store("")
		c.o.Log.Info("The connectors of the API are encrypted now. Keep a copy of " +
			c.keys.File() + " apart from the backups.")
	}
	return c.purge(ctx)
}

// purge removes the plain text of earlier Documents from the logs of a cluster and from the store.
func (c *secrets) purge(ctx context.Context) error {
	if c.clustered && c.keys.Seals() && c.sawPlain.Swap(false) {
		if err := c.o.Cluster.PurgeLogs(ctx); err != nil {
			c.sawPlain.Store(true)
			return fmt.Errorf("their plain text may still be in the logs of the cluster: %w", err)
		}
	}
	if c.purged {
		return nil
	}
	// In a cluster the store has a Document only if the broker was alone before.
	in := c.o.Broker.Store()
	text, found, err := in.Get(managedTable, Document)
	if err != nil || !found {
		return err
	}
	if m, err := managedJSON.Decode(text); err != nil {
		return err
	} else if len(m.plain()) > 0 && !c.sealStored(ctx, m) {
		return errLater
	}
	if p, ok := in.(purger); ok {
		if err := p.Purge(ctx, managedTable, Document); err != nil {
			return fmt.Errorf("their plain text may still be in the files of the store: %w", err)
		}
	}
	c.purged = true
	return nil
}

// sealStored seals the Document in the store of a cluster. Only the owner of its shard succeeds.
func (c *secrets) sealStored(ctx context.Context, m *managed) bool {
	key, _ := c.keys.Key(ctx) // then there is none
	if !c.clustered || key == "" || m.seal(key) != nil {
		return false
	}
	text, err := m.encode()
	return err == nil && state.Commit(c.o.Broker.Store(), func(tx *store.Tx) error {
		return tx.Put(managedTable, Document, text)
	}) == nil
}
