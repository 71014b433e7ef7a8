package spool

import (
	"fmt"
	"maps"
	"regexp"
	"strconv"
	"strings"
	"sync"
)

// needed matches the names of tables, manifests, markers and the lock.
var needed = regexp.MustCompile(`^(\d+\.(sst|blob)|MANIFEST-\d+|marker\..*|LOCK)$`)

// census finds what another program has done to the folder: the database would go on without
// noticing, and the next start would lack data.
type census struct {
	seen map[string]bool // at the last count; only that uses it

	mu       sync.Mutex
	removed  map[string]bool // by the database, or about to be
	manifest int             // the highest number of one that the database has made
}

func manifestNumber(name string) int {
	digits, ok := strings.CutPrefix(name, "MANIFEST-")
	if n, err := strconv.Atoi(digits); ok && err == nil {
		return n
	}
	return 0
}

// making is called before the database creates a file.
func (c *census) making(name string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.manifest = max(c.manifest, manifestNumber(name))
}

// removing is called before the database removes a file.
func (c *census) removing(name string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.removed == nil {
		c.removed = make(map[string]bool)
	}
	c.removed[name] = true
}

// count returns an error if a file has gone since the last count, or a later manifest has come.
func (c *census) count(list func() ([]string, error)) error {
	c.mu.Lock()
	before := maps.Clone(c.removed)
	c.mu.Unlock()
	names, err := list()
	if err != nil {
		return nil // there may be no descriptor for it
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	now := make(map[string]bool, len(c.seen))
	for _, name := range names {
		if !needed.MatchString(name) {
			continue
		}
		if c.seen != nil && !c.seen[name] && manifestNumber(name) > c.manifest {
			return fmt.Errorf("%s of another database was copied into the folder while the broker "+
				"ran; the folder has parts of both now, so restore it while the broker is stopped", name)
		}
		now[name] = true
	}
	for name := range c.seen {
		if !now[name] && !c.removed[name] {
			return fmt.Errorf("%s was removed from the folder while the broker ran", name)
		}
	}
	maps.DeleteFunc(c.removed, func(name string, _ bool) bool { return before[name] && !now[name] })
	c.seen = now
	return nil
}

// foreign returns an error if another program has changed the folder.
func (s *FS) foreign() error {
	return s.census.count(func() ([]string, error) { return s.List(s.dir) })
}
