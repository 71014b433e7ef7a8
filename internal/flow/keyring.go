package flow

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/lib/files"
)

// keyring is flow_key_file. Each line is a key. The first one encrypts, and all of them decrypt. So
// keys are only added, and the nodes of a cluster need not agree on one.
type keyring struct {
	mu    sync.Mutex
	path  string   // empty: nothing is stored, so nothing is encrypted
	known []string // all that were read or added, also if the file has lost them
}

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

// checkKeyFile returns what is wrong with flow_key_file. Only its place is a mistake: without the
// keys the broker can do all else.
func checkKeyFile(cfg *config.Config) ([]config.Warning, error) {
	const option = "flow_key_file"
	at, path := cfg.Origin(option, -1), cfg.FlowKey()
	if path == "" {
		return nil, nil
	}
	full, _ := filepath.Abs(path) // without a working folder the store does not open either
	folder, _ := filepath.Abs(cfg.StorePath())
	if strings.HasPrefix(full, folder+string(filepath.Separator)) {
		return nil, config.Errors{}.Add(
			errors.New("expected a file outside the folder of the store, which backups copy"),
			at.File, at.Line, option)
	}
	_, _, err := readKeys(path)
	info, missing := os.Stat(path)
	if err == nil && missing == nil && files.ReadableByAll(info) {
		err = fmt.Errorf("every user on this host can read %s: use chmod o-r", path)
	}
	if err != nil {
		file := cmp.Or(at.File, path) // no line names the default
		w := config.Warning{File: file, Line: at.Line, Option: option, Msg: err.Error()}
		return []config.Warning{w}, nil
	}
	return nil, nil
}

// use names the file. A broker that has had one keeps it, because it keeps its store.
func (k *keyring) use(path string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if path != "" {
		k.path = path
	}
}

func (k *keyring) file() string {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.path
}

// all returns the keys to decrypt with.
func (k *keyring) all() []string {
	k.mu.Lock()
	defer k.mu.Unlock()
	_, keys, _ := readKeys(k.path) // add reports it
	k.known = append(k.known, lacking(k.known, keys)...)
	return slices.Clone(k.known)
}

// add adds keys to the file, and returns those that the file has, also after an error.
func (k *keyring) add(more ...string) (stored []string, err error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	text, stored, err := readKeys(k.path)
	k.known = append(k.known, lacking(k.known, slices.Concat(stored, more))...)
	if more = lacking(stored, k.known); err == nil && len(more) > 0 && k.path != "" {
		text = strings.TrimSpace(text) + "\n" + strings.Join(more, "\n") + "\n"
		if err = files.Replace(k.path, []byte(strings.TrimPrefix(text, "\n"))); err == nil {
			stored = append(stored, more...)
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
