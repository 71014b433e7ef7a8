package api

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/access/auth/sql"
	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/lib/lazyregexp"
)

// This file checks a configuration that an operator sends. It may name any file of the host, and a
// message about a file may quote it. ADR 77 tells how the answer keeps such text out.

// The limits of a configuration that is sent.
const (
	maxNamed   = 1000     // lines that name files
	maxForeign = 16 << 20 // bytes of a file that the configuration in force does not name
	maxFlows   = 1 << 20  // the same for flow_file: parsing TOML takes 25 times its size
)

const (
	sentName = "unio.conf"
	withheld = "the text is not shown, because it may quote a file that the active configuration " +
		"does not name; 'unio -c FILE --test-config' on the broker's host shows it"
)

// namesFile matches the options whose value is a file or a folder.
var namesFile = lazyregexp.New(`(file|capath|_dir|_location|_cache)$`)

// pathsOf returns the files and folders that the value of an option names.
func pathsOf(option, value string) []string {
	switch {
	case strings.HasSuffix(option, "_sql_url"):
		return sql.Files(value)
	case namesFile.MatchString(option) && value != "":
		return []string{value}
	}
	return nil
}

// named is a path, and what it is used for. The secret of the cluster is not an acl_file.
type named struct{ option, path string }

// sent is a configuration that an operator has sent.
type sent struct {
	lines   []string
	paths   []string        // all that it names
	foreign map[int][]named // by line: what the configuration in force does not name
}

func newSent(text string, inForce *config.Config) *sent {
	known := map[named]bool{}
	for _, section := range inForce.Sections() {
		for _, s := range section.Settings {
			for _, path := range pathsOf(s.Option, s.Value) {
				known[named{s.Option, path}] = true
			}
		}
	}
	s := &sent{foreign: map[int][]named{}}
	s.lines = strings.Split(strings.TrimLeft(text, "\ufeff"), "\n")
	for i := range s.lines {
		option, value := s.cut(i + 1)
		for _, path := range pathsOf(option, value) {
			s.paths = append(s.paths, path)
			if n := (named{option, path}); !known[n] {
				s.foreign[i+1] = append(s.foreign[i+1], n)
			}
		}
	}
	return s
}

// cut returns the option and the value of a line. Both are empty if it has no option.
func (s *sent) cut(line int) (option, value string) {
	if line < 1 || line > len(s.lines) {
		return "", ""
	}
	text := strings.Trim(s.lines[line-1], " \t\r")
	i := strings.IndexAny(text, " \t")
	if i < 0 || config.Find(text[:i]) == nil {
		return "", ""
	}
	return text[:i], strings.TrimLeft(text[i:], " \t")
}

// without returns the text with empty lines in place of those that name some foreign files.
func (s *sent) without(leave func(named) bool) string {
	lines := slices.Clone(s.lines)
	for line, all := range s.foreign {
		if slices.ContainsFunc(all, leave) {
			lines[line-1] = ""
		}
	}
	return strings.Join(lines, "\n")
}

// unreadable returns what is wrong with foreign files before anything is read of them.
func (s *sent) unreadable() map[int]error {
	all := map[int]error{}
	for line, some := range s.foreign {
		for _, n := range some {
			var err error
			switch {
			case n.option == "include_dir":
				var names []string
				names, err = config.Included(n.path)
				for i := 0; err == nil && i < len(names); i++ {
					err = files.Check(filepath.Join(n.path, names[i]), maxForeign)
				}
			case n.option == "flow_file":
				err = files.Check(n.path, maxFlows)
			case n.option == "auth_sql_url" || strings.HasSuffix(n.option, "file"):
				err = files.Check(n.path, maxForeign)
			}
			if err != nil && !errors.Is(all[line], files.ErrTooLarge) {
				all[line] = err
			}
		}
	}
	return all
}

// withhold returns a message without all that a foreign file may have put into it.
func (s *sent) withhold(m configMistake, unreadable map[int]error) configMistake {
	if m.File == sentName {
		option, _ := s.cut(m.Line)
		if err := unreadable[m.Line]; err != nil {
			return configMistake{m.File, m.Line, option, err.Error()}
		}
		return configMistake{m.File, m.Line, option, withheld}
	}
	if slices.ContainsFunc(s.paths, func(path string) bool {
		return path == m.File || filepath.Clean(path) == filepath.Dir(m.File)
	}) {
		return configMistake{File: m.File, Line: m.Line, Text: withheld}
	}
	return configMistake{File: sentName, Text: withheld} // an included file has named it
}

// verdict is what a check has found. parsed says that it has got as far as the named files.
type verdict struct {
	mistakes, warnings []configMistake
	parsed             bool
}

// check checks a configuration, and also the files that it names if deep is set.
func (s settings) check(text string, deep bool) (v verdict) {
	cfg, err := config.Parse(sentName, strings.NewReader(text))
	if v.parsed = err == nil; v.parsed {
		if folder := s.Config().DefaultFolder; folder != "" {
			cfg.PersistByDefault(folder)
		}
		var more []config.Warning
		if deep {
			more, err = s.CheckFiles(cfg)
		}
		for _, w := range slices.Concat(cfg.Warnings, more) {
			v.warnings = append(v.warnings, configMistake{w.File, w.Line, w.Option, w.Msg})
		}
	}
	v.mistakes = mistakesOf(err)
	return v
}

// judge checks what was sent. It keeps the text of a message only if the same message comes
// without any foreign file being read.
func (s settings) judge(c *sent) verdict {
	unreadable := c.unreadable()
	var large []configMistake
	for _, line := range slices.Sorted(maps.Keys(unreadable)) {
		if err := unreadable[line]; errors.Is(err, files.ErrTooLarge) {
			option, _ := c.cut(line)
			large = append(large, configMistake{sentName, line, option, err.Error() +
				"; 'unio -c FILE --test-config' checks larger ones than the API does"})
		}
	}
	if len(large) > 0 {
		return verdict{mistakes: large}
	}
	v := s.check(strings.Join(c.lines, "\n"), true)
	if len(c.foreign) == 0 || len(v.mistakes)+len(v.warnings) == 0 {
		return v
	}
	plain := []verdict{s.check(c.without(func(n named) bool {
		return n.option == "include_dir" // the only files that parsing reads
	}), false)}
	if v.parsed {
		plain = append(plain, s.check(c.without(func(named) bool { return true }), true))
	}
	safe := map[configMistake]bool{}
	for _, p := range plain {
		for _, m := range slices.Concat(p.mistakes, p.warnings) {
			safe[m] = true
		}
	}
	for _, all := range [][]configMistake{v.mistakes, v.warnings} {
		for i, m := range all {
			if !safe[m] {
				all[i] = c.withhold(m, unreadable)
			}
		}
	}
	return v
}

func (s settings) validate(ctx context.Context, in *configText) (*configCheck, error) {
	c := newSent(in.Body.Text, s.Config())
	if len(c.paths) > maxNamed {
		return nil, admin.Invalid("body.text",
			fmt.Sprintf("expected a configuration that names at most %d files", maxNamed))
	}
	if len(c.paths) > 0 {
		admin.Note(ctx, slog.String("files", strings.Join(c.paths, ", ")))
	}
	select {
	case s.checking <- struct{}{}:
		defer func() { <-s.checking }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	v, out := s.judge(c), &configCheck{}
	out.Body.OK, out.Body.Mistakes, out.Body.Warnings = len(v.mistakes) == 0, v.mistakes, []string{}
	for _, w := range v.warnings {
		warning := config.Warning{File: w.File, Line: w.Line, Option: w.Option, Msg: w.Text}
		out.Body.Warnings = append(out.Body.Warnings, warning.String())
	}
	return out, nil
}
