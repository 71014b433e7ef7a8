package config

import (
	"cmp"
	"os"
	"slices"
	"strings"
)

// bridgeSection is a bridge and the lines that belong to it.
type bridgeSection struct {
	Bridge
	number     int             // of the section: below broker; those of listeners are above
	lines      map[string]bool // the options that have a line, even a wrong one
	preset     string
	localClean *bool    // local_cleansession
	topicsAt   []Origin // the lines of Topics
}

// presets are the values of options with a bridge_preset, if no line sets them. docs/bridges.md
// says why.
var presets = map[string]map[string]string{
	"aws": {
		"bridge_attempt_unsubscribe": "false", "bridge_outgoing_retain": "false",
		"notifications_local_only": "true", "try_private": "false",
		"bridge_max_payload_size": "131072", "bridge_max_message_rate": "90",
		"bridge_max_topic_length": "256", "bridge_max_topic_levels": "8",
		"bridge_protocol_version": "mqttv311",
	},
	"azure": {
		"bridge_attempt_unsubscribe": "false", "notifications_local_only": "true",
		"try_private": "false", "bridge_max_packet_size": "262144", "bridge_max_message_rate": "90",
		"bridge_protocol_version": "mqttv311",
	},
	"emqx": {"notifications_local_only": "true", "bridge_protocol_version": "mqttv311"},
	"hivemq": {
		"notifications_local_only": "true", "try_private": "false",
		"bridge_protocol_version": "mqttv311",
	},
}

// withoutQoS2 are the services that close the connection at a message with QoS 2, by their presets.
var withoutQoS2 = map[string]string{"aws": "AWS IoT", "azure": "Azure IoT Hub"}

// beginBridge begins the section of a bridge with all default values.
func (p *parser) beginBridge() {
	p.bridge = &bridgeSection{number: broker - 1 - len(p.bridges), lines: map[string]bool{}}
	p.bridges = append(p.bridges, p.bridge)
	for i := range p.table.all {
		if o := &p.table.all[i]; o.Scope == PerBridge {
			p.setDefault(o, nil)
		}
	}
}

// inBridge reports whether the line of an option belongs to a bridge. A connection line begins one,
// even if the rest of the line is wrong.
func (p *parser) inBridge(o *Option) bool {
	if o.Name == "connection" {
		p.beginBridge()
	}
	if p.bridge == nil {
		return false
	}
	p.bridge.lines[o.Name] = true
	return true
}

// setConnection handles connection. As in Mosquitto, the name is one word.
func setConnection(t *target, v value) error {
	name, rest := cutWord(v.text)
	if rest != "" && rest[0] != '#' {
		t.warn("takes a name of one word; %q is ignored", rest)
	}
	for _, b := range t.bridges {
		if b.Name == name {
			return expected("another name: there is a bridge %s already", name)
		}
	}
	t.bridge.Name = name
	return nil
}

// finishBridges adds the bridges to the configuration.
func (p *parser) finishBridges() {
	for _, b := range p.bridges {
		if b.Name == "" {
			continue // the connection line is wrong, which was reported
		}
		p.bridge = b
		p.usePreset()
		p.chooseVersion()
		p.chooseTLS()
		b.LocalCleanSession = choose(b.CleanSession, b.localClean)
		p.nameClient()
		p.checkBridge()
		p.cfg.Bridges = append(p.cfg.Bridges, b.Bridge)
		p.cfg.bridgeSections = append(p.cfg.bridgeSections, b.number)
	}
}

// usePreset sets the options of the preset that no line sets.
func (p *parser) usePreset() {
	at := p.cfg.originIn(p.bridge.number, "bridge_preset")
	for name, text := range presets[p.bridge.preset] {
		if p.bridge.lines[name] {
			continue
		}
		o := *p.table.words[name]
		o.Default = text
		p.setDefault(&o, nil)
		p.cfg.note(line{option: name, text: text, at: at, section: p.bridge.number})
	}
}

// chooseVersion sets the version of the current bridge, unless a line or its preset has.
func (p *parser) chooseVersion() {
	if b := p.bridge; b.Version == 0 {
		b.Version, b.NegotiatesVersion = 5, true
		p.noteDifference(p.cfg.originIn(b.number, "connection"), "connection", "the bridge tries "+
			"MQTT 5.0 first. For Mosquitto's default, add 'bridge_protocol_version mqttv311'")
	}
}

// chooseTLS encrypts the connections of the current bridge to SecurePort, unless a line decides.
func (p *parser) chooseTLS() {
	b := p.bridge
	isDecided := b.TLS.On() || b.lines["bridge_tls_use_os_certs"]
	b.TLS.ByPort = !isDecided && slices.ContainsFunc(b.Addresses, hasSecurePort)
	if b.TLS.ByPort {
		p.noteDifference(p.cfg.originIn(b.number, "address"), "address", "the bridge uses TLS on "+
			"port 8883. For Mosquitto's default, add 'bridge_tls_use_os_certs false'")
	}
}

func hasSecurePort(a BridgeAddress) bool { return a.Port == SecurePort }

func (p *parser) noteDifference(at Origin, option, text string) {
	p.cfg.Differences = append(p.cfg.Differences,
		Warning{File: at.File, Line: at.Line, Option: option, Msg: text})
}

// nameClient sets the client ids, and the topic that contains one of them.
func (p *parser) nameClient() {
	b := p.bridge
	if b.RemoteClientID == "" {
		host, err := os.Hostname()
		if err != nil {
			p.failBridge("connection", expected("remote_clientid below it, because the host name "+
				"is not available: %v", err))
		}
		b.RemoteClientID = host + "." + b.Name
		if p.cfg.Cluster.Name != "" {
			p.failBridge("connection", expected("remote_clientid below it, the same on all nodes "+
				"of the cluster, because each of them may run the bridge. Without a cluster it "+
				"is %s here", b.RemoteClientID))
		}
	}
	b.LocalClientID = cmp.Or(b.LocalClientID, "local."+b.RemoteClientID)
	b.NotificationTopic = cmp.Or(b.NotificationTopic,
		"$SYS/broker/connection/"+b.RemoteClientID+"/state")
}

// checkBridge finds what is missing in the current bridge, what contradicts something else, and
// what has no effect.
func (p *parser) checkBridge() {
	b := p.bridge
	for _, needed := range []string{"address", "topic"} {
		if !b.lines[needed] {
			p.failBridge("connection", expected("a line %s below it", needed))
		}
	}
	for i := range p.cfg.Bridges {
		if other := &p.cfg.Bridges[i]; other.LocalClientID == b.LocalClientID {
			p.failBridge("local_clientid", expected(
				"another client id: %s is that of the bridge %s", b.LocalClientID, other.Name))
		}
	}
	if b.Notifications && strings.ContainsAny(b.NotificationTopic, "+#") {
		p.failBridge("notification_topic", expected(
			"no + or # in the topic for notifications, which is %s", b.NotificationTopic))
	}
	p.checkBridgePasswords()
	if b.LocalPassword != "" && b.LocalUsername == "" {
		p.failBridge("local_password", expected("local_username as well"))
	}
	for i, topic := range b.Topics {
		if service := withoutQoS2[b.preset]; service != "" && topic.QoS > 1 {
			p.failAt(b.topicsAt[i], "topic", expected("QoS 0 or 1: %s has no QoS 2", service))
		}
	}
	if b.Version == 5 && !b.CleanSession && b.SessionExpiry == 0 {
		p.warnBridge("bridge_session_expiry_interval", "with 0 the remote broker ends the "+
			"session with the connection: messages sent around that time are lost or duplicated")
	}
	if b.Protocol == MQTT && b.lines["bridge_websockets_path"] {
		p.warnBridge("bridge_websockets_path", "has no effect without bridge_protocol websockets")
	}
	if b.RefuseWhenFull && b.LocalCleanSession {
		p.warnBridge("bridge_queue_full", "has no effect, because no messages are stored for the "+
			"bridge: set local_cleansession false")
	}
	p.checkBridgeTLS()
}

// checkBridgePasswords checks the passwords of the current bridge for the other broker and for its
// proxy.
func (p *parser) checkBridgePasswords() {
	b := p.bridge
	for _, option := range []string{"remote_password", "bridge_proxy_password"} {
		if b.lines[option] && b.lines[option+"_file"] {
			p.failBridge(option+"_file", expected("only one of it and %s", option))
		}
	}
	for _, option := range []string{"remote_password", "remote_password_file"} {
		if b.lines[option] && b.RemoteUsername == "" && (b.Version < 5 || b.NegotiatesVersion) {
			p.failBridge(option, expected(
				"remote_username as well: before 5.0 there is no password without a username"))
		}
	}
	for _, option := range []string{"bridge_proxy_password", "bridge_proxy_password_file"} {
		if b.lines[option] && !strings.Contains(b.Proxy, "@") {
			p.failBridge(option, expected(
				"bridge_proxy with a user as well, such as http://USER@HOST:PORT"))
		}
	}
}

// checkBridgeTLS checks the options of TLS of the current bridge.
func (p *parser) checkBridgeTLS() {
	t := &p.bridge.TLS
	psk := t.PSKIdentity != "" || t.PSK != ""
	certificates := t.CertFile != "" || t.KeyFile != ""
	hasOtherPort := slices.ContainsFunc(p.bridge.Addresses,
		func(a BridgeAddress) bool { return !hasSecurePort(a) })
	authorities := t.CAFile != "" || t.CAPath != "" || t.UseOSCerts || t.ByPort && !hasOtherPort
	pskOption := cmp.Or(nameIf(t.PSK != "", "bridge_psk"), "bridge_identity")
	for _, rule := range []struct {
		broken bool
		option string
		err    error
	}{
		{psk && t.PSK == "", pskOption, expectedTLS("bridge_psk as well")},
		{psk && t.PSKIdentity == "", pskOption, expectedTLS("bridge_identity as well")},
		{psk && (certificates || authorities), pskOption, expectedTLS(
			"no certificates for the same bridge: it uses either them or a pre-shared key")},
		{psk && t.Version == "tlsv1.3", "bridge_tls_version", expectedTLS(
			"tlsv1.2 with bridge_identity: pre-shared keys work only with TLS 1.2")},
		{t.CertFile != "" && t.KeyFile == "", "bridge_certfile", expectedTLS(
			"bridge_keyfile as well: TLS needs both")},
		{t.KeyFile != "" && t.CertFile == "", "bridge_keyfile", expectedTLS(
			"bridge_certfile as well: TLS needs both")},
		{certificates && !authorities && !psk, "bridge_certfile", expectedTLS(
			"bridge_cafile, bridge_capath or bridge_tls_use_os_certs as well: without them the " +
				"connection is not encrypted")},
		{t.RequireOCSP && !authorities, "bridge_require_ocsp", expectedTLS(
			"bridge_cafile, bridge_capath or bridge_tls_use_os_certs as well")},
	} {
		if rule.broken {
			p.failBridge(rule.option, rule.err)
		}
	}
	for _, option := range []string{
		"bridge_alpn", "bridge_ciphers", "bridge_ciphers_tls1.3", "bridge_tls_version",
	} {
		if p.bridge.lines[option] && !t.On() && !t.ByPort && !certificates {
			p.warnBridge(option, "has no effect: the connection is not encrypted. "+
				"bridge_cafile, bridge_capath or bridge_tls_use_os_certs encrypts it")
		}
	}
	if t.Insecure && authorities {
		p.warnBridge("bridge_insecure", "is not secure: any server with a certificate from the "+
			"same CAs can impersonate the remote broker")
	}
}

// failBridge records a mistake in an option of the current bridge.
func (p *parser) failBridge(option string, err error) {
	at := p.cfg.originIn(p.bridge.number, option)
	if !p.bridge.lines[option] {
		option = "connection"
	}
	p.failAt(at, option, err)
}

// warnBridge records a warning about an option of the current bridge.
func (p *parser) warnBridge(option, text string) {
	p.warnAt(p.cfg.originIn(p.bridge.number, option), option, text)
}
