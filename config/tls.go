package config

import (
	"cmp"
	"slices"
)

// Protocol is the protocol that a listener speaks.
type Protocol uint8

// The values of protocol.
const (
	MQTT Protocol = iota
	WebSockets
	HTTPAPI  // the HTTP API of Mosquitto, without MQTT
	AdminAPI // of admin_listener; protocol cannot choose it
	AWSAPI   // the HTTP APIs of AWS IoT
)

// TLS holds the options of a listener about certificates and keys.
type TLS struct {
	// CertFile is the broker's certificate with its chain, and KeyFile its key; empty: no TLS with
	// certificates.
	CertFile, KeyFile string
	// CAFile and CAPath hold the authorities whose client certificates are accepted. CRLFile lists
	// revoked certificates.
	CAFile, CAPath, CRLFile string
	// RequireCertificate refuses clients without a certificate.
	RequireCertificate bool
	// NoDateChecks accepts client certificates that have expired or are not valid yet.
	NoDateChecks bool
	// Version is the lowest version, "tlsv1.2" or "tlsv1.3"; empty for the lowest version that is
	// safe.
	Version string
	// Ciphers are the cipher suites of TLS 1.2 and of PSK, and Ciphers13 those of TLS 1.3, by their
	// OpenSSL names; empty for all
	// suites that are safe.
	Ciphers, Ciphers13 string
	// PSKHint switches TLS with pre-shared keys on. PSKFile is the file with the keys.
	PSKHint, PSKFile string
	// ACME gets the certificate from an authority. It is off if its Domains are empty.
	ACME ACME
}

// ACME configures how to get a certificate from an authority that speaks ACME (RFC 8555).
type ACME struct {
	Domains   []string
	Email     string // where the authority sends warnings
	Directory string // URL of the authority; empty: Let's Encrypt
	Cache     string // folder for the account and the certificates
}

// On reports whether connections to the listener are encrypted.
func (t *TLS) On() bool { return t.CertFile != "" || t.PSKHint != "" || len(t.ACME.Domains) > 0 }

// check finds options of a listener that contradict each other, and options that have no effect.
func (p *parser) check() {
	p.checkS3(p.cfg)
	p.checkListeners(p.cfg)
	p.checkListeners(p.cfg.ForAdmin())
}

// checkListeners checks the listeners of cfg. It adds warnings to p.cfg.
func (p *parser) checkListeners(cfg *Config) {
	for i := range cfg.Listeners {
		l := &cfg.Listeners[i]
		p.checkTenants(cfg, i)
		t := &l.TLS
		certificates := t.CertFile != "" || t.KeyFile != ""
		acme := len(t.ACME.Domains) > 0
		isMQTTWithCertificate := l.Protocol == MQTT && (certificates || acme)
		proxyTLS := l.ProxyProtocol == 2
		for _, rule := range []struct {
			broken bool
			option string
			err    error
		}{
			{t.CertFile != "" &&
				t.KeyFile == "", "certfile", expectedTLS("keyfile as well: TLS needs both")},
			{t.KeyFile != "" &&
				t.CertFile == "", "keyfile", expectedTLS("certfile as well: TLS needs both")},
			{t.PSKHint != "" && (certificates || acme), "psk_hint", expected(
				"no certfile for the same listener: it has either certificates or pre-shared keys",
			)},
			{l.HTTPTopics && (l.Protocol != HTTPAPI || l.MountPoint != ""), "http_topics", expected(
				"a listener with protocol http_api, and without mount_point")},
			{l.Protocol == AWSAPI && (!cfg.Things || l.MountPoint != ""), "protocol", expected(
				"'things true' as well, and no mount_point")},
			{l.AWSEndpoint && (!cfg.Things || l.MountPoint != ""), "aws_endpoint", expected(
				"'things true' as well, and no mount_point")},
			{l.AWSEndpoint && !isMQTTWithCertificate, "aws_endpoint", expected(
				"a listener with protocol mqtt, and with certfile and keyfile or acme_domain")},
			{t.PSKHint != "" && l.Protocol >= HTTPAPI, "psk_hint", expected(
				"certfile and keyfile: no HTTP client speaks TLS with pre-shared keys")},
			{l.Protocol == AdminAPI && l.ProxyProtocol != 0, "enable_proxy_protocol", expected(
				"a listener line above it: an admin listener does not support it")},
			{l.SocketMode != 0 && l.Port != 0, "unix_socket_mode", expected(
				"a listener on a Unix socket above it")},
			{t.PSKHint != "" && t.PSKFile == "", "psk_hint", expected("psk_file as well")},
			{certificates && acme, "acme_domain", expected(
				"no certfile for the same listener: its certificate comes from one of the two")},
			{t.RequireCertificate && !t.On() && !proxyTLS, "require_certificate", expected(
				"certfile and keyfile as well: without them clients cannot present a certificate")},
			{
				t.RequireCertificate && (certificates || acme) && t.CAFile == "" &&
					t.CAPath == "", "require_certificate",
				expectedTLS("cafile or capath as well, to check certificates with"),
			},
			{
				t.CRLFile != "" && t.On() && t.CAFile == "" &&
					t.CAPath == "", "crlfile",
				expectedTLS("cafile or capath as well: it lists certificates that they issued"),
			},
			{
				l.ProxyRequireTLS &&
					l.ProxyProtocol != 2, "proxy_protocol_v2_require_tls",
				expected("enable_proxy_protocol 2 as well"),
			},
			{
				l.IdentityAsUsername &&
					l.SubjectAsUsername, "use_subject_as_username",
				expected("only one of it and use_identity_as_username"),
			},
			{(l.IdentityAsUsername || l.SubjectAsUsername) && !t.On() &&
				!proxyTLS, firstSet(l), expected(
				"TLS, or enable_proxy_protocol 2: without it there is no identity to use")},
		} {
			if rule.broken {
				p.failAt(cfg.Origin(rule.option, i), rule.option, rule.err)
			}
		}
		noTLS, noWebSocket := "without certfile and keyfile the listener is not encrypted",
			"it applies only with protocol websockets"
		for _, idle := range []struct {
			on          bool
			option, why string
		}{
			{!t.On() && t.CAFile != "", "cafile", noTLS},
			{!t.On() && t.CAPath != "", "capath", noTLS},
			{!t.On() && t.CRLFile != "", "crlfile", noTLS},
			{t.PSKHint != "" &&
				t.Ciphers13 != "", "ciphers_tls1.3", "pre-shared keys work only with TLS 1.2"},
			{
				t.PSKHint != "" && t.Version == "tlsv1.3", "tls_version",
				"the listener speaks TLS 1.2, the only version with pre-shared keys. Write tlsv1.2",
			},
			{
				l.Protocol == MQTT &&
					l.HTTPDir != "", "http_dir",
				"it applies only with protocol websockets or http_api",
			},
			{l.Protocol != WebSockets && !l.AWSEndpoint &&
				len(l.WebSocketOrigins) > 0, "websockets_origin", noWebSocket},
		} {
			if idle.on {
				p.warnAt(cfg.Origin(idle.option, i), idle.option, "has no effect: "+idle.why)
			}
		}
		if l.SubjectAsUsername && proxyTLS && !t.On() {
			p.warnAt(cfg.Origin("use_subject_as_username", i), "use_subject_as_username",
				"refuses every client: enable_proxy_protocol 2 passes only the common name. "+
					"Write use_identity_as_username")
		}
	}
}

func (p *parser) warnAt(at Origin, option, text string) {
	p.cfg.Warnings = append(p.cfg.Warnings,
		Warning{File: at.File, Line: at.Line, Option: option, Msg: text})
}

// firstSet returns the name of the option that makes an identity the user name.
func firstSet(l *Listener) string {
	return cmp.Or(nameIf(l.IdentityAsUsername, "use_identity_as_username"),
		"use_subject_as_username")
}

func nameIf(on bool, name string) string {
	if on {
		return name
	}
	return ""
}

// failAt records a mistake in an option at a position. If several listeners share the line, it
// records the mistake once.
func (p *parser) failAt(at Origin, option string, err error) {
	e := newError(at, option, err)
	if !slices.ContainsFunc(p.errors, func(old *Error) bool { return *old == *e }) {
		p.errors = append(p.errors, e)
	}
}

// setProtocol handles protocol.
func setProtocol(t *target, v value) error {
	if t.section.admin {
		return expected("a listener line above it: admin_listener has a protocol of its own")
	}
	switch v.text {
	case "mqtt":
		t.section.Protocol = MQTT
	case "websockets":
		t.section.Protocol = WebSockets
	case "aws_api":
		t.section.Protocol = AWSAPI
	default:
		t.section.Protocol = HTTPAPI
	}
	return nil
}

// setTLSVersion handles tls_version and bridge_tls_version. TLS 1.1 is broken (RFC 8996). Mosquitto
// accepts it as the lowest version. Unio then uses TLS 1.2, so that machines that speak a newer
// version can still connect.
func (t *target) setTLSVersion(field *string, version string) error {
	switch version {
	case "tlsv1.2", "tlsv1.3":
		return setOnce(field, version)
	case "tlsv1.1":
		t.warn("TLS 1.1 is insecure (RFC 8996): the minimum version is 1.2. Write tlsv1.2 instead")
		return setOnce(field, "tlsv1.2")
	case "tlsv1":
		return expectedTLS("tlsv1.2 or tlsv1.3: %s is insecure", version)
	}
	return expectedTLS("tlsv1.2 or tlsv1.3, not %q", version)
}
