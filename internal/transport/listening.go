// Package transport opens the sockets of all listeners, or takes them from a service manager. It
// puts the configured layers above each socket: TLS, pre-shared keys, WebSocket, the PROXY
// protocol. Another package implements each layer; this one combines them, and hands the
// connections to the engine or to the HTTP API.
package transport

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/lib/network"
	"github.com/uniomq/unio/internal/observe/mosqlog"
	"github.com/uniomq/unio/internal/part"
	"github.com/uniomq/unio/internal/transport/certs"
	"github.com/uniomq/unio/internal/transport/httpapi"
	"github.com/uniomq/unio/store"
)

// Options are what a Listening works with.
type Options struct {
	Log    *slog.Logger
	Broker *broker.Broker
	// API holds the options of all HTTP APIs. Listening adds the options of each listener.
	API httpapi.Options
	// Endpoints returns the endpoints of the HTTP APIs. Start calls it.
	Endpoints func() []httpapi.Endpoint
	// Admin returns the server for an admin listener.
	Admin func(l config.Listener) HTTPServer
	// AWS returns the server for a listener with protocol aws_api or with aws_endpoint. identify is
	// as in httpapi.Options.
	AWS func(l config.Listener, identify func(net.Conn) (*broker.Transport, error)) HTTPServer
	// Failed is called with the error of a listener that stopped before Close.
	Failed func(error)
	// Shared has the files that all machines of a cluster share; nil: there are none.
	Shared files.Shared
	// Network opens the TCP sockets.
	Network network.Network
}

// An HTTPServer answers the requests to a listener whose clients do not speak MQTT.
type HTTPServer interface {
	// Serve accepts connections until Close is called or the listener fails.
	Serve(l net.Listener) error
	// Close closes the connections, and waits for their goroutines. It may be called several times.
	Close()
}

// Listening is the part of a server that accepts connections: the sockets, and the layers between
// them and MQTT or HTTP. It has a goroutine for each socket, one that checks once a day whether
// certificates expire soon and verifies the connected clients after a change, and those that watch
// the files of certificates.
type Listening struct {
	o      Options
	keyLog io.Writer

	noDelay   atomic.Bool
	opened    []config.Listener                 // as configured when they were opened
	inForce   atomic.Pointer[[]config.Listener] // as configured now; nil before Open
	listeners []*openListener                   // the sockets of opened

	// filesChanged has a value while the connected clients are still to be verified.
	filesChanged chan struct{}

	done      chan struct{} // closed by Close
	running   sync.WaitGroup
	accepting sync.Once
}

// New returns a Listening that has no open sockets yet. A caller that only calls Prepare may leave
// o empty.
func New(o Options) *Listening {
	if o.Shared == nil {
		o.Shared = files.Alone{}
	}
	return &Listening{o: o, done: make(chan struct{}), filesChanged: make(chan struct{}, 1)}
}

// Prepare implements part.Part. It reads the files of TLS again and takes new options. It neither
// opens nor closes sockets.
func (s *Listening) Prepare(cfg *config.Config) (part.Prepared, error) {
	layers, warnings, err := openAllLayers(cfg, s.o.Shared, s.keyLog, s.keptLayers)
	if err != nil {
		return part.Prepared{}, err
	}
	return part.Prepared{
		Warnings: warnings, Restart: s.unchangeable(cfg, layers),
		Use: func() { s.use(cfg, layers) },
	}, nil
}

// use applies a new configuration to the sockets that are open.
func (s *Listening) use(cfg *config.Config, layers []*layerStack) {
	s.noDelay.Store(cfg.SetTCPNoDelay)
	s.inForce.Store(&cfg.Listeners)
	s.reloadLayers(cfg, layers)
	for _, l := range s.listeners {
		if i := indexOf(cfg.Listeners, l.config); i >= 0 {
			o := listenerOptions(cfg, cfg.Listeners[i])
			// it cannot change: the filters of stored sessions include it
			o.MountPoint = l.options.MountPoint
			if l.layers != nil {
				l.layers.describe(&o)
			}
			s.o.Broker.ReconfigureListener(l, o)
		}
	}
	if len(s.allLayers()) > 0 {
		s.verifyClientsSoon()
	}
}

// verifyClientsSoon disconnects the clients whose certificates or keys the files in force refuse.
// It does not wait for that, because each certificate costs the check of a signature.
func (s *Listening) verifyClientsSoon() {
	select {
	case s.filesChanged <- struct{}{}:
	default:
	}
}

// Start implements part.Part. It begins to accept connections on the open sockets.
func (s *Listening) Start() error {
	s.watchCertificates()
	s.mountAPIs()
	s.Accept()
	return nil
}

// Accept begins to accept connections, unless it has done so. Admin listeners can before Start.
func (s *Listening) Accept() {
	s.accepting.Do(func() {
		for _, l := range s.listeners {
			s.running.Go(func() { s.serve(l) })
			if d, ok := l.Listener.(*demux); ok {
				// It ends only when d is closed. The errors of the socket go to serve.
				s.running.Go(func() { _ = l.sharedAPI.Serve(d.api) })
			}
			<-l.served // afterwards Prepare and Use can change its options
		}
	})
}

// serve accepts connections until Close is called or the listener fails.
func (s *Listening) serve(l *openListener) {
	var err error
	if l.api != nil {
		err = l.api.Serve(l)
	} else {
		err = s.o.Broker.ServeListener(l, l.options)
	}
	select {
	case <-s.done:
	default:
		if err != nil && !errors.Is(err, broker.ErrClosed) {
			s.o.Failed(err)
		}
	}
}

// Close implements part.Part. It closes the sockets. The engine closes the connections of clients.
func (s *Listening) Close(context.Context) error {
	close(s.done)
	s.closeAPIs()
	s.stopWatching()
	closeAll(s.listeners)
	s.running.Wait()
	return nil
}

// IsOpen reports whether Open has succeeded.
func (s *Listening) IsOpen() bool { return s.listeners != nil }

// Addrs returns the addresses of all open sockets; nil before Open. A listener on a host name or on
// all addresses may have several.
func (s *Listening) Addrs() []net.Addr {
	var addrs []net.Addr
	for _, l := range s.listeners {
		addrs = append(addrs, l.Addr())
	}
	return addrs
}

// Listeners returns the listeners that are open, with their present settings. A listener that was
// removed from the configuration stays open, but accepts no client.
func (s *Listening) Listeners() []config.Listener {
	inForce := s.inForce.Load()
	if inForce == nil {
		return nil
	}
	all := make([]config.Listener, 0, len(s.opened))
	for _, l := range s.opened {
		l.AllowAnonymous = false
		if i := indexOf(*inForce, l); i >= 0 {
			l.AllowAnonymous = (*inForce)[i].AllowAnonymous
			l.TLS.RequireCertificate = (*inForce)[i].TLS.RequireCertificate
		}
		all = append(all, l)
	}
	return all
}

// newAPI returns the server of a listener, without endpoints; nil if the listener speaks MQTT.
func (s *Listening) newAPI(
	cfg *config.Config, l config.Listener, ls *layerStack,
) (HTTPServer, error) {
	switch l.Protocol {
	case config.AdminAPI:
		return s.o.Admin(l), nil
	case config.AWSAPI:
		return s.o.AWS(l, ls.identify), nil
	case config.HTTPAPI:
	default:
		return nil, nil
	}
	o := s.o.API
	o.Listener, o.Identify = l.Name(), ls.identify
	if !l.HTTPTopics {
		o.Broker = nil
	}
	o.HTTPDir, o.MaxConnections, o.Timeout = l.HTTPDir, max(l.MaxConnections, 0), cfg.ConnectTimeout
	return httpapi.New(o)
}

// newSharedAPI returns the server for the HTTP requests to a listener with aws_endpoint, and nil
// for any other listener.
func (s *Listening) newSharedAPI(l config.Listener, ls *layerStack) HTTPServer {
	if !l.AWSEndpoint {
		return nil
	}
	// Here max_connections is about MQTT clients, so the server keeps its default.
	l.MaxConnections = 0
	return s.o.AWS(l, ls.identify)
}

// mountAPIs adds the endpoints to all HTTP APIs.
func (s *Listening) mountAPIs() {
	if s.o.Endpoints == nil {
		return
	}
	endpoints := s.o.Endpoints()
	mounted := map[*httpapi.Server]bool{}
	for _, l := range s.listeners {
		if api, ok := l.api.(*httpapi.Server); ok && !mounted[api] {
			mounted[api] = true
			api.Mount(endpoints...)
		}
	}
}

// closeAPIs closes all HTTP APIs.
func (s *Listening) closeAPIs() {
	for _, l := range s.listeners {
		if l.api != nil {
			l.api.Close()
		}
		if l.sharedAPI != nil {
			l.sharedAPI.Close()
		}
	}
}

// allLayers returns the layers of all open listeners, each once.
func (s *Listening) allLayers() []*layerStack {
	var all []*layerStack
	for _, l := range s.listeners {
		if l.layers != nil && !slices.Contains(all, l.layers) {
			all = append(all, l.layers)
		}
	}
	return all
}

// watchCertificates starts to watch the files of TLS, so that new files are used at once. It also
// warns, now and every day, of certificates that expire soon.
func (s *Listening) watchCertificates() {
	for _, ls := range s.allLayers() {
		if ls.certs == nil {
			continue
		}
		place := ls.config.Load().Name()
		watch, err := ls.certs.Watch(func(err error) {
			if ls.unloaded.Store(err != nil); err != nil {
				s.o.Log.Error(fmt.Sprintf(
					"listener %s: the changed TLS files were not loaded: %v", place, err))
				return
			}
			ls.fileChanges.Add(1)
			s.o.Broker.RecheckLogins()
			s.verifyClientsSoon()
			s.o.Log.Log(context.Background(), mosqlog.LevelInformation,
				fmt.Sprintf("listener %s: the new TLS files are active.", place))
			s.reportExpiries(time.Now())
		})
		if err != nil {
			s.o.Log.Warn(fmt.Sprintf(
				"listener %s: changes to the TLS files are picked up only at a reload: %v", place,
				err))
		}
		ls.watch = watch
	}
	s.reportExpiries(time.Now())
	s.running.Go(func() {
		t := time.NewTicker(24 * time.Hour)
		defer t.Stop()
		for {
			select {
			case now := <-t.C:
				s.reportExpiries(now)
			case <-s.filesChanged:
				s.o.Broker.VerifyConnections()
			case <-s.done:
				return
			}
		}
	})
}

// reportExpiries publishes in $SYS when certificates expire, and logs a warning for each
// certificate that expires within a month and has passed three quarters of its lifetime.
func (s *Listening) reportExpiries(now time.Time) {
	told := map[string]bool{}
	for _, ls := range s.allLayers() {
		if ls.certs == nil {
			continue
		}
		s.publishExpiry(ls)
		for _, i := range ls.certs.Expiring(now, certs.MonthAhead) {
			if life := i.NotAfter.Sub(i.NotBefore); now.Before(i.NotAfter.Add(-life / 4)) {
				continue // its lifetime is short on purpose, as that of revocation lists often is
			}
			what := "expires"
			if i.NotAfter.Before(now) {
				what = "has expired"
			}
			if line := fmt.Sprintf("%s: the %s of %s %s on %s", i.File, kindOf(i), i.Subject, what,
				i.NotAfter.UTC().Format(time.RFC1123)); !told[line] {
				told[line] = true
				s.o.Log.Warn(line)
			}
		}
	}
}

// Certificate is a certificate, an authority or a list of revoked certificates of a listener.
type Certificate struct {
	Listener string
	certs.Info
}

// Certificates returns what the listeners use now.
func (s *Listening) Certificates() (all []Certificate) {
	for _, ls := range s.allLayers() {
		if ls.certs == nil {
			continue
		}
		for _, i := range ls.certs.Certificates() {
			all = append(all, Certificate{ls.config.Load().Name(), i})
		}
	}
	return all
}

// CertificateEnds calls fn for each listener with certificates of its own, with the end of the one
// that expires first.
func (s *Listening) CertificateEnds(fn func(listener string, end time.Time)) {
	for _, ls := range s.allLayers() {
		if end := ls.certificateEnd(); !end.IsZero() {
			fn(ls.config.Load().Name(), end)
		}
	}
}

// TPMFailures calls fn for each listener whose private key is in a TPM that fails, or is slow.
func (s *Listening) TPMFailures(fn func(listener string, err error)) {
	for _, ls := range s.allLayers() {
		if ls.certs == nil {
			continue
		}
		if err := ls.certs.CheckTPM(); err != nil {
			fn(ls.config.Load().Name(), err)
		}
	}
}

// Unloaded describes the listeners whose new TLS files are broken.
func (s *Listening) Unloaded() (all []string) {
	for _, ls := range s.allLayers() {
		if ls.unloaded.Load() {
			all = append(all, "listener "+ls.config.Load().Name()+": the changed TLS files were "+
				"not loaded, and a restart may fail: the log says why")
		}
	}
	return all
}

// certificateEnd returns when the first of a listener's own certificates expires, and the zero time
// if it has none.
func (ls *layerStack) certificateEnd() (end time.Time) {
	if ls.certs == nil {
		return end
	}
	for _, i := range ls.certs.Certificates() {
		if i.Use == certs.Server && (end.IsZero() || i.NotAfter.Before(end)) {
			end = i.NotAfter
		}
	}
	return end
}

// publishExpiry publishes in $SYS when the first of a listener's own certificates expires.
func (s *Listening) publishExpiry(ls *layerStack) {
	end := ls.certificateEnd()
	if end.IsZero() || ls.config.Load().Port == 0 {
		return
	}
	err := s.o.Broker.Publish(&store.Message{
		Topic:   fmt.Sprintf("$SYS/broker/listeners/%d/certificate/expires", ls.config.Load().Port),
		Payload: strconv.AppendInt(nil, end.Unix(), 10), QoS: 2, Retain: true,
	})
	if err != nil {
		s.o.Log.Error("Unable to publish $SYS: " + err.Error())
	}
}

func kindOf(i certs.Info) string {
	if i.Use == certs.Revocations {
		return "list of revoked certificates"
	}
	return "certificate"
}

func (s *Listening) stopWatching() {
	for _, ls := range s.allLayers() {
		if ls.watch != nil {
			_ = ls.watch.Close()
		}
	}
}

// reloadLayers makes the open listeners use the files of the new layers.
func (s *Listening) reloadLayers(cfg *config.Config, next []*layerStack) {
	for _, l := range s.listeners {
		i := indexOf(cfg.Listeners, l.config)
		if i < 0 || l.layers == nil || !l.layers.same(next[i]) {
			continue
		}
		if err := l.layers.follow(cfg, next[i], s.keyLog); err != nil {
			// A file has changed since Prepare read it, or the cafile has become damaged.
			l.layers.unloaded.Store(true)
			s.o.Log.Error(fmt.Sprintf("listener %s: the TLS files were not loaded: %v",
				l.config.Name(), err))
		}
	}
}

// unchangeable lists the differences between cfg and the open listeners that only a restart can
// apply.
func (s *Listening) unchangeable(cfg *config.Config, layers []*layerStack) []string {
	var changes []string
	for _, l := range cfg.Listeners {
		if indexOf(s.opened, l) < 0 {
			changes = append(changes, "listener "+l.Name()+" is new and is not opened")
		}
	}
	for _, l := range s.opened {
		switch i := indexOf(cfg.Listeners, l); {
		case i < 0:
			changes = append(changes,
				"listener "+l.Name()+" is gone; it stays open and lets nobody in")
		case cfg.Listeners[i].MountPoint != l.MountPoint:
			changes = append(changes, "mount_point of listener "+l.Name()+" has changed")
		}
	}
	for _, l := range s.listeners {
		if i := indexOf(cfg.Listeners, l.config); i >= 0 && !l.layers.same(layers[i]) {
			changes = append(changes,
				"listener "+l.config.Name()+" has another protocol, or another kind of TLS")
		}
	}
	for _, l := range s.opened {
		if i := indexOf(cfg.Listeners, l); i >= 0 && l.TLS.PSKHint != "" {
			if t := cfg.Listeners[i].TLS; t.PSKHint != l.TLS.PSKHint || t.Ciphers != l.TLS.Ciphers {
				changes = append(changes,
					"psk_hint or ciphers of listener "+l.Name()+" has changed")
			}
		}
	}
	return changes
}

// indexOf returns the index of the listener that opens the same sockets as l, or -1.
func indexOf(all []config.Listener, l config.Listener) int {
	return slices.IndexFunc(all, func(other config.Listener) bool {
		return other.Name() == l.Name() && other.SocketDomain == l.SocketDomain &&
			other.MPTCP == l.MPTCP
	})
}
