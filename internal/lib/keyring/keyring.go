// Package keyring has the keys that encrypt the secrets of what operators create.
package keyring

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/internal/lib/files"
)

// Ring is flow_key_file. Each line is a key. The first one encrypts, and all of them decrypt. So
// keys are only added, and the nodes of a cluster need not agree on one.
type Ring struct {
	Cluster   Cluster // needed once Clustered is set
	Clustered atomic.Bool

	mu    sync.Mutex
	path  string   // empty: nothing is stored, so nothing is encrypted
	known []string // all that were read or added, also if the file has lost them
	// lostAt is since when Take has found that the file lacks known keys. It is zero otherwise.
	lostAt time.Time
}

// editTime is how long a file may lack keys because somebody is writing it.
const editTime = 3 * time.Second

const minKey = 32 // characters

// readKeys returns the text of a key file, and its keys. A missing file has none.
func readKeys(path string) (text string, keys []string, err error) {
	data, err := files.Read(path, files.MaxSecret)
	if path == "" || errors.Is(err, fs.ErrNotExist) {
		return "", nil, nil
	}
	for i, line := range strings.Split(string(data), "\n") {
		switch line = strings.TrimSpace(line); {
		case line == "" || line[0] == '#':
		case len(line) < minKey:
			err = fmt.Errorf("%s:%d: expected a key of at least %d characters", path, i+1, minKey)
		default:
			keys = append(keys, line)
		}
	}
	return string(data), keys, err
}

// Use names the file. A broker that has had one keeps it, because it keeps its store.
func (k *Ring) Use(path string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if path != "" {
		k.path = path
	}
}

// File returns the path of the file. It is empty if nothing is stored.
func (k *Ring) File() string {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.path
}

// All returns the keys to decrypt with.
func (k *Ring) All() []string {
	k.mu.Lock()
	defer k.mu.Unlock()
	_, keys, _ := readKeys(k.path) // Add reports it
	k.known = append(k.known, lacking(k.known, keys)...)
	return slices.Clone(k.known)
}

// Add adds keys to the file, and returns those that the file has, also after an error.
func (k *Ring) Add(more ...string) (stored []string, err error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	text, stored, err := readKeys(k.path)
	return k.complete(text, stored, more, err)
}

// Take is Add for the keys that the nodes offer each other all the time. An editor or a copy first
// empties the file, and would go on to write into one that Add has replaced. So Take waits for
// editTime before it puts back what the file has lost.
func (k *Ring) Take(offered []string) (stored []string, err error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	text, stored, err := readKeys(k.path)
	hasLost := err == nil && len(lacking(stored, k.known)) > 0
	if !hasLost {
		k.lostAt = time.Time{}
	} else if k.lostAt.IsZero() {
		k.lostAt = time.Now()
	}
	if hasLost && time.Since(k.lostAt) < editTime && len(lacking(k.known, offered)) == 0 {
		return stored, nil
	}
	return k.complete(text, stored, offered, err)
}

// complete writes the known keys and some more into the file, given the results of readKeys.
func (k *Ring) complete(text string, stored, more []string, err error) ([]string, error) {
	k.known = append(k.known, lacking(k.known, slices.Concat(stored, more))...)
	if more = lacking(stored, k.known); err == nil && len(more) > 0 && k.path != "" {
		text = strings.TrimSpace(text) + "\n" + strings.Join(more, "\n") + "\n"
		if err = files.Replace(k.path, []byte(strings.TrimPrefix(text, "\n"))); err == nil {
			stored = append(stored, more...)
			k.lostAt = time.Time{}
		}
	}
	if err != nil {
		err = fmt.Errorf("the key of connectors cannot be kept in %s: %w; fix that, or name "+
			"another file in flow_key_file", k.path, err)
	}
	return stored, err
}

// lacking returns the keys of all that have lacks, each once.
func lacking(have, all []string) (more []string) {
	for _, key := range all {
		if !slices.Contains(have, key) && !slices.Contains(more, key) {
			more = append(more, key)
		}
	}
	return more
}

// Read returns the keys of a file. A missing file has none.
func Read(path string) ([]string, error) {
	_, keys, err := readKeys(path)
	return keys, err
}
