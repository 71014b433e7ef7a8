package config

import (
	"slices"
	"strings"
	"sync"
)

// Options returns all options: first those of the broker, then those of listeners, then those of
// bridges. Each part is in alphabetical order.
func Options() []Option {
	var all []Option
	global := slices.Concat(globalOptions, adminOptions, oidcOptions, authOptions, goAuthOptions,
		otlpOptions, s3Options, clusterOptions)
	broker := slices.SortedFunc(slices.Values(global),
		func(a, b Option) int {
			return strings.Compare(a.Name, b.Name)
		})
	for _, part := range [][]Option{broker, listenerOptions, bridgeOptions} {
		all = append(all, part...)
	}
	for i := range all {
		o := &all[i]
		o.Since = newOptions[o.Name]
		if o.auth != nil || strings.HasPrefix(o.Name, "auth_ban_") ||
			strings.HasPrefix(o.Name, "admin_oidc_") {
			o.Since = "Unio"
		}
		if o.State != Available {
			o.Later = laterWork(o.Name)
		}
	}
	return all
}

// Find returns the option that a word of a file names, or nil.
func Find(word string) *Option { return options().lookup(word) }

// table finds options by their words.
type table struct {
	all      []Option
	words    map[string]*Option // by name and alias
	prefixes map[string]*Option // by name and alias without their "*"
}

// options returns the table of all options. The first call creates it; after that it is only read.
// The parser keeps the table in a field instead of calling this function. The functions that set an
// option
// are part of the table, so they must not refer to it: that would be an initialization cycle.
var options = sync.OnceValue(func() *table {
	t := &table{all: Options(), words: map[string]*Option{}, prefixes: map[string]*Option{}}
	for i := range t.all {
		for _, name := range append([]string{t.all[i].Name}, t.all[i].Aliases...) {
			if prefix, cut := strings.CutSuffix(name, "*"); cut {
				t.prefixes[prefix] = &t.all[i]
			} else {
				t.words[name] = &t.all[i]
			}
		}
	}
	return t
})

// lookup returns the option that a word names, or nil.
func (t *table) lookup(word string) *Option {
	if o := t.words[word]; o != nil {
		return o
	}
	for prefix, o := range t.prefixes {
		if strings.HasPrefix(word, prefix) && word != prefix {
			return o
		}
	}
	return nil
}
