package documents

import (
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"slices"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/lib/files"
)

// File is a file that all nodes have in the same version, or something that is in no file.
type File struct {
	Name   string // of the document, which is the same on all nodes
	Option string // which names the file
	Path   string // on this node; empty: it is in no file
}

// The options whose files are shared.
const (
	Passwords       = "password_file"
	ACL             = "acl_file"
	Rules           = "rules_file"
	Keys            = "psk_file"
	DynamicSecurity = "plugin_opt_config_file"
	Accounts        = "admin_file"
)

// key returns the name by which the rest of the broker knows the file.
func (f *File) key() string {
	if f.Path == "" {
		return f.Name
	}
	return f.Path
}

// FilesOf returns the files that a node with a configuration shares with the others of its cluster.
//
// If all listeners have the same file, the document is called as the option. Otherwise the name
// also has the number of the listener: the listeners of all nodes correspond in their order.
func FilesOf(cfg *config.Config) []File {
	if cfg.Cluster.Name == "" || !cfg.Cluster.ShareAccess {
		return nil
	}
	all := []File{{Accounts, Accounts, cfg.AccountsFile()}}
	// Each path becomes one document, and the empty path of an unset option none.
	known := map[string]bool{"": true, cfg.AccountsFile(): true}
	for _, option := range []struct {
		name string
		path func(*config.Listener) string
	}{
		{Passwords, func(l *config.Listener) string { return l.PasswordFile }},
		{ACL, func(l *config.Listener) string { return l.ACLFile }},
		{Rules, func(l *config.Listener) string { return l.RulesFile }},
		{Keys, func(l *config.Listener) string { return l.TLS.PSKFile }},
		{DynamicSecurity, func(l *config.Listener) string { return l.DynamicSecurity.ConfigFile }},
	} {
		isSameForAll := true
		for i := range cfg.Listeners {
			isSameForAll = isSameForAll &&
				option.path(&cfg.Listeners[i]) == option.path(&cfg.Listeners[0])
		}
		for i := range cfg.Listeners {
			path, name := option.path(&cfg.Listeners[i]), option.name
			if known[path] {
				continue
			}
			known[path] = true
			if !isSameForAll {
				name = fmt.Sprintf("%s-%d", name, i+1)
			}
			all = append(all, File{name, option.name, path})
		}
	}
	return all
}

// withNames returns the shared files of a configuration, and a File without a path for each of the
// names that stands for a document in no file.
func withNames(cfg *config.Config, names iter.Seq[string]) []File {
	all := FilesOf(cfg)
	for _, name := range slices.Compact(slices.Sorted(names)) {
		if cfg.Cluster.Name != "" && inNoFile.MatchString(name) {
			all = append(all, File{Name: name, Option: name})
		}
	}
	return all
}

// placeholder returns the text of a file without content, for a node that lacks the file and will
// get it from the others. ok is false if the broker can do without the file.
func (f *File) placeholder() (text []byte, ok bool) {
	switch f.Option {
	case Passwords, ACL, Rules, Keys:
		return []byte{}, true
	case DynamicSecurity:
		return []byte("{}"), true
	}
	return nil, false
}

// Absent returns empty texts for the shared files that do not exist, but that a start will not
// miss, because the node has a copy or joins a cluster. A check of the configuration reads them in
// place of the files.
func Absent(cfg *config.Config, joins bool) files.Shared {
	all := absent{texts: make(map[string][]byte)}
	for _, f := range FilesOf(cfg) {
		text, needed := f.placeholder()
		if _, err := os.Stat(f.Path); !needed || !errors.Is(err, fs.ErrNotExist) {
			continue
		}
		// The copy is the cluster's version, which the node has saved in its last run.
		if _, err := os.Stat(filepath.Join(FolderOf(cfg), f.Name)); err == nil || joins {
			all.texts[f.Path] = text
		}
	}
	return all
}

type absent struct {
	files.Alone
	texts map[string][]byte // by path
}

// Read implements files.Shared.
func (a absent) Read(path string) ([]byte, bool) {
	text, ok := a.texts[path]
	return text, ok
}
