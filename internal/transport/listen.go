package transport

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"runtime"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/lib/errno"
	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/lib/limits/resources"
	"github.com/uniomq/unio/internal/lib/namedpipe"
	"github.com/uniomq/unio/internal/lib/network"
	"github.com/uniomq/unio/internal/observe/mosqlog"
)

// Error says which address the server could not listen on, and why.
type Error struct {
	Address string // "127.0.0.1:1883", or the path of a Unix socket
	Admin   bool   // it is an admin listener
	Err     error
}

// Error returns "cannot listen on ADDRESS: cause", in some cases with a hint.
func (e *Error) Error() string {
	cause := causeOf(e)
	hint, what, option := "", "", "listener"
	if e.Admin {
		what, option = "for operators ", "admin_listener"
	}
	switch {
	case runtime.GOOS == "windows":
		if errno.Is(cause, syscall.EADDRINUSE) {
			hint = " (another program listens there: 'netstat -abno' shows which one. Stop it, " +
				"for example with 'net stop mosquitto', or choose another port with '" + option +
				" PORT')"
		}
	case errors.Is(cause, fs.ErrPermission):
		hint = " (ports below 1024 need the capability CAP_NET_BIND_SERVICE)"
	case errors.Is(cause, syscall.EADDRINUSE):
		hint = " (another program listens there: 'ss -lxtnp' shows which one. Stop it, for " +
			"example with 'systemctl stop mosquitto', or choose another port with '" + option +
			" PORT')"
	}
	return fmt.Sprintf("cannot listen %son %s: %v%s", what, e.Address, cause, hint)
}

// causeOf returns why a socket could not be opened, without the address.
func causeOf(err error) error {
	if e, ok := errors.AsType[*Error](err); ok {
		err = e.Err
	}
	if sys, ok := errors.AsType[*os.SyscallError](err); ok {
		err = sys.Err
	}
	return err
}

// Unwrap returns the cause.
func (e *Error) Unwrap() error { return e.Err }

// openListener is an open socket with its layers, and the options that the engine gets for it.
type openListener struct {
	net.Listener
	config  config.Listener
	layers  *layerStack            // nil if clients speak MQTT directly over TCP or a Unix socket
	api     HTTPServer             // nil if clients speak MQTT
	options broker.ListenerOptions // as they were when the socket was opened
	// sharedAPI serves the HTTP requests to a listener with aws_endpoint. It is nil for others.
	sharedAPI HTTPServer
	// closed by the first Accept: then the engine knows the listener
	served    chan struct{}
	serveOnce sync.Once // closes served
}

// Accept returns the next connection.
func (l *openListener) Accept() (net.Conn, error) {
	l.serveOnce.Do(func() { close(l.served) })
	c, err := l.Listener.Accept()
	if err == nil {
		uncountHTTP(c)
	}
	return c, err
}

// nagleListener is a listener that sets whether its connections use Nagle's algorithm. Go switches
// the algorithm off for each connection.
type nagleListener struct {
	net.Listener
	off *atomic.Bool
}

func (n nagleListener) Accept() (net.Conn, error) {
	c, err := n.Listener.Accept()
	if tcp, ok := c.(*net.TCPConn); ok && err == nil && !n.off.Load() {
		_ = tcp.SetNoDelay(false) // fails only if the client has disconnected
	}
	return c, err
}

// Open opens the sockets of all listeners. If one cannot be opened, it closes the others and
// returns an [*Error]. sockets are those that a service manager has opened. They belong to Open
// from then on, and it is an error if the configuration has no listener for one of them. The
// secrets of TLS connections are written to keyLog, unless it is nil. Clients can connect as soon
// as Open returns, but the server accepts them only after Start.
func (s *Listening) Open(cfg *config.Config, sockets []net.Listener, keyLog io.Writer) error {
	s.keyLog = keyLog
	layers, warnings, err := openAllLayers(cfg, s.o.Shared, s.keyLog, keepNone)
	if err != nil {
		return err
	}
	for _, w := range warnings {
		s.o.Log.Warn(w.String())
	}
	s.noDelay.Store(cfg.SetTCPNoDelay)
	all, err := s.openAll(cfg, layers, &passedSockets{unused: sockets})
	if err != nil {
		return err
	}
	s.opened, s.listeners = cfg.Listeners, all
	s.inForce.Store(&cfg.Listeners)
	return nil
}

// openAll opens the sockets for Open. layers has those of each listener.
func (s *Listening) openAll(
	cfg *config.Config, layers []*layerStack, passed *passedSockets,
) ([]*openListener, error) {
	log := s.o.Log
	var all []*openListener
	defer passed.close()
	for i, l := range cfg.Listeners {
		sockets, err := open(s.o.Network, l, passed, log)
		if err != nil && l.Optional {
			// A later attempt could take the address from its broker while that restarts.
			log.Warn(fmt.Sprintf("No admin listener at %s: %v. Use 'admin_listener' to choose "+
				"another address, or restart this broker when that one is free.",
				l.Place(), causeOf(err)))
			continue
		}
		if err != nil && cfg.LocalOnly && len(all) > 0 && noSuchAddress(err) {
			log.Warn(err.Error() + "; continuing without it")
			continue
		}
		if err != nil {
			closeAll(all)
			return nil, err
		}
		api, err := s.newAPI(cfg, l, layers[i])
		if err != nil {
			closeSockets(sockets)
			closeAll(all)
			return nil, fmt.Errorf("listener %s: %w", l.Name(), err)
		}
		sharedAPI := s.newSharedAPI(l, layers[i])
		for n, socket := range sockets {
			ls := layers[i]
			if tcp, ok := socket.(*net.TCPListener); ok && api == nil {
				if servesWebSockets(&l) {
					deferAccept(tcp)
				}
				socket, err = broker.SocketListener(tcp, s.noDelay.Load)
			}
			sparing := &sparingListener{Listener: socket, log: log, spare: resources.SpareBeside}
			if l.Protocol != config.AdminAPI {
				sparing.broker = s.o.Broker
			}
			opened := &openListener{
				Listener: nagleListener{sparing, &s.noDelay}, config: l, layers: ls, api: api,
				options: listenerOptions(cfg, l), sharedAPI: sharedAPI, served: make(chan struct{}),
			}
			if ls != nil && err == nil {
				ls.describe(&opened.options)
				opened.Listener, err = ls.wrap(opened.Listener, cfg, s.o.Broker, log)
			}
			if err != nil {
				closeAll(all)
				closeSockets(sockets[n:])
				return nil, fmt.Errorf("listener %s: %w", l.Name(), err)
			}
			all = append(all, opened)
		}
	}
	if err := passed.check(); err != nil {
		closeAll(all)
		return nil, err
	}
	return all, nil
}

// closeAll closes listeners.
func closeAll(all []*openListener) {
	for _, l := range all {
		_ = l.Close()
	}
}

func closeSockets(sockets []net.Listener) {
	for _, s := range sockets {
		_ = s.Close()
	}
}

// open opens the sockets of one listener. There are several for a host name or for all addresses.
func open(
	on network.Network, l config.Listener, passed *passedSockets, log *slog.Logger,
) ([]net.Listener, error) {
	if l.Port == 0 {
		if s := passed.unix(l.Path); s != nil {
			log.Log(context.Background(), mosqlog.LevelInformation,
				fmt.Sprintf("Using the service manager's socket on path %s.", l.Path))
			return []net.Listener{s}, nil
		}
		if l.Protocol == config.AdminAPI && namedpipe.IsPath(l.Path) {
			return openPipe(l, log)
		}
		return openUnix(l, log)
	}
	addresses, err := addressesOf(l)
	if err != nil {
		return nil, &Error{l.Place(), l.Protocol == config.AdminAPI, err}
	}
	var opened []net.Listener
	var missing error
	for _, a := range addresses {
		if s, there := passed.tcp(a, int(l.Port)); there {
			if s != nil {
				log.Log(context.Background(), mosqlog.LevelInformation,
					fmt.Sprintf("Using the open socket at %s.", s.Addr()))
				opened = append(opened, s)
			}
			continue
		}
		log.Log(context.Background(), mosqlog.LevelInformation,
			fmt.Sprintf("Opening %s listen socket on port %d.", a.family(), l.Port))
		s, err := a.listen(on, l)
		switch {
		case err == nil:
			opened = append(opened, s)
		case noSuchAddress(err):
			// an error only if no address works; the system may lack IPv6, for example
			missing = err
		default:
			for _, s := range opened {
				_ = s.Close()
			}
			return nil, err
		}
	}
	if len(opened) == 0 {
		return nil, missing
	}
	return opened, nil
}

// address is one IP address of a listener.
type address struct {
	network string // "tcp4" or "tcp6"
	host    string
}

func (a address) family() string { return "ipv" + a.network[len(a.network)-1:] }

// resolveTimeout limits the time to look up the addresses of a host name.
const resolveTimeout = 10 * time.Second

// addressesOf returns the addresses of a listener. If the configuration names no address, there is
// one for IPv4 and one for IPv6: a single socket for both would show the addresses of IPv4 clients
// as IPv6 addresses.
func addressesOf(l config.Listener) ([]address, error) {
	v4, v6 := l.SocketDomain != "ipv6", l.SocketDomain != "ipv4"
	all := []address{{"tcp4", "0.0.0.0"}, {"tcp6", "::"}}
	if l.Address != "" {
		ctx, cancel := context.WithTimeout(context.Background(), resolveTimeout)
		defer cancel()
		ips, err := net.DefaultResolver.LookupIPAddr(ctx, l.Address)
		if err != nil {
			return nil, err
		}
		all = nil
		for _, ip := range ips {
			if ip.IP.To4() != nil {
				all = append(all, address{"tcp4", ip.String()})
			} else {
				all = append(all, address{"tcp6", ip.String()})
			}
		}
	}
	var chosen []address
	for _, a := range all {
		if a.network == "tcp4" && v4 || a.network == "tcp6" && v6 {
			chosen = append(chosen, a)
		}
	}
	if len(chosen) == 0 {
		return nil, fmt.Errorf("no %s address", l.SocketDomain)
	}
	return chosen, nil
}

// listen opens one socket.
func (a address) listen(on network.Network, l config.Listener) (net.Listener, error) {
	at := net.JoinHostPort(a.host, strconv.Itoa(int(l.Port)))
	lc := net.ListenConfig{KeepAlive: -1} // no keep-alive of TCP: MQTT has its own
	lc.SetMultipathTCP(l.MPTCP)
	if l.BindInterface != "" {
		lc.Control = bindTo(l.BindInterface)
	}
	s, err := on.Listen(context.Background(), &lc, a.network, at)
	if err != nil {
		return nil, &Error{at, l.Protocol == config.AdminAPI, err}
	}
	return s, nil
}

// noSuchAddress reports whether the system does not have an address, or does not support its
// address family.
func noSuchAddress(err error) bool {
	return errno.Is(err, syscall.EADDRNOTAVAIL, syscall.EAFNOSUPPORT, syscall.EPROTONOSUPPORT)
}

// openPipe opens a named pipe of Windows for operators.
func openPipe(l config.Listener, log *slog.Logger) ([]net.Listener, error) {
	if l.SocketMode != 0 {
		return nil, &Error{l.Path, true, errors.New("socket_mode is not for a named pipe")}
	}
	log.Log(context.Background(), mosqlog.LevelInformation,
		fmt.Sprintf("Opening named pipe %s.", l.Path))
	pipe, err := namedpipe.Listen(l.Path)
	if err != nil {
		return nil, &Error{l.Path, true, err}
	}
	return []net.Listener{pipe}, nil
}

// openUnix opens a Unix socket. It first removes the socket file that an earlier run may have left.
func openUnix(l config.Listener, log *slog.Logger) ([]net.Listener, error) {
	path, mode := l.Path, l.SocketMode
	failed := func(err error) error { return &Error{path, l.Protocol == config.AdminAPI, err} }
	if l.Protocol == config.AdminAPI && mode == 0 {
		mode = 0o600
	}
	log.Log(context.Background(), mosqlog.LevelInformation,
		fmt.Sprintf("Opening unix listen socket on path %s.", path))
	if info, err := os.Lstat(path); err == nil && info.Mode()&os.ModeSocket != 0 {
		if c, err := net.Dial("unix", path); err == nil { // another broker uses it
			_ = c.Close()
			return nil, failed(syscall.EADDRINUSE)
		}
		if err := os.Remove(path); err != nil {
			return nil, failed(err)
		}
	}
	s, err := net.Listen("unix", path)
	if err != nil {
		return nil, failed(err)
	}
	if mode != 0 {
		if err := files.SetMode(path, fs.FileMode(mode)); err != nil {
			_ = s.Close()
			return nil, failed(err)
		}
	}
	return []net.Listener{s}, nil
}
