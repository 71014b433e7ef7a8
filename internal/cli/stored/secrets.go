package stored

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/bridge"
	"github.com/uniomq/unio/internal/flow"
	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/internal/lib/keyring"
	"github.com/uniomq/unio/internal/things/registry"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/disk"
)

// A backup has encrypted secrets, but not their keys (ADR 75). Backup and restore both say so.

// keyFileOf returns flow_key_file. Without a configuration it is the default, beside the store.
func keyFileOf(cfg *config.Config, dir string) string {
	if cfg == nil {
		cfg = &config.Config{Persistence: true, PersistenceLocation: filepath.Dir(dir)}
	}
	return cfg.FlowKey()
}

// mayHaveKeys reports whether a key file has keys, or cannot be read.
func mayHaveKeys(keyFile string) bool {
	keys, err := keyring.Read(keyFile)
	return len(keys) > 0 || err != nil
}

func noteKeyFile(w io.Writer, keyFile string) {
	fmt.Fprintf(w, "Note: the backup does not contain %s. Keep a copy of it elsewhere: a restore "+
		"needs it for the secrets of connectors, bridges and access keys.\n", keyFile)
}

// lockedSecrets has the names of what a key file does not decrypt.
type lockedSecrets struct {
	connectors, bridges, accessKeys []string
}

// warnOfLockedSecrets names what flow_key_file does not decrypt in a restored store, and in the
// documents of a cluster.
func warnOfLockedSecrets(w io.Writer, cfg *config.Config, dir string, shared map[string][]byte) {
	keyFile := keyFileOf(cfg, dir)
	locked, err := findLockedSecrets(dir, shared, keyFile)
	if err != nil {
		fmt.Fprintf(w, "Warning: %v.\n", err)
	}
	const saveAgain = "save them again. Their messages stay queued until then"
	for _, kind := range []struct {
		what, remedy string
		names        []string
	}{
		{"connectors", saveAgain, locked.connectors},
		{"bridges", saveAgain, locked.bridges},
		{"access keys", "replace them. Their requests are refused until then", locked.accessKeys},
	} {
		if len(kind.names) > 0 {
			fmt.Fprintf(w, "Warning: these %s need their secret again: %s. Put the key file of "+
				"the old broker at %s, or %s.\n",
				kind.what, strings.Join(kind.names, ", "), keyFile, kind.remedy)
		}
	}
}

// findLockedSecrets returns what it has found also after an error. A document in shared replaces
// the one in the store.
func findLockedSecrets(
	dir string, shared map[string][]byte, keyFile string,
) (locked lockedSecrets, _ error) {
	keys, keysErr := keyring.Read(keyFile)
	r, err := disk.OpenReader(dir)
	if err != nil {
		return locked, err
	}
	flows, bridges := shared[flow.Document], shared[bridge.Document]
	readErr := r.Values(func(v *store.Value) error {
		switch {
		case v.Table == format.FlowTable && len(flows) == 0:
			flows = bytes.Clone(v.Data)
		case v.Table == format.ConsoleTable && v.Key == bridge.Document && len(bridges) == 0:
			bridges = bytes.Clone(v.Data)
		default:
			if id, isLocked := registry.LockedKey(v, keys); isLocked {
				locked.accessKeys = append(locked.accessKeys, id)
			}
		}
		return nil
	})
	var flowsErr, bridgesErr error
	locked.connectors, flowsErr = flow.Locked(flows, keys)
	locked.bridges, bridgesErr = bridge.Locked(bridges, keys)
	return locked, errors.Join(keysErr, readErr, flowsErr, bridgesErr, r.Close())
}
