package config

import (
	"net/netip"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// Admin says how operators reach the broker: over HTTP, for a browser, for programs and for the
// commands of unio.
type Admin struct {
	// Listeners are the addresses of the admin listener. Their Protocol is AdminAPI.
	Listeners []Listener
	// Off says that admin_listener is off, so that Listeners gets no default listeners.
	Off bool
	// File has the users and the API keys; empty: admin.json in PersistenceLocation, if Persistence
	// is on, and otherwise they are only in memory.
	File string
	// Hosts are further names under which browsers may reach the listener.
	Hosts []string
	// SettingsLocked refuses changes of settings. Actions on clients and messages stay possible.
	SettingsLocked bool
	// FrameAncestors are the origins whose pages may show the console in a frame.
	FrameAncestors []string
	// OIDC is the identity provider through which operators can log in.
	OIDC OIDC
	// Proxy is the reverse proxy that authenticates operators.
	Proxy AuthProxy

	sectionOf []int // for each listener the section of its lines
}

// AuthProxy is a reverse proxy that logs users in, and names them in a header.
type AuthProxy struct {
	Address netip.Addr // zero: there is none
	Header  string
	Admins  []string // all other users are viewers
}

func setAuthProxy(t *target, v value) error {
	words := strings.Fields(v.text)
	if len(words) == 2 {
		if address, err := netip.ParseAddr(words[0]); err == nil {
			t.cfg.Admin.Proxy.Address = address.Unmap()
			return setOnce(&t.cfg.Admin.Proxy.Header, words[1])
		}
	}
	return expected("an IP address and a header, such as 10.0.0.2 X-Remote-User, not %q", v.text)
}

// AccountsFile returns the file with the users and the API keys of admin listeners. It is empty if
// they are only in memory.
func (c *Config) AccountsFile() string {
	switch {
	case c.Admin.File != "":
		return c.Admin.File
	case c.Persistence:
		return filepath.Join(c.PersistenceLocation, "admin.json")
	}
	return ""
}

// FlowKey returns the file with the keys that encrypt the connectors from the API. It is empty if
// they are only in memory.
func (c *Config) FlowKey() string {
	if c.FlowKeyFile == "" && c.Persistence {
		return filepath.Join(c.PersistenceLocation, "flow.key")
	}
	return c.FlowKeyFile
}

// DefaultAdminPort is the port of the admin listener if the configuration names none.
const DefaultAdminPort = 9883

// setAdminListener handles an admin_listener line, which begins a new section.
func setAdminListener(t *target, v value) error {
	if v.text == "off" {
		t.cfg.Admin.Off = true
		return nil
	}
	port, address, err := t.readPlace(v)
	if err != nil {
		return err
	}
	s := t.newSection()
	s.admin, s.Protocol, s.Port = true, AdminAPI, port
	switch {
	case port == 0:
		s.Path = address
	case address == "":
		s.Address = "127.0.0.1" // others reach it only if the file says so
	default:
		s.Address = address
	}
	t.sections = append(t.sections, s)
	t.section, t.cur = s, s
	return nil
}

// setSocketMode handles unix_socket_mode.
func setSocketMode(t *target, v value) error {
	mode, err := strconv.ParseUint(v.text, 8, 32)
	if err != nil || mode > 0o777 || mode == 0 {
		return expected("permissions as for chmod, such as 0660, not %q", v.text)
	}
	t.section.SocketMode = uint32(mode)
	return nil
}

// setWords appends the words of a value to a list.
func setWords(field func(*Config) *[]string) func(t *target, v value) error {
	return func(t *target, v value) error {
		list := field(t.cfg)
		for word := range strings.FieldsSeq(v.text) {
			if !slices.Contains(*list, word) {
				*list = append(*list, word)
			}
		}
		return nil
	}
}

// AddAdminDefaults adds the admin listeners that a broker has without a line in its configuration:
// one on the loopback address, and one on a Unix socket at path, unless path is empty. If one of
// them cannot be opened, the broker goes on without it.
func (c *Config) AddAdminDefaults(path string) {
	a := &c.Admin
	if a.Off {
		return
	}
	isUnix := func(l Listener) bool { return l.Port == 0 }
	like := newParser().newSection().Listener
	like.Protocol, like.Optional = AdminAPI, true
	if !slices.ContainsFunc(a.Listeners, func(l Listener) bool { return !isUnix(l) }) {
		tcp := like
		tcp.Port, tcp.Address = DefaultAdminPort, "127.0.0.1"
		a.Listeners = append(a.Listeners, tcp)
	}
	if path != "" && !slices.ContainsFunc(a.Listeners, isUnix) {
		socket := like
		socket.Port, socket.Path = 0, path
		a.Listeners = append(a.Listeners, socket)
	}
}

// ForAdmin returns a copy of the configuration in which Listeners are those of Admin.
func (c *Config) ForAdmin() *Config {
	view := *c
	view.Listeners, view.sectionOf, view.LocalOnly = c.Admin.Listeners, c.Admin.sectionOf, false
	if view.sectionOf == nil {
		view.sectionOf = []int{} // no listener comes from the file
	}
	return &view
}
