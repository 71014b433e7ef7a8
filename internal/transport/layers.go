package transport

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net"
	"path/filepath"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/transport/certs"
	"github.com/uniomq/unio/internal/transport/httpserver"
	"github.com/uniomq/unio/internal/transport/proxyproto"
	"github.com/uniomq/unio/internal/transport/psk"
	"github.com/uniomq/unio/internal/transport/tlsconn"
	"github.com/uniomq/unio/internal/transport/websocket"
	"github.com/uniomq/unio/mqtt"
)

// layerStack holds the layers between the sockets of one listener and MQTT: TLS with certificates
// or with pre-shared keys, WebSocket, the PROXY protocol. When the files change that configure
// them, new connections use the new files.
type layerStack struct {
	config atomic.Pointer[config.Listener] // the settings for new connections
	certs  *certs.Source                   // nil: no certificates
	watch  *certs.Watch
	server *psk.ServerConfig // nil: no pre-shared keys
	keys   atomic.Pointer[psk.Keys]
	// number of connections to a WebSocket listener that are not upgraded yet
	httpConns atomic.Int64
	// fileChanges counts how often new files were put in force.
	fileChanges atomic.Uint64
	unloaded    atomic.Bool // the files have changed, and are broken
	things      bool        // the option things is on
}

// openAllLayers returns the layers of each listener; nil for a listener that needs none. If the
// process may not read the files of a listener, kept is asked for layers to use instead, and may
// return nil. The error is a config.Errors with all mistakes.
func openAllLayers(
	cfg *config.Config, shared files.Shared, keyLog io.Writer,
	kept func(config.Listener) *layerStack,
) (all []*layerStack, warnings []config.Warning, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), filesTimeout)
	defer cancel()
	var mistakes config.Errors
	for i, l := range cfg.Listeners {
		warn := func(option, file, text string) {
			at := cfg.Origin(option, i)
			if file != "" {
				text = file + ": " + text
			}
			warnings = append(warnings,
				config.Warning{File: at.File, Line: at.Line, Option: option, Msg: text})
		}
		ls, err := openLayers(ctx, cfg, l, shared, keyLog, warn)
		if errors.Is(err, fs.ErrPermission) {
			if last := kept(l); last != nil {
				ls, err = last, nil
			}
		}
		all = append(all, ls)
		if err == nil {
			continue
		}
		option := "listener"
		switch {
		case l.TLS.PSKHint != "":
			option = "psk_file"
		case len(l.TLS.ACME.Domains) > 0:
			option = "acme_domain"
		}
		if oe, ok := errors.AsType[*certs.OptionError](err); ok {
			if option, err = oe.Option, oe.Err; oe.File != "" {
				err = fmt.Errorf("%s: %w", oe.File, oe.Err)
			}
		}
		at := cfg.Origin(option, i)
		mistakes = mistakes.Add(err, at.File, at.Line, option)
	}
	if len(mistakes) > 0 {
		return nil, nil, mistakes
	}
	return all, warnings, nil
}

// keepNone returns nil, for openAllLayers at the start: there is nothing to keep yet.
func keepNone(config.Listener) *layerStack { return nil }

// keptLayers returns layers with the certificates that a listener already uses, if its options of
// TLS have not changed. Often only root may read the key. After the broker has changed to another
// user it cannot read the key again, and this must not stop the whole reload.
func (s *Listening) keptLayers(l config.Listener) *layerStack {
	for _, open := range s.listeners {
		if open.layers == nil || open.layers.certs == nil ||
			indexOf([]config.Listener{l}, open.config) < 0 {
			continue
		}
		if reflect.DeepEqual(open.layers.config.Load().TLS, l.TLS) {
			ls := &layerStack{certs: open.layers.certs, things: open.layers.things}
			ls.config.Store(&l)
			return ls
		}
	}
	return nil
}

// filesTimeout limits the time to read certificates and keys, which may be on a network file
// system.
const filesTimeout = 30 * time.Second

// same reports whether two stacks have the same layers, so that one can replace the other.
func (ls *layerStack) same(other *layerStack) bool {
	if ls == nil || other == nil {
		return ls == other
	}
	a, b := ls.config.Load(), other.config.Load()
	return (ls.certs != nil) == (other.certs != nil) &&
		(ls.server != nil) == (other.server != nil) && a.Protocol == b.Protocol &&
		a.ProxyProtocol == b.ProxyProtocol && a.AWSEndpoint == b.AWSEndpoint
}

// follow makes new connections use the files and settings of next.
func (ls *layerStack) follow(cfg *config.Config, next *layerStack, keyLog io.Writer) error {
	defer ls.fileChanges.Add(1)
	ls.unloaded.Store(false)
	ls.config.Store(next.config.Load())
	if ls.certs != nil {
		ctx, cancel := context.WithTimeout(context.Background(), filesTimeout)
		defer cancel()
		return ls.certs.Replace(ctx, certOptions(cfg, *next.config.Load(), keyLog))
	}
	if ls.server != nil {
		ls.keys.Store(next.keys.Load())
	}
	return nil
}

// openLayers reads the files that a listener's options name and returns the listener's layers; nil
// if it needs none. It calls warn for each option that has another effect than the file says. The
// argument file of warn is empty or the file that the option names.
func openLayers(
	ctx context.Context, cfg *config.Config, l config.Listener, shared files.Shared,
	keyLog io.Writer,
	warn func(option, file, text string),
) (*layerStack, error) {
	ls := &layerStack{things: cfg.Things}
	ls.config.Store(&l)
	switch t := &l.TLS; {
	case t.PSKHint != "":
		return ls, ls.openKeys(shared, keyLog, warn)
	case t.On():
		source, err := certs.Open(ctx, certOptions(cfg, l, keyLog))
		if err != nil {
			return nil, err
		}
		ls.certs = source
		for _, w := range source.Warnings() {
			warn(w.Option, w.File, w.Text)
		}
	case l.Protocol == config.MQTT && l.ProxyProtocol == 0:
		return nil, nil
	}
	return ls, nil
}

// openKeys reads the pre-shared keys.
func (ls *layerStack) openKeys(
	shared files.Shared, keyLog io.Writer, warn func(option, file, text string),
) (err error) {
	t := &ls.config.Load().TLS
	var keys *psk.Keys
	if text, ok := shared.Read(t.PSKFile); ok {
		keys, err = psk.ParseKeys(t.PSKFile, text)
	} else {
		keys, err = psk.LoadKeys(t.PSKFile)
	}
	if err != nil {
		return err
	}
	ls.keys.Store(keys)
	ls.server = &psk.ServerConfig{Hint: t.PSKHint, Lookup: ls.lookup, KeyLog: keyLog}
	if t.Ciphers != "" {
		known, unknown := psk.ParseSuites(t.Ciphers)
		if len(known) == 0 {
			return &certs.OptionError{Option: "ciphers", Err: fmt.Errorf(
				"expected suites for pre-shared keys, such as %s, not %s", psk.AllSuites()[0],
				t.Ciphers)}
		}
		if len(unknown) > 0 {
			warn("ciphers", "",
				"not available for pre-shared keys, and left out: "+strings.Join(unknown, ", "))
		}
		ls.server.Suites = known
	}
	return ls.server.Check()
}

// UseKeys replaces the text of a psk_file, and changes nothing else.
func (s *Listening) UseKeys(path string, text []byte) error {
	keys, err := psk.ParseKeys(path, text)
	if err != nil {
		return err
	}
	for _, ls := range s.allLayers() {
		if ls.server != nil && ls.config.Load().TLS.PSKFile == path {
			ls.keys.Store(keys)
			ls.fileChanges.Add(1)
		}
	}
	s.verifyClientsSoon()
	return nil
}

func (ls *layerStack) lookup(identity string) ([]byte, bool) {
	return ls.keys.Load().Lookup(identity)
}

// certOptions converts the options of a listener to those of package certs.
func certOptions(cfg *config.Config, l config.Listener, keyLog io.Writer) certs.Options {
	t := &l.TLS
	o := certs.Options{
		CertFile: t.CertFile, KeyFile: t.KeyFile, CAFile: t.CAFile, CAPath: t.CAPath,
		CRLFile: t.CRLFile, RequireCertificate: t.RequireCertificate,
		DisableClientDateChecks: t.NoDateChecks,
		MinVersion:              t.Version, Ciphers: t.Ciphers, CiphersTLS13: t.Ciphers13,
		KeyLog: keyLog,
		ALPN:   []string{alpnMQTT},
	}
	if l.Protocol == config.WebSockets || l.Protocol == config.HTTPAPI {
		o.ALPN = []string{alpnHTTP}
	}
	if cfg.Things && l.Protocol == config.MQTT {
		o.ALPN, o.AskCertificate = append(o.ALPN, alpnAWSMQTT), true
	} else if l.Protocol == config.AWSAPI {
		o.ALPN, o.AskCertificate = []string{alpnHTTP, alpnAWSHTTP}, true
	}
	if l.AWSEndpoint {
		o.ALPN = append(o.ALPN, alpnHTTP, alpnAWSHTTP)
	}
	if a := &t.ACME; len(a.Domains) > 0 {
		o.ACME = &certs.ACME{
			Domains: a.Domains, Email: a.Email, CacheDir: ACMECache(cfg, l),
			DirectoryURL: a.Directory,
		}
	}
	return o
}

// ACMECache returns the folder for a listener's ACME account and certificates.
func ACMECache(cfg *config.Config, l config.Listener) string {
	if l.TLS.ACME.Cache != "" {
		return l.TLS.ACME.Cache
	}
	return filepath.Join(cfg.PersistenceLocation, "acme")
}

// wrap puts the layers above a socket. b refuses connections beyond its limits before they speak
// MQTT.
func (ls *layerStack) wrap(
	s net.Listener, cfg *config.Config, b *broker.Broker, log *slog.Logger,
) (net.Listener, error) {
	l, conf := s, ls.config.Load()
	if n := conf.ProxyProtocol; n > 0 {
		proxied, err := proxyproto.NewListener(l, n)
		if err != nil {
			return nil, err
		}
		proxied.Admit = func(client net.Addr, h *proxyproto.Header) error {
			if err := b.AdmitAddress(client); err != nil {
				return err
			}
			return checkProxied(ls.config.Load(), h)
		}
		l = proxied
	}
	if servesWebSockets(conf) {
		l = &httpListener{Listener: l, layers: ls, broker: b}
	}
	if conf.Protocol == config.AdminAPI && ls.certs != nil && conf.ProxyProtocol == 0 {
		l = redirectingListener{l}
	}
	switch {
	case ls.certs != nil:
		l = tlsconn.NewListener(l, ls.certs.Config())
	case ls.server != nil:
		l = psk.NewListener(l, ls.server)
	}
	if !servesWebSockets(conf) {
		return l, nil
	}
	o := websocket.Options{
		Origins: conf.WebSocketOrigins, HandshakeTimeout: cfg.ConnectTimeout,
		Signatures: cfg.Things,
		MaxFrame:   int64(cfg.MaxPacketSize) + maxFrameSlack, Proxies: proxiesOf(conf),
		UntrustedProxy: func(peer net.Addr) {
			log.Warn(fmt.Sprintf("listener %s: %v sends X-Forwarded-For, which is not "+
				"trusted. If it is a proxy of yours, name it in websockets_forwarded_for: "+
				"otherwise bans and address rules use the proxy's address.",
				conf.Name(), peer))
		},
		Refused: func(client net.Addr, cause error) {
			if !harmless(cause) {
				b.Refuse(client, s.Addr(), cause)
			}
		},
	}
	if conf.AWSEndpoint {
		return newDemux(l, o)
	}
	o.HTTPDir = conf.HTTPDir
	return websocket.New(l, o)
}

// servesWebSockets reports whether clients of a listener may use WebSocket. The broker gets the
// connections of such a listener only after their handshakes.
func servesWebSockets(l *config.Listener) bool {
	return l.Protocol == config.WebSockets || l.AWSEndpoint
}

// describe sets the options that tell the engine how to handle connections with these layers.
func (ls *layerStack) describe(o *broker.ListenerOptions) {
	o.Identify, o.Verify, o.Harmless = ls.identify, ls.verify, harmless
	conf := ls.config.Load()
	o.Admitted = servesWebSockets(conf)
	o.Proxied = conf.ProxyProtocol > 0 && !o.Admitted
}

// maxFrameSlack is how many bytes a WebSocket frame may have beyond the largest packet, because
// clients put several packets into one frame.
const maxFrameSlack = 1 << 20

// identify returns what the layers know about a client, and the user name if they provide it.
func (ls *layerStack) identify(conn net.Conn) (*broker.Transport, error) {
	t, conf, nc := &broker.Transport{}, ls.config.Load(), conn
	for nc != nil {
		switch c := nc.(type) {
		case *psk.Conn:
			s := c.State()
			t.TLS, t.Cipher, t.PSKIdentity =
				tls.VersionName(s.Version), s.Suite.String(), s.Identity
		case *tlsconn.Conn:
			state := c.ConnectionState()
			if err := describeTLS(t, conf, state); err != nil {
				return t, err
			}
			if ls.things {
				offerToThings(t, state)
			}
		case *websocket.Conn:
			t.Forwarded = c.Forwarded()
			if signature := c.Signature(); signature != "" {
				offer(t).Signature = signature
			}
		case *proxyproto.Conn:
			if err := checkProxied(conf, c.Header()); err != nil {
				// a reload may have changed the requirements since the header was read
				return t, err
			}
			describeProxied(t, c.Header())
		case *httpConn:
			// its handshakes were done before the login, and files may have changed since
			if err := ls.verifySince(c, conn); err != nil {
				return t, err
			}
		}
		below, ok := nc.(interface{ NetConn() net.Conn })
		if !ok {
			break
		}
		nc = below.NetConn()
	}
	switch {
	case conf.IdentityAsUsername && t.PSKIdentity != "":
		t.Username = t.PSKIdentity
	case conf.IdentityAsUsername:
		t.Username = t.CommonName
	case conf.SubjectAsUsername:
		t.Username = t.Subject
	default:
		return t, nil
	}
	switch {
	case t.Username != "":
		return t, nil
	case conf.IdentityAsUsername:
		return t, byOption("use_identity_as_username", true, errNoIdentity)
	default:
		return t, byOption("use_subject_as_username", true, errNoIdentity)
	}
}

// verify checks the client's certificate or pre-shared key again, against the files that are in
// force now.
func (ls *layerStack) verify(nc net.Conn) error {
	for nc != nil {
		var err error
		switch c := nc.(type) {
		case *psk.Conn:
			if !c.Valid() {
				err = errors.New("its pre-shared key is not the one of the psk_file any more")
			}
		case *tlsconn.Conn:
			state := c.ConnectionState()
			err = ls.certs.Verify(state)
			// Like the other options of a listener, require_certificate is for new clients.
			_, isUnknown := errors.AsType[*certs.NoListError](err)
			if isUnknown || err != nil && len(state.PeerCertificates) == 0 {
				err = fmt.Errorf("%w: %w", err, mqtt.ServerUnavailable)
			}
		}
		below, ok := nc.(interface{ NetConn() net.Conn })
		if err != nil || !ok {
			return err
		}
		nc = below.NetConn()
	}
	return nil
}

// verifySince calls verify if new files were put in force after the connection was accepted.
func (ls *layerStack) verifySince(c *httpConn, conn net.Conn) error {
	if c.fileChanges == ls.fileChanges.Load() {
		return nil
	}
	return ls.verify(conn)
}

// Errors of clients that may not come through a load balancer as they did.
var (
	errProxiedPlain = fmt.Errorf("it came to the load balancer without TLS: %w",
		mqtt.NotAuthorized)
	errProxiedUnknown = fmt.Errorf("it came to the load balancer without a certificate: %w",
		mqtt.NotAuthorized)
)

// byOption returns the error for something that an option forbids.
func byOption(option string, limit any, err error) error {
	return &broker.OptionError{Option: option, Limit: fmt.Sprint(limit), Err: err}
}

// checkProxied returns an error for a client that does not meet the listener's requirements on the
// connection to the load balancer.
func checkProxied(conf *config.Listener, h *proxyproto.Header) error {
	secure := h != nil && h.TLS != nil
	switch {
	case conf.ProxyRequireTLS && !secure:
		return byOption("proxy_protocol_v2_require_tls", true, errProxiedPlain)
	case conf.TLS.RequireCertificate && !conf.TLS.On() && (!secure || !h.TLS.Verified):
		return byOption("require_certificate", true, errProxiedUnknown)
	}
	return nil
}

// describeProxied sets what a load balancer says about its own TLS connection with the client.
func describeProxied(t *broker.Transport, h *proxyproto.Header) {
	if h == nil || h.TLS == nil {
		return
	}
	if t.TLS == "" {
		t.TLS, t.Cipher = h.TLS.Version, h.TLS.Cipher
	}
	if h.TLS.Verified && t.CommonName == "" {
		t.CommonName = h.TLS.CommonName
	}
}

// errNoIdentity refuses a client that shows no certificate although its user name must come from
// one. It has the same code as in Mosquitto.
var errNoIdentity = fmt.Errorf("no certificate to take the user name from: %w",
	mqtt.BadUserNameOrPassword)

// describeTLS sets what the TLS handshake has shown about the client.
func describeTLS(t *broker.Transport, l *config.Listener, s tls.ConnectionState) (err error) {
	t.TLS, t.Cipher = tls.VersionName(s.Version), tls.CipherSuiteName(s.CipherSuite)
	if l.Tenants.Kind == config.TenantByHost {
		offer(t).ServerName = s.ServerName
	}
	if len(s.PeerCertificates) == 0 {
		return nil
	}
	cert := s.PeerCertificates[0]
	if len(s.VerifiedChains) == 0 && (!l.TLS.RequireCertificate || !l.TLS.NoDateChecks) {
		offer(t).Certificate = certs.Fingerprint(cert)
		return nil
	}
	// an error means that the certificate has only other names, which is fine
	t.CommonName, _ = certs.CommonName(cert)
	t.Fingerprint = certs.Fingerprint(cert)
	t.Certificate = &broker.Certificate{
		Issuer: certs.Issuer(cert), Expires: cert.NotAfter, Key: certs.KeyFingerprint(cert),
	}
	t.Names = append(append([]string(nil), cert.DNSNames...), cert.EmailAddresses...)
	for _, u := range cert.URIs {
		t.Names = append(t.Names, u.String())
	}
	t.Subject, err = certs.Subject(cert)
	return err
}

// harmless reports whether a connection ended as it should, although it never became a client's: an
// ACME authority has checked a domain, or a load balancer has checked that the listener is alive.
func harmless(err error) bool {
	return errors.Is(err, tlsconn.ErrChallenge) || errors.Is(err, proxyproto.ErrLocal)
}

// httpListener is a listener whose connections speak HTTP until they are upgraded to WebSocket.
// These connections have a limit of their own, so that browsers that read web pages do not prevent
// clients from connecting.
type httpListener struct {
	net.Listener
	layers *layerStack
	broker *broker.Broker
}

// errHTTPConnections refuses a connection beyond max_http_connections.
var errHTTPConnections = fmt.Errorf("too many connections that speak HTTP: %w",
	broker.ErrUnaccepted)

func (l *httpListener) Accept() (net.Conn, error) {
	for {
		nc, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		if err := l.admit(nc); err != nil {
			l.broker.Refuse(nc.RemoteAddr(), nc.LocalAddr(), err)
			_ = nc.Close()
			continue
		}
		return &httpConn{Conn: nc, listener: l, fileChanges: l.layers.fileChanges.Load()}, nil
	}
}

// admit counts a connection. It returns an error if there are too many.
func (l *httpListener) admit(nc net.Conn) error {
	conf := l.layers.config.Load()
	n := l.layers.httpConns.Add(1)
	if conf.MaxHTTPConnections > 0 && n > int64(conf.MaxHTTPConnections) {
		l.layers.httpConns.Add(-1)
		return byOption("max_http_connections", conf.MaxHTTPConnections, errHTTPConnections)
	}
	if conf.ProxyProtocol > 0 {
		// the address is that of the load balancer; proxyproto checks the client's address
		return nil
	}
	err := l.broker.AdmitAddress(nc.RemoteAddr())
	if err != nil {
		l.layers.httpConns.Add(-1)
	}
	return err
}

// httpConn is a connection of an httpListener.
type httpConn struct {
	net.Conn
	listener    *httpListener
	fileChanges uint64 // the value of layerStack.fileChanges when it was accepted
	uncountOnce sync.Once
}

// uncount stops counting the connection. It is called when the client begins to speak MQTT or the
// connection is closed.
func (c *httpConn) uncount() { c.uncountOnce.Do(func() { c.listener.layers.httpConns.Add(-1) }) }

func (c *httpConn) Close() error {
	c.uncount()
	return c.Conn.Close()
}

// NetConn returns the connection underneath.
func (c *httpConn) NetConn() net.Conn { return c.Conn }

// SyscallConn returns the socket, or errors.ErrUnsupported if there is none.
func (c *httpConn) SyscallConn() (syscall.RawConn, error) {
	sc, ok := c.Conn.(syscall.Conn)
	if !ok {
		return nil, errors.ErrUnsupported
	}
	return sc.SyscallConn()
}

// uncountHTTP stops counting an upgraded connection as one that speaks HTTP.
func uncountHTTP(nc net.Conn) {
	for nc != nil {
		if c, ok := nc.(*httpConn); ok {
			c.uncount()
			return
		}
		below, ok := nc.(interface{ NetConn() net.Conn })
		if !ok {
			return
		}
		nc = below.NetConn()
	}
}

// proxiesOf returns the proxies that a WebSocket listener trusts.
func proxiesOf(l *config.Listener) httpserver.Proxies {
	if l.ForwardedForAll {
		return httpserver.AnyPeer()
	}
	return l.ForwardedFor
}
