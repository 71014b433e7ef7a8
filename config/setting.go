package config

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
)

// Origin is the place where a value is set.
type Origin struct {
	File string // empty for a default
	Line int    // counts from 1; 0 if the value is not from a file
}

// CommandLine is the origin of a value that is set on the command line.
var CommandLine = Origin{File: "command line"}

// Environment is the origin of a value that a variable of the environment sets.
var Environment = Origin{File: "environment"}

// String returns "FILE:LINE", "command line", "environment" or "default".
func (o Origin) String() string {
	switch {
	case o.File == "":
		return "default"
	case o.Line == 0:
		return o.File
	}
	return fmt.Sprintf("%s:%d", o.File, o.Line)
}

// Setting is one value in force.
type Setting struct {
	Option string // the name of the manual, not an alias
	Value  string // written as in a file; empty for none
	Origin Origin
}

// line is one line of a file that set a value.
type line struct {
	option   string
	text     string
	at       Origin
	section  int // the section of the listener or bridge that it belongs to, or broker
	repeated bool
	word     string // the word that Sections shows, if it is not option
}

// broker is the section of the lines that belong to no listener and no bridge.
const broker = -1

// note keeps a line. The line replaces an earlier line of the same option, unless the option may be
// repeated.
func (c *Config) note(l line) {
	if !l.repeated || l.word == "" && strings.HasPrefix(l.text, "none") {
		c.lines = slices.DeleteFunc(c.lines, func(old line) bool {
			return old.option == l.option && old.section == l.section
		})
	}
	c.lines = append(c.lines, l)
}

// SetLogTypes replaces the kinds of message that are logged, as -v and -q do.
func (c *Config) SetLogTypes(types LogType) {
	c.Log.Types = types
	text := "none"
	if types != LogNone {
		text = "all"
	}
	c.note(line{option: "log_type", text: text, at: CommandLine, section: broker})
}

// SetPersistenceLocation replaces the folder of stored data, as a variable of the environment does.
func (c *Config) SetPersistenceLocation(dir string) {
	c.PersistenceLocation = dir
	c.note(line{option: "persistence_location", text: dir, at: Environment, section: broker})
}

// Origin returns where the value of an option is set. listener is the index of the listener that
// the value is for, or -1 for the broker.
func (c *Config) Origin(option string, listener int) Origin {
	settings := c.settingsOf(option, listener)
	return settings[len(settings)-1].Origin
}

// settingsOf returns the lines that set an option, or its default if there is no such line.
func (c *Config) settingsOf(option string, listener int) []Setting {
	sections := []int{broker}
	if listener >= 0 {
		sections = []int{c.section(listener), broker}
	}
	for _, section := range sections {
		if found := c.settingsIn(section, option); found != nil {
			return found
		}
	}
	values := []string{c.defaultOf(option, listener)}
	if o := options().lookup(option); o != nil && o.Repeated && values[0] != "" {
		values = strings.Fields(values[0])
	}
	var found []Setting
	for _, value := range values {
		found = append(found, Setting{Option: option, Value: value})
	}
	return found
}

// settingsIn returns the lines of a section that set an option.
func (c *Config) settingsIn(section int, option string) []Setting {
	return settingsAmong(c.lines, section, option)
}

func settingsAmong(lines []line, section int, option string) (found []Setting) {
	for _, l := range lines {
		if l.option == option && l.section == section {
			found = append(found, Setting{cmp.Or(l.word, option), l.text, l.at})
		}
	}
	return found
}

// BridgeOrigin returns the line that sets an option of a bridge, or its connection line if no line
// does. bridge is the index of the bridge.
func (c *Config) BridgeOrigin(option string, bridge int) Origin {
	if bridge >= len(c.bridgeSections) {
		return Origin{} // the bridge comes from no file
	}
	return c.originIn(c.bridgeSections[bridge], option)
}

// originIn returns the line that sets an option of the bridge with a section, or its connection
// line.
func (c *Config) originIn(section int, option string) Origin {
	found := append(c.settingsIn(section, "connection"), c.settingsIn(section, option)...)
	return found[len(found)-1].Origin
}

// section returns the number of the section that belongs to a listener.
func (c *Config) section(listener int) int {
	switch {
	case c.sectionOf == nil:
		return 0
	case listener < len(c.sectionOf):
		return c.sectionOf[listener]
	}
	return broker // the listener comes from no file
}

// defaultOf returns the value that an option has if no line sets it.
func (c *Config) defaultOf(option string, listener int) string {
	switch {
	case option == "allow_anonymous" && listener >= 0:
		return strconv.FormatBool(c.Listeners[listener].AllowAnonymous)
	case option == "persistence":
		return strconv.FormatBool(c.Persistence)
	case option == "persistence_location":
		return c.PersistenceLocation
	}
	if o := options().lookup(option); o != nil {
		return o.Default
	}
	return ""
}

// Section is a part of a configuration: the options of the whole broker, of a listener or of a
// bridge.
type Section struct {
	// Begins is the option whose line begins the section: listener, admin_listener or connection.
	// It is empty for the options of the whole broker.
	Begins   string
	Name     string // of the listener or the bridge
	Settings []Setting
}

// add adds the settings that have a value.
func (s *Section) add(settings ...Setting) {
	for _, setting := range settings {
		if setting.Value != "" {
			s.Settings = append(s.Settings, setting)
		}
	}
}

// Sections returns the configuration in force, each value with its origin. It leaves out options
// that are not set and have no default. Secrets are replaced by a remark.
func (c *Config) Sections() []Section {
	whole := Section{}
	for _, o := range Options() {
		if o.State == Available && o.Scope == Global {
			whole.add(c.settingsOf(o.Name, -1)...)
		}
	}
	all := []Section{whole}
	for i := range c.Listeners {
		all = append(all, c.ofListener(i))
	}
	admin := c.ForAdmin()
	for i, l := range c.Admin.Listeners {
		s := Section{Begins: "admin_listener", Name: l.Name()}
		s.add(Setting{"admin_listener", l.where(), admin.Origin("admin_listener", i)})
		for _, o := range Options() {
			if o.Scope == PerListener && o.Name != "admin_listener" {
				s.add(c.settingsIn(admin.section(i), o.Name)...)
			}
		}
		all = append(all, s)
	}
	return append(all, c.ofBridges()...)
}

// ofBridges returns the sections of all bridges.
func (c *Config) ofBridges() (all []Section) {
	linesOf := make(map[int][]line)
	for _, l := range c.lines {
		linesOf[l.section] = append(linesOf[l.section], l)
	}
	ofBridge := slices.DeleteFunc(Options(), func(o Option) bool {
		return o.Scope != PerBridge || o.Name == "connection"
	})
	for i, section := range c.bridgeSections {
		s := Section{Begins: "connection"}
		if i < len(c.Bridges) { // a program may have removed some
			s.Name = c.Bridges[i].Name
		}
		s.add(settingsAmong(linesOf[section], section, "connection")...)
		for _, o := range ofBridge {
			if lines := settingsAmong(linesOf[section], section, o.Name); lines != nil {
				s.add(lines...)
			} else {
				s.add(Setting{Option: o.Name, Value: o.Default})
			}
		}
		all = append(all, s)
	}
	return all
}

// ofListener returns the section of the listener with an index.
func (c *Config) ofListener(i int) Section {
	l := &c.Listeners[i]
	at := c.Origin("listener", i)
	if at == (Origin{}) {
		at = c.Origin("port", i)
	}
	s := Section{Begins: "listener", Name: l.Name()}
	s.add(Setting{"listener", l.where(), at})
	for _, o := range Options() {
		ofListener := o.Scope == PerListener || o.Scope == Security
		if o.auth != nil && (l.Auth == nil || c.Origin(o.Name, i) == Origin{}) {
			// there are many such options, and their defaults mean nothing if none of them is set
			continue
		}
		if o.State == Available && ofListener && !slices.Contains(addressOptions, o.Name) &&
			!c.overridden(o.Name, i) {
			s.add(c.settingsOf(o.Name, i)...)
		}
	}
	return s
}

// WriteTo writes the Sections in the syntax of a file, each value with its origin as a comment.
func (c *Config) WriteTo(w io.Writer) (int64, error) {
	var b strings.Builder
	for i, section := range c.Sections() {
		if i > 0 {
			b.WriteByte('\n')
		}
		for _, s := range section.Settings {
			fmt.Fprintf(&b, "%-40s # %s\n", s.Option+" "+s.Value, s.Origin)
		}
	}
	n, err := io.WriteString(w, b.String())
	return int64(n), err
}

// overridden reports whether the listener has an option "listener_..." that replaces the given one.
func (c *Config) overridden(option string, listener int) bool {
	own := "listener_" + option
	return options().words[own] != nil && c.Origin(own, listener).File != ""
}

// addressOptions are the options that Sections includes in the listener line.
var addressOptions = []string{"listener", "port", "bind_address"}

// where returns the value of the listener line for l: its port and address.
func (l *Listener) where() string {
	if l.Port == 0 {
		return "0 " + l.Path
	}
	return strings.TrimSpace(strconv.Itoa(int(l.Port)) + " " + l.Address)
}

// format returns a value written as in a file, or a remark instead of a secret.
func (o *Option) format(v value) string {
	if o.secret {
		return "(not shown)"
	}
	switch o.Kind {
	case Bool:
		return strconv.FormatBool(v.on)
	case Number:
		return strconv.FormatInt(v.number, 10)
	case Text, Word, Duration, Fields:
	}
	return redact(o.Name, v.text)
}

// joinPorts returns ports with spaces between them.
func joinPorts(ports []uint16) string {
	texts := make([]string, len(ports))
	for i, port := range ports {
		texts[i] = strconv.Itoa(int(port))
	}
	return strings.Join(texts, " ")
}
