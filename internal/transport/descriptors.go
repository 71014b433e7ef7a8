package transport

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/limits/resources"
)

// sparingListener refuses connections that would use reserved file descriptors, and logs why Accept
// fails. One goroutine uses it.
type sparingListener struct {
	net.Listener
	log    *slog.Logger
	broker *broker.Broker       // counts the refusals; nil: the listener may use the reserve
	spare  func(net.Conn) error // see resources.SpareBeside
	warned time.Time
}

// warnEvery is the time between two warnings of a listener.
const warnEvery = time.Minute

func (l *sparingListener) Accept() (net.Conn, error) {
	for {
		nc, err := l.Listener.Accept()
		if err != nil {
			if !errors.Is(err, net.ErrClosed) {
				l.warn(err)
			}
			return nil, err
		}
		if l.broker == nil {
			return nc, nil
		}
		if err = l.spare(nc); err == nil {
			return nc, nil
		}
		l.warn(err)
		l.broker.Refuse(nc.RemoteAddr(), nc.LocalAddr(), err)
		_ = nc.Close()
	}
}

func (l *sparingListener) warn(err error) {
	if !l.warned.IsZero() && time.Since(l.warned) < warnEvery {
		return
	}
	l.warned = time.Now()
	hint := ""
	if resources.Exhausted(err) {
		hint = " " + resources.RaiseLimit
	}
	l.log.Error(fmt.Sprintf("New connections at %s are not accepted: %v.%s", l.Addr(), err, hint))
}
