package config

import (
	"slices"
	"strings"
)

// DynamicSecurity configures Mosquitto's dynamic security. It is off if ConfigFile is empty.
type DynamicSecurity struct {
	// ConfigFile is the file with the clients, groups and roles.
	ConfigFile string
	// PasswordInitFile is the file with the administrator's first password. It is used if
	// ConfigFile does not exist yet.
	PasswordInitFile string
}

// Origin returns the position of the line that names the plugin.
func (d DynamicSecurity) Origin(c *Config) Origin { return c.dynamic[d] }

// plugin is one line that names a plugin, with the plugin's options. Mosquitto's own plugins are
// built into Unio; no file is loaded.
type plugin struct {
	kind    pluginKind
	option  string // the option that names the plugin
	at      Origin
	section int
	options map[string]string
}

// pluginKind describes one of Mosquitto's own plugins.
type pluginKind struct {
	name    string   // the name of its file, without the suffix that an operating system adds
	needed  string   // the option that the plugin cannot work without
	options []string // the names of all its options
	apply   func(*Listener, *plugin) (other string)
	// applies the plugin to the whole broker; apply is nil then
	applyToBroker func(*parser, *plugin)
	// checks the value of an option; nil if every value is valid
	check func(option, text string) error
}

// builtin are the plugins that are built in. Their function apply configures a listener. If the
// listener already has another
// file for the same purpose, apply changes nothing and returns the path of that file.
var builtin = []pluginKind{
	{"mosquitto_acl_file", "acl_file", []string{"acl_file"}, func(l *Listener, p *plugin) string {
		return setPlace(&l.ACLFile, p.options["acl_file"])
	}, nil, nil},
	{
		"mosquitto_dynamic_security", "config_file",
		[]string{"config_file", "password_init_file"},
		func(l *Listener, p *plugin) string {
			l.DynamicSecurity.PasswordInitFile = p.options["password_init_file"]
			return setPlace(&l.DynamicSecurity.ConfigFile, p.options["config_file"])
		}, nil, nil,
	},
	{
		"mosquitto_password_file", "password_file",
		[]string{"password_file"},
		func(l *Listener, p *plugin) string {
			return setPlace(&l.PasswordFile, p.options["password_file"])
		}, nil, nil,
	},
	{
		"mosquitto_persist_sqlite", "",
		[]string{"db_file", "flush_period", "page_size", "sync"},
		nil, (*parser).persist, checkPersist,
	},
	{
		"mosquitto_sparkplug_aware", "", nil,
		nil, func(p *parser, _ *plugin) { p.cfg.SparkplugAware = true }, nil,
	},
	{
		"mosquitto_connection_state", "", nil,
		nil, func(p *parser, _ *plugin) { p.cfg.Presence = true }, nil,
	},
	{
		"mosquitto_message_timestamp", "", nil,
		nil, func(p *parser, _ *plugin) { p.cfg.MessageTimestamp = true }, nil,
	},
	{
		"mosquitto_wildcard_temp", "", nil,
		nil, func(p *parser, _ *plugin) { p.cfg.WildcardTemp = true }, nil,
	},
}

// setPlace sets a path. If there is another path already, it changes nothing and returns that one.
func setPlace(to *string, path string) (other string) {
	if *to != "" && *to != path {
		return *to
	}
	*to = path
	return ""
}

// pluginSuffixes are the suffixes of a plugin's file on the different operating systems.
var pluginSuffixes = []string{".so", ".dll", ".dylib"}

// parsePlugin returns the built-in plugin whose name is the last element of the path.
func parsePlugin(file string) (pluginKind, error) {
	name := pluginName(file)
	for _, b := range builtin {
		if b.name == name {
			return b, nil
		}
	}
	return pluginKind{}, foreignPlugin(file, name)
}

func builtinNames() []string {
	names := make([]string, len(builtin))
	for i, b := range builtin {
		names[i] = b.name
	}
	return names
}

// setPlugin handles plugin and global_plugin. It adds the plugin to the options of the broker or of
// a listener.
func setPlugin(t *target, to *security, section int, file string) error {
	p, err := t.newPlugin(section, file)
	to.plugins = append(to.plugins, p)
	return err
}

// newPlugin starts a new plugin, to which the following plugin_opt_... lines belong. It does so for
// an unknown plugin, too:
// otherwise each of these lines would be reported as another mistake.
func (p *parser) newPlugin(section int, file string) (*plugin, error) {
	kind, err := parsePlugin(file)
	p.plugin = &plugin{
		kind: kind, option: p.option, at: Origin{p.file, p.line}, section: section,
		options: map[string]string{},
	}
	if kind.applyToBroker != nil {
		p.brokerPlugins = append(p.brokerPlugins, p.plugin)
	}
	return p.plugin, err
}

// setPluginLoad handles plugin_load NAME PATH.
func setPluginLoad(t *target, v value) error {
	name, file := cutWord(v.text)
	if name == "" || file == "" {
		return expected("NAME PATH: a name for plugin_use, and the plugin's file")
	}
	if t.loaded[name] != nil {
		return problem("there is a plugin " + name + " already")
	}
	p, err := t.newPlugin(broker, file)
	if t.loaded == nil {
		t.loaded = map[string]*plugin{}
	}
	t.loaded[name] = p
	return err
}

// setPluginUse handles plugin_use NAME.
func setPluginUse(t *target, v value) error {
	p := t.loaded[v.text]
	if p == nil {
		return expected("the name of a plugin_load line above, not %q", v.text)
	}
	t.section.plugins = append(t.section.plugins, p)
	return nil
}

// setPluginOption handles plugin_opt_NAME.
func setPluginOption(t *target, v value) error {
	if t.plugin == nil {
		return expected("a plugin line above it")
	}
	name := strings.TrimPrefix(strings.TrimPrefix(t.option, "plugin_opt_"), "auth_opt_")
	known := slices.Contains(t.plugin.kind.options, name)
	switch _, twice := t.plugin.options[name]; {
	case known && twice:
		return problem("is given twice; it can have one value only")
	case known && t.plugin.kind.check != nil:
		if err := t.plugin.kind.check(name, v.text); err != nil {
			return err
		}
	case !known && t.plugin.kind.name != "":
		t.warn("%s has no such option; it is ignored", t.plugin.kind.name)
	case !known && counterpart(name) != "":
		return problem("use instead " + counterpart(name))
	}
	t.plugin.options[name] = v.text
	return nil
}

// applyPlugins applies to a listener its own plugins and those of the broker.
func (p *parser) applyPlugins(l *Listener, own *security) {
	for _, pl := range slices.Concat(own.plugins, p.security.plugins) {
		switch {
		case pl.kind.name == "", pl.kind.apply == nil:
			// unknown, which was reported before, or not for listeners
		case pl.options[pl.kind.needed] == "":
			p.failAt(pl.at, pl.option, expected("plugin_opt_%s below it", pl.kind.needed))
		default:
			other := pl.kind.apply(l, pl)
			if p.cfg.dynamic == nil {
				p.cfg.dynamic = map[DynamicSecurity]Origin{}
			}
			if _, known := p.cfg.dynamic[l.DynamicSecurity]; !known {
				p.cfg.dynamic[l.DynamicSecurity] = pl.at
			}
			if other != "" {
				p.failAt(pl.at, pl.option,
					expected("one %s for a listener, and there is %s as well",
						pl.kind.needed, other))
			}
		}
	}
}

// pluginLine makes Sections show the line of a plugin and the lines of its options together.
func (p *parser) pluginLine(l *line, o *Option) {
	switch o.Name {
	case "plugin", "global_plugin", "plugin_load":
		l.repeated, l.word = true, o.Name
	case "plugin_opt_*":
		l.repeated, l.word = true, "plugin_opt_"+
			strings.TrimPrefix(strings.TrimPrefix(p.option, "plugin_opt_"), "auth_opt_")
		l.option, l.section = p.plugin.shown(), p.plugin.section
	}
}

// shown returns the option under which Sections shows the plugin's lines.
func (pl *plugin) shown() string {
	if pl.option == "auth_plugin" {
		return "plugin"
	}
	return pl.option
}
