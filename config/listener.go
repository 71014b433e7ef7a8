package config

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// setListener handles a listener line, which begins a new section.
func setListener(t *target, v value) error {
	port, address, err := t.readPlace(v)
	if err != nil {
		return err
	}
	s := t.newSection()
	s.Port, s.asked = port, true
	if port == 0 {
		s.Path = address
	} else {
		s.Address = address
	}
	t.sections = append(t.sections, s)
	t.section, t.cur = s, s
	return nil
}

// readPlace reads a port and an address, or 0 and the path of a Unix socket.
func (t *target) readPlace(v value) (port uint16, address string, err error) {
	word, rest := cutWord(v.text)
	n, err := strconv.ParseUint(word, 10, 16)
	if err != nil {
		return 0, "", expected("a port, 1 to 65535, or 0 and the path of a Unix socket, not %q",
			word)
	}
	address, rest = cutWord(rest)
	if address != "" && address[0] == '#' {
		address, rest = "", ""
	}
	if n == 0 && address == "" {
		return 0, "", expected("the path of a Unix socket after port 0")
	}
	if rest != "" && rest[0] != '#' {
		t.warn("takes a port and an address; %q is ignored", rest)
	}
	return uint16(n), address, nil
}

// setVersions handles accept_protocol_versions. Blanks, commas or both may separate its
// words.
func setVersions(t *target, v value) error {
	words := strings.FieldsFunc(v.text, func(r rune) bool {
		return r == ',' || r == ' ' || r == '\t'
	})
	var versions []byte
	for _, word := range words {
		if len(word) != 1 || word < "3" || word > "5" {
			return expected("a list of 3, 4 and 5, not %q", word)
		}
		if level := word[0] - '0'; !slices.Contains(versions, level) {
			versions = append(versions, level)
		}
	}
	if len(versions) == 0 {
		return expected("a list of 3, 4 and 5")
	}
	slices.Sort(versions)
	t.section.Versions = versions
	return nil
}

// setForwardedFor handles websockets_forwarded_for.
func setForwardedFor(t *target, v value) (err error) {
	t.section.ForwardedFor, t.section.ForwardedForAll = nil, false
	switch word, _ := cutWord(v.text); word {
	case "false", "0":
	case "true", "1":
		if t.section.admin {
			return expected("the addresses and networks of the proxies whose X-Forwarded-For is "+
				"trusted, such as 10.0.0.0/8, or false. %s would trust everyone, and anyone can "+
				"set the header", word)
		}
		t.section.ForwardedForAll = true
		t.warn("true is deprecated: it trusts X-Forwarded-For from everybody, so a client that " +
			"connects directly can claim any address. Name the proxies instead, such as 10.0.0.0/8")
	default:
		t.section.ForwardedFor, err = readNetworks(v.text)
	}
	return err
}

// setMountPoint handles mount_point. A mount point is the beginning of topic names. So it has no
// wildcards [MQTT-4.7.1-1] and is not longer than a topic name may be.
func setMountPoint(t *target, v value) error {
	if strings.ContainsAny(v.text, "+#\x00") || !utf8.ValidString(v.text) ||
		len(v.text) > maxMountPoint {
		return expected("a topic prefix: without + and #, at most %d bytes",
			maxMountPoint)
	}
	return setOnce(&t.section.MountPoint, v.text)
}

// maxMountPoint is the longest mount point, in bytes. A topic name has at most 65,535 bytes, and
// this leaves room for the topics of clients.
const maxMountPoint = 32767

// currentSection returns the listener that a line of the scope PerListener belongs
// to. A line above all listeners of its file belongs to the listener that port configures. As in
// Mosquitto, such a line opens this listener even if the file has other listeners.
func (p *parser) currentSection(o *Option) *section {
	switch o.Name {
	case "listener", "port", "bind_address", "admin_listener":
		// their functions choose the section
		return nil
	}
	if p.cur == nil {
		p.cur = p.defaultSection()
	}
	return p.cur
}

// defaultSection returns the listener that port configures.
func (p *parser) defaultSection() *section {
	if p.byPort == nil {
		p.byPort = p.newSection()
		p.sections = append(p.sections, p.byPort)
	}
	return p.byPort
}

// useDefaultSection makes the listener that port configures the current one. port and
// bind_address call it.
func (t *target) useDefaultSection() {
	t.section = t.defaultSection()
	t.section.asked = true
	t.cur = t.section
}

// perListener handles per_listener_settings. A later line cannot switch it off again.
func (t *target) perListener(on bool) error {
	if on && t.secured {
		return expected("this line above allow_anonymous, password_file and the other options that it moves to the listeners")
	}
	t.separate = t.separate || on
	return nil
}

// finish creates the listeners of the configuration from the sections.
func (p *parser) finish() {
	for _, pl := range p.brokerPlugins {
		pl.kind.applyToBroker(p, pl)
	}
	p.finishAdmin()
	asked := false
	for _, s := range p.sections {
		asked = asked || s.asked
	}
	p.cfg.LocalOnly = !asked
	if !asked {
		// No line chose an address, so the broker accepts only clients on the same machine.
		only := p.listener(p.defaultSection(), true)
		p.cfg.Listeners = loopback(only)
		return
	}
	for _, s := range p.sections {
		if p.isNeedless(s) {
			continue
		}
		if !s.asked {
			p.cfg.Warnings = append(p.cfg.Warnings, Warning{
				File: p.file,
				Msg: "a listener option above the first listener also opens port 1883 of all " +
					"addresses, as in Mosquitto 2.1; to avoid that, move it below a listener line",
			})
		}
		p.cfg.Listeners = append(p.cfg.Listeners, p.listener(s, false))
		p.cfg.sectionOf = append(p.cfg.sectionOf, s.number)
	}
	p.checkMountPoints()
}

// isNeedless reports whether a section is a default listener that has only default values, and
// whose port a listener line uses. Mosquitto 2.0 does not open it, so such files exist.
func (p *parser) isNeedless(s *section) bool {
	isTaken := slices.ContainsFunc(p.sections, func(other *section) bool {
		return other.asked && other.Port == DefaultPort
	})
	if s.asked || !isTaken {
		return false
	}
	defaults := p.newSection()
	defaults.number = s.number
	return reflect.DeepEqual(s, defaults)
}

// checkMountPoints warns about a mount point whose clients can reach the topics of another one.
func (p *parser) checkMountPoints() {
	for i, inner := range p.cfg.Listeners {
		for _, outer := range p.cfg.Listeners {
			point := outer.MountPoint
			rest, inside := strings.CutPrefix(inner.MountPoint, point)
			if inside && point != "" && rest != "" {
				p.warnAt(p.cfg.Origin("mount_point", i), "mount_point", fmt.Sprintf(
					"%q is inside the mount point %q, whose clients can reach its topics",
					inner.MountPoint, point))
				break
			}
		}
	}
}

// finishAdmin moves the sections of admin listeners out of the others.
func (p *parser) finishAdmin() {
	a := &p.cfg.Admin
	for _, s := range p.sections {
		if s.admin {
			l := p.listener(s, false)
			l.Protocol = AdminAPI
			a.Listeners, a.sectionOf = append(a.Listeners, l), append(a.sectionOf, s.number)
		}
	}
	p.sections = slices.DeleteFunc(p.sections, func(s *section) bool { return s.admin })
}

// listener returns the listener of a section. An option that the section does not set has
// the broker's value, and if the broker does not set it either, the default.
func (p *parser) listener(s *section, anonymous bool) Listener {
	l := s.Listener
	l.AllowAnonymous = choose(anonymous, s.anonymous, p.security.anonymous)
	l.AllowZeroLengthClientID = choose(true, s.emptyID, p.security.emptyID)
	l.AutoIDPrefix = cmp.Or(s.idPrefix, p.security.idPrefix, defaultIDPrefix)
	l.PasswordFile = cmp.Or(s.passwordFile, p.security.passwordFile)
	l.Auth = p.auth(s)
	l.ACLFile = cmp.Or(s.aclFile, p.security.aclFile)
	l.TLS.PSKFile = cmp.Or(s.pskFile, p.security.pskFile)
	l.RulesFile = cmp.Or(s.rulesFile, p.security.rulesFile)
	p.applyPlugins(&l, &s.security)
	return l
}

// choose returns the first value that is set, or def.
func choose(def bool, given ...*bool) bool {
	for _, b := range given {
		if b != nil {
			return *b
		}
	}
	return def
}
