package installation

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/migrate/goauth"
)

type place struct {
	file string
	line int
}

func placeOf(o goauth.Option) place { return place{o.File, o.Line} }

// Replaces reports whether a line of Mosquitto's is about a plugin that is converted.
func (p *Plan) Replaces(file string, line int) bool {
	_, found := p.replaced[place{file, line}]
	return found
}

// A scannedLine is an option of Mosquitto's configuration.
type scannedLine struct {
	goauth.Option
	listener place // the line that begins its listener; zero for the default one
}

// scan returns the options of a file, with those of the files that it includes. It skips what it
// cannot read, which Plan.convert reports.
func scan(path string, nested bool) (lines []scannedLine) {
	text, _, _ := read(path)
	var listener place
	number := 0
	for line := range strings.Lines(string(text)) {
		number++
		word, value := split(line)
		switch {
		case word == "" || word[0] == '#':
			continue
		case word == "listener":
			listener = place{path, number}
		case word == "include_dir" && !nested:
			names, _ := config.Included(value)
			for _, name := range names {
				lines = append(lines, scan(filepath.Join(value, name), true)...)
			}
		}
		option := goauth.Option{Name: word, Value: value, File: path, Line: number}
		lines = append(lines, scannedLine{option, listener})
	}
	return lines
}

// setupAt returns the plugin that lines[at] names.
func setupAt(lines []scannedLine, at int) goauth.Setup {
	s := goauth.Setup{Plugin: lines[at].Option, ReadFile: func(path string) ([]byte, error) {
		text, _, err := read(path)
		return text, err
	}}
	perListener, isOwn := false, false
	for i, l := range lines {
		kind, name, _ := strings.Cut(l.Name, "_opt_")
		switch {
		case l.Name == "per_listener_settings":
			perListener = l.Value == "true"
		case isPlugin(l.Name) || l.Name == "global_plugin" || l.Name == "plugin_load":
			isOwn = i == at
		}
		switch {
		case i == at:
		case isOwn && (kind == "auth" || kind == "plugin"):
			l.Name = name
			s.Options = append(s.Options, l.Option)
		case !perListener || l.listener == lines[at].listener || l.Name == "global_plugin":
			s.Others = append(s.Others, l.Option)
		}
	}
	return s
}

func isPlugin(word string) bool { return word == "auth_plugin" || word == "plugin" }

func goAuthSetups(lines []scannedLine) (setups []goauth.Setup) {
	for i, l := range lines {
		if !isPlugin(l.Name) {
			continue
		}
		if s := setupAt(lines, i); s.IsGoAuth() {
			setups = append(setups, s)
		}
	}
	return setups
}

// clash reports whether two setups load the same file with different options. The plugin has only
// one set of options in a process.
func clash(a, b goauth.Setup) bool {
	values := func(s goauth.Setup) map[string]string {
		all := make(map[string]string)
		for _, o := range s.Options {
			all[o.Name] = o.Value
		}
		return all
	}
	return a.Plugin.Value == b.Plugin.Value && !maps.Equal(values(a), values(b))
}

// convertGoAuth plans what replaces the lines of each plugin mosquitto-go-auth in a configuration.
func (p *Plan) convertGoAuth(path string) {
	setups := goAuthSetups(scan(path, false))
	for _, s := range setups {
		if slices.ContainsFunc(setups, func(other goauth.Setup) bool { return clash(s, other) }) {
			p.Notes = append(p.Notes, fmt.Sprintf("%s:%d: go-auth is not converted: it is loaded "+
				"again with other options, and then the last ones hold for all its listeners; "+
				"give them the same options", s.Plugin.File, s.Plugin.Line))
			continue
		}
		result, mistakes := goauth.Convert(s)
		for _, m := range mistakes {
			m.Msg = "go-auth is not converted: " + m.Msg
			p.Notes = append(p.Notes, m.Error())
		}
		if len(mistakes) == 0 {
			p.replacePlugin(s, result)
		}
	}
}

// replacePlugin turns the plugin's options into comments without their values, which may be
// secrets, and puts the new lines in the place of the plugin.
func (p *Plan) replacePlugin(s goauth.Setup, result goauth.Result) {
	for _, o := range s.Options {
		p.replaced[placeOf(o)] = "# auth_opt_" + o.Name + ": see above"
	}
	for _, o := range result.Obsolete {
		p.replaced[placeOf(o)] = "# " + o.Name + " " + o.Value
	}
	out := []string{"# " + s.Plugin.Name + " " + s.Plugin.Value}
	for _, l := range result.Lines {
		if l.Text != nil {
			f := p.fileFor(l.Option, l.Value)
			f.From, f.Text, f.Option = l.From, l.Text, l.Option
			p.Files = append(p.Files, f)
			l.Value = f.name()
		}
		out = append(out, l.Option+" "+l.Value)
	}
	p.replaced[placeOf(s.Plugin)] = strings.Join(out, "\n")
	for _, note := range result.Notes {
		p.Notes = append(p.Notes, note.String())
	}
}
