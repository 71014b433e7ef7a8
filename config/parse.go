package config

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/uniomq/unio/internal/lib/files"
)

// maxLine is the longest line that is accepted, in bytes.
const maxLine = 1 << 20

// Load reads the configuration file at path and the files that it includes. The
// error is of type [Errors].
func Load(path string) (*Config, error) {
	p := newParser()
	p.cfg.file = path
	p.readFile(path)
	return p.result()
}

// Check is like Load, but returns a configuration in any case. It has what the lines without
// mistakes ask for. It is for looking at the files that it names, and not for running a broker.
func Check(path string) (*Config, error) {
	p := newParser()
	p.cfg.file = path
	p.readFile(path)
	if _, err := p.result(); err != nil {
		return p.cfg, err
	}
	return p.cfg, nil
}

// Parse reads a configuration from r. Messages use name as the name of the file. The
// error is of type [Errors].
func Parse(name string, r io.Reader) (*Config, error) {
	p := newParser()
	p.read(name, r)
	return p.result()
}

// parser reads the lines of a configuration and sets the values as the table
// of options says.
type parser struct {
	table    *table
	cfg      *Config
	security security // the options of the broker
	sections []*section
	// the listener that port, bind_address and listener options above all listeners configure
	byPort *section
	made   int // number of sections created so far
	// separate is the value of per_listener_settings; secured says that the file already had an
	// option of the scope Security.
	separate, secured bool

	file   string   // the file that is being read
	line   int      // the number of the current line
	option string   // the option of the line, as the file spells it
	nested bool     // the file is an included one
	cur    *section // the last listener above the line in the same file; nil for none

	bridges []*bridgeSection
	bridge  *bridgeSection // the last one above the line in the same file; nil for none

	plugin        *plugin            // the plugin that plugin_opt_... lines belong to
	loaded        map[string]*plugin // the plugins of plugin_load lines, by name
	brokerPlugins []*plugin          // the plugins that apply to the whole broker

	seen   map[string]bool // names of the options that the file already had
	size   int64           // of the files that were read, in bytes
	errors Errors
}

// section is a listener and the lines that belong to it.
type section struct {
	Listener
	security
	number int  // counts sections in the order in which they are created
	asked  bool // a listener, port or bind_address line created it
	admin  bool // an admin_listener line created it
}

// security holds the options that belong to the broker or to a listener; nil or empty
// if no line sets them.
type security struct {
	anonymous, emptyID                         *bool
	idPrefix, passwordFile, aclFile, rulesFile string
	pskFile                                    string
	plugins                                    []*plugin
	auth                                       []authLine
}

// target is the place where the value of an option is stored.
type target struct {
	*parser
	cfg      *Config
	section  *section  // for PerListener options
	security *security // for Security options
	first    bool      // it is the first line of this option
}

// newParser returns a parser whose configuration has all default values.
func newParser() *parser {
	p := &parser{
		table: options(), seen: map[string]bool{},
		cfg: &Config{Log: Log{Facility: NoFacility}, MaxQueuedMessages: BoundedByRoom},
	}
	for i := range p.table.all {
		if o := &p.table.all[i]; o.Scope == Global {
			p.setDefault(o, nil)
		}
	}
	return p
}

// newSection returns a listener with all default values.
func (p *parser) newSection() *section {
	s := &section{Listener: Listener{Port: DefaultPort}, number: p.made}
	p.made++
	for i := range p.table.all {
		if o := &p.table.all[i]; o.Scope == PerListener {
			p.setDefault(o, s)
		}
	}
	return s
}

// setDefault sets an option to the default from the table. It panics if the default is
// not valid, because that is a mistake in the table.
func (p *parser) setDefault(o *Option, s *section) {
	if o.set == nil || o.Default == "" {
		return
	}
	values := []string{o.Default}
	if o.Repeated {
		values = strings.Fields(o.Default)
	}
	for i, text := range values {
		v, _, err := o.read(text)
		if err == nil {
			err = o.set(&target{parser: p, cfg: p.cfg, section: s, first: i == 0}, v)
		}
		if err != nil {
			panic(fmt.Sprintf("config: default of %s: %v", o.Name, err))
		}
	}
}

// readFile reads the file at path.
func (p *parser) readFile(path string) {
	text, err := p.load(path)
	if err != nil {
		if pathErr, ok := errors.AsType[*os.PathError](err); ok {
			err = pathErr.Err
		}
		p.errors = append(p.errors,
			&Error{File: path, Msg: "expected a file to read: " + err.Error()})
		return
	}
	p.size += int64(len(text))
	p.read(path, bytes.NewReader(text))
}

// load returns the text of a file. All files together have a limit. The main one may be a pipe,
// such as /dev/stdin.
func (p *parser) load(path string) ([]byte, error) {
	if info, err := os.Stat(path); p.nested || err != nil || info.IsDir() {
		return files.Read(path, files.MaxText-p.size)
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return files.ReadOpen(f, files.MaxText)
}

// read reads the lines of a file.
func (p *parser) read(name string, r io.Reader) {
	p.file, p.line, p.cur, p.bridge = name, 0, nil, nil
	lines := bufio.NewScanner(r)
	lines.Buffer(nil, maxLine)
	for lines.Scan() && !p.errors.Full(name, p.line+1) {
		p.line++
		line := lines.Text()
		if p.line == 1 {
			line = strings.TrimPrefix(line, "\ufeff") // the byte order mark
		}
		p.readLine(strings.Trim(line, blanks+"\r"))
	}
	if err := lines.Err(); err != nil {
		p.line++
		p.option = ""
		p.fail(expected("lines of at most %d bytes: %v", maxLine, err))
	}
}

// readLine handles one line. The caller has removed the blanks at both ends.
func (p *parser) readLine(line string) {
	if line == "" || line[0] == '#' {
		return
	}
	word, rest := cutWord(line)
	p.option = word
	o := p.table.lookup(word)
	if o == nil {
		p.option = ""
		p.fail(p.table.unknown(word))
		return
	}
	if o.Scope == PerBridge && !p.inBridge(o) {
		p.fail(expected("a connection line above it"))
		return
	}
	v, extra, err := o.read(rest)
	if err != nil {
		p.fail(err)
		return
	}
	if extra != "" && extra[0] != '#' {
		p.warn("takes one value; %q is ignored", extra)
	}
	if o.State != Available {
		p.unavailable(o, v)
	}
	if o.set != nil {
		p.set(o, v)
	}
}

// unavailable handles a line whose option is not available.
func (p *parser) unavailable(o *Option, v value) {
	asked := o.inert == "" || v.text != o.inert && (o.Kind != Bool || v.on != (o.inert == "true"))
	if asked && o.State == Refused {
		p.fail(problem("not supported: " + o.Doc))
	}
}

// set stores the value of an available option.
func (p *parser) set(o *Option, v value) {
	t := &target{parser: p, cfg: p.cfg, security: &p.security, first: !p.seen[o.Name]}
	p.seen[o.Name] = true
	switch o.Scope {
	case PerListener:
		t.section = p.currentSection(o)
	case Security:
		p.secured = true
		if p.separate {
			if p.cur == nil {
				p.fail(expected("a listener above it, because of per_listener_settings"))
				return
			}
			t.security = &p.cur.security
		}
	case Global, PerBridge:
	}
	at := Origin{p.file, p.line} // kept here, because include_dir changes p.file and p.line
	if err := o.set(t, v); err != nil {
		p.fail(err)
		return
	}
	l := line{option: o.Name, text: o.format(v), at: at, section: broker, repeated: o.Repeated}
	switch {
	case o.Scope == PerListener && t.section != nil: // admin_listener off belongs to none
		l.section = t.section.number
	case o.Scope == Security && p.separate:
		l.section = p.cur.number
	case o.Scope == PerBridge:
		l.section = p.bridge.number
	}
	p.pluginLine(&l, o)
	p.cfg.note(l)
}

// fail records a mistake in the current line.
func (p *parser) fail(err error) {
	p.errors = append(p.errors, newError(Origin{p.file, p.line}, p.option, err))
}

// warn records a warning about the current line.
func (p *parser) warn(format string, args ...any) {
	msg := fmt.Sprintf(format, args...)
	p.cfg.Warnings = append(p.cfg.Warnings,
		Warning{File: p.file, Line: p.line, Option: p.option, Msg: msg})
}

// result returns the configuration, or all mistakes if there are any.
func (p *parser) result() (*Config, error) {
	p.finish()
	p.check()
	p.finishBridges()
	if len(p.errors) > 0 {
		p.errors.Sort()
		return nil, p.errors
	}
	return p.cfg, nil
}
