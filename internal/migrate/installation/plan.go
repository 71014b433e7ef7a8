// Package installation makes a configuration for Unio from that of an installed Mosquitto: the same
// lines, with copies of the files that they name, in folders of Unio's own. It never changes a file
// of Mosquitto.
package installation

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"runtime"
	"strings"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/lib/files"
)

// A File is a file to create.
type File struct {
	Path   string
	From   string // the file of Mosquitto that it is made from
	Text   []byte
	Access Access
	Option string // the option that names it, if it is converted from a plugin
	// Link is empty, or the path of a symbolic link to the file.
	Link string
}

// Access says who may use a file.
type Access int

// All values of Access.
const (
	Public  Access = iota // everybody may read it
	Private               // only the broker's group may read it
	Changed               // the broker changes it, and nobody else may read it
)

// A Plan has the files to create, and what will differ from Mosquitto.
type Plan struct {
	To      Places
	Files   []File   // the configuration is the first one
	Folders []string // folders for files that are included, possibly empty
	Notes   []string

	old      []string          // what Write renames before it creates the files
	head     []string          // lines to add above the others
	copies   map[string]string // new paths, by the paths of Mosquitto's files
	taken    map[string]bool   // the new paths
	replaced map[place]string  // the new texts of the lines about a converted plugin
	file     string            // the file that is being read
	line     int
	nested   bool // the file is an included one
}

// New plans what to create for the configuration of Mosquitto at path. The error is that of a file
// that exists and cannot be read. Files that are missing have no copy.
func New(path string, to Places) (*Plan, error) {
	p := &Plan{To: to, copies: map[string]string{}, taken: map[string]bool{}}
	p.taken[to.ConfigFile()], p.replaced = true, map[place]string{}
	p.convertGoAuth(path)
	ofPlugins := p.Files
	p.Files = nil // The configuration comes first.
	if err := p.convert(path, to.ConfigFile()); err != nil {
		return nil, err
	}
	p.Files = append(p.Files, ofPlugins...)
	return p, nil
}

// Add adds a line to the configuration.
func (p *Plan) Add(line string) { p.head = append(p.head, line) }

// finish puts the added lines into the configuration.
func (p *Plan) finish() {
	main := &p.Files[0]
	made := "# Made by 'unio migrate' from " + main.From + ", which was not changed."
	head := strings.Join(append([]string{made}, p.head...), "\n") + "\n"
	main.Text = append([]byte(head), main.Text...)
	p.head = nil
}

// convert plans a file of the configuration.
func (p *Plan) convert(from, to string) error {
	text, mode, err := read(from)
	if err != nil {
		return err
	}
	at := len(p.Files)
	access := Public
	if mode.Perm()&0o004 == 0 { // it may have the password of a bridge, for example
		access = Private
	}
	p.Files = append(p.Files, File{Path: to, From: from, Access: access})
	outer, outerLine := p.file, p.line
	p.file, p.line = from, 0
	var b strings.Builder
	for line := range strings.Lines(string(text)) {
		p.line++
		next, found := p.replaced[place{p.file, p.line}]
		if !found {
			next, err = p.convertLine(strings.TrimRight(line, "\r\n"))
		}
		if err != nil {
			return err
		}
		b.WriteString(next + "\n")
	}
	p.file, p.line = outer, outerLine
	p.Files[at].Text = []byte(b.String())
	return nil
}

// read reads a file of Mosquitto. Its user may have replaced the file.
func read(path string) (text []byte, mode fs.FileMode, err error) {
	f, err := files.Open(path)
	if err != nil {
		return nil, 0, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, 0, err
	}
	text, err = files.ReadOpen(f, files.MaxUsers)
	return text, info.Mode(), err
}

const blanks = " \t"

// split returns the option of a line and its value.
func split(line string) (word, value string) {
	line = strings.Trim(strings.TrimPrefix(line, "\ufeff"), blanks+"\r\n")
	if i := strings.IndexAny(line, blanks); i > 0 {
		return line[:i], strings.TrimLeft(line[i:], blanks)
	}
	return line, ""
}

// convertLine returns the line that replaces a line of Mosquitto's configuration.
func (p *Plan) convertLine(line string) (string, error) {
	word, value := split(line)
	o := config.Find(word)
	if o == nil || value == "" {
		return line, nil
	}
	next, err := p.convertValue(o.Name, word, value)
	if err != nil || next == value {
		return line, err
	}
	if next == "" {
		return "# " + word + " " + value, nil
	}
	return word + " " + next, nil
}

// convertValue returns the new value of an option, or "" if the line is not needed.
func (p *Plan) convertValue(option, word, value string) (string, error) {
	if option == "plugin_opt_*" {
		option = strings.TrimPrefix(strings.TrimPrefix(word, "plugin_opt_"), "auth_opt_")
	}
	switch option {
	case "include_dir":
		if p.nested {
			p.note("include_dir has no effect in an included file, and is left out")
			return "", nil
		}
		return p.include(value)
	case "password_file", "acl_file", "psk_file", "password_init_file", "config_file":
		return p.copy(value, option)
	case "cafile", "capath", "certfile", "keyfile", "crlfile", "http_dir",
		"bridge_cafile", "bridge_capath", "bridge_certfile", "bridge_keyfile":
		// These files stay where they are, and Unio's service starts in another folder.
		if !filepath.IsAbs(value) && exists(value) {
			return filepath.Abs(value)
		}
	case "user":
		if p.To.User != "" && p.To.User != value {
			p.note("the broker's user is %s, not %s, because Unio's service starts as this user",
				p.To.User, value)
			return p.To.User, nil
		}
	case "persistence_location":
		return p.To.Data + string(filepath.Separator), nil
	case "db_file":
		return filepath.Join(p.To.Data, filepath.Base(value)), nil
	case "log_dest":
		if file, ok := strings.CutPrefix(value, "file"); ok {
			name := strings.ReplaceAll(filepath.Base(strings.Trim(file, blanks)), "mosquitto",
				"unio")
			p.note("the log goes to %s", filepath.Join(p.To.Log, name))
			return "file " + filepath.Join(p.To.Log, name), nil
		}
	case "pid_file":
		if filepath.Base(filepath.Dir(value)) == "mosquitto" {
			p.note("there is no pid_file, because Mosquitto's service makes its folder; " +
				"'unio signal' needs none")
			return "", nil
		}
	}
	return value, nil
}

// fileFor returns the place of a new file that an option names. A service may write only to its
// data folder, so the files that the broker changes are there. People and their scripts look for
// passwords and ACLs beside the configuration, so these have a link there, except on Windows.
func (p *Plan) fileFor(option, name string) File {
	in := func(folder string) string { return p.free(filepath.Join(folder, name)) }
	isOfUsers := option == "password_file" || option == "acl_file"
	switch {
	case !isOfUsers && option != "config_file":
		return File{Path: in(p.To.Config), Access: Private}
	case !isOfUsers || runtime.GOOS == "windows":
		return File{Path: in(p.To.Data), Access: Changed}
	case filepath.Dir(p.To.Data) == p.To.Config: // No service keeps the broker out of this folder.
		return File{Path: in(p.To.Config), Access: Changed}
	}
	return File{Path: in(p.To.Data), Link: in(p.To.Config), Access: Changed}
}

// name returns the path by which the configuration names a file. That is the link, because some
// editors replace a link with the edited file.
func (f *File) name() string { return cmp.Or(f.Link, f.Path) }

// include plans all files of a folder.
func (p *Plan) include(dir string) (string, error) {
	to := p.free(filepath.Join(p.To.Config, filepath.Base(dir)))
	names, err := config.Included(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return dir, nil // the line stays, and is reported as a mistake
	}
	if err != nil {
		return "", err
	}
	p.Folders = append(p.Folders, to)
	p.nested = true
	defer func() { p.nested = false }()
	for _, name := range names {
		if err := p.convert(filepath.Join(dir, name), filepath.Join(to, name)); err != nil {
			return "", err
		}
	}
	return to, nil
}

// copy plans a copy of the file that an option names, and returns its path.
func (p *Plan) copy(from, option string) (string, error) {
	if to := p.copies[from]; to != "" {
		return to, nil
	}
	text, _, err := read(from)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", err
	}
	f := p.fileFor(option, filepath.Base(from))
	f.From, f.Text = from, text
	p.copies[from] = f.name()
	if text != nil {
		p.Files = append(p.Files, f)
	}
	return f.name(), nil
}

// free returns path, or a similar path if another file of the plan has this one.
func (p *Plan) free(path string) string {
	for next, n := path, 2; ; next, n = fmt.Sprintf("%s-%d", path, n), n+1 {
		if !p.taken[next] {
			p.taken[next] = true
			return next
		}
	}
}

// note adds what will differ because of the current line.
func (p *Plan) note(format string, args ...any) {
	p.Notes = append(p.Notes, fmt.Sprintf("%s:%d: ", p.file, p.line)+fmt.Sprintf(format, args...))
}
