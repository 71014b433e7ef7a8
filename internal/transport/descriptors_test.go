package transport

import (
	"fmt"
	"log/slog"
	"net"
	"strings"
	"syscall"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

// busyListener always has a connection, or always fails.
type busyListener struct {
	net.Listener
	err error
}

func (busyListener) Addr() net.Addr { return &net.TCPAddr{Port: 1883} }

func (l busyListener) Accept() (net.Conn, error) {
	if l.err != nil {
		return nil, l.err
	}
	nc, _ := net.Pipe()
	return nc, nil
}

func TestConnectionsThatNeedReservedDescriptorsAreRefused(t *testing.T) {
	t.Parallel()
	var log testenv.Buffer
	b, asked := broker.Make(), 0
	l := &sparingListener{
		Listener: busyListener{}, log: slog.New(slog.NewTextHandler(&log, nil)), broker: b,
		spare: func(net.Conn) error {
			if asked++; asked <= 100 {
				return fmt.Errorf("%w (reserved)", syscall.EMFILE)
			}
			return nil
		},
	}
	if _, err := l.Accept(); err != nil {
		t.Fatal(err)
	}
	if n := b.Stats().RefusedBy[broker.RefuseBusy]; n != 100 {
		t.Errorf("%d refusals are counted, want 100", n)
	}
	text := log.String()
	if strings.Count(text, "\n") != 1 ||
		!strings.Contains(text, "ulimit -n") {
		t.Errorf("the log has %q", text)
	}
}

func TestAFailedAcceptIsLoggedOnce(t *testing.T) {
	t.Parallel()
	for err, lines := range map[error]int{syscall.EMFILE: 1, net.ErrClosed: 0} {
		var log testenv.Buffer
		l := &sparingListener{
			Listener: busyListener{err: err}, log: slog.New(slog.NewTextHandler(&log, nil)),
		}
		for range 100 {
			_, _ = l.Accept()
		}
		if strings.Count(log.String(), "\n") != lines {
			t.Errorf("%v: the log has %q", err, log.String())
		}
	}
}
