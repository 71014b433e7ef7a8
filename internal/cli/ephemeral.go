package cli

import (
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"syscall"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/lib/errno"
)

// takeFreePorts replaces each port 0 of the flags by a free one. The sockets stay open for the
// server, so that no other program can take the port in between.
func (f *flags) takeFreePorts() error {
	for i, port := range f.ports {
		if port != 0 {
			continue
		}
		sockets, err := listenOnFreePort()
		if err != nil {
			return fmt.Errorf("-p 0: %w", err)
		}
		f.ports[i] = uint16(sockets[0].Addr().(*net.TCPAddr).Port)
		f.sockets = append(f.sockets, sockets...)
	}
	return nil
}

// listenOnFreePort opens the same port on both loopback addresses, because the name localhost may
// lead a client to either.
func listenOnFreePort() ([]net.Listener, error) {
	const attempts = 100
	for range attempts {
		v4, err := net.Listen("tcp4", "127.0.0.1:0")
		if err != nil {
			return nil, err
		}
		port := strconv.Itoa(v4.Addr().(*net.TCPAddr).Port)
		v6, err := net.Listen("tcp6", net.JoinHostPort("::1", port))
		if err == nil {
			return []net.Listener{v4, v6}, nil
		}
		if !errno.Is(err, syscall.EADDRINUSE) {
			return []net.Listener{v4}, nil // The server reports that the host lacks IPv6.
		}
		_ = v4.Close() // Nobody has used it.
	}
	return nil, errors.New("found no port that is free on both 127.0.0.1 and ::1")
}

// checkFreePorts refuses -p 0 if the file would make the broker ignore it.
func (f *flags) checkFreePorts(cfg *config.Config) error {
	if len(f.sockets) == 0 || cfg.LocalOnly {
		return nil
	}
	at := cfg.Origin("listener", 0)
	return config.Errors{{
		File: f.configFile, Line: at.Line, Option: "listener",
		Msg: "expected no listener with -p 0. To keep the listeners of the file, use --ephemeral",
	}}
}

// printPorts writes each TCP port of the listeners on a line, for the program that has started the
// broker.
func printPorts(w io.Writer, cfg *config.Config) error {
	var printed []uint16
	for _, l := range cfg.Listeners {
		if l.Port == 0 || slices.Contains(printed, l.Port) {
			continue
		}
		printed = append(printed, l.Port)
		if _, err := fmt.Fprintln(w, l.Port); err != nil {
			return err
		}
	}
	return nil
}
