package cli

import (
	"fmt"
	"sync"
	"time"

	"github.com/coreos/go-systemd/v22/activation"
	"github.com/coreos/go-systemd/v22/daemon"

	"github.com/uniomq/unio/store"
)

// notify tells the service manager the state of this process, see sd_notify(3). Debian's systemd
// unit for Mosquitto waits for READY=1. Without a service manager notify does nothing.
func notify(state string) error {
	_, err := daemon.SdNotify(false, state)
	return err
}

// extendStart asks the service manager for another hour until READY=1. The last step of an upgrade
// reads the whole store, and reports no progress.
func extendStart() {
	_ = notify(fmt.Sprint("EXTEND_TIMEOUT_USEC=", time.Hour.Microseconds())) // READY=1 fails, too
}

// takeSockets gives the server the sockets that the service manager has opened, see
// sd_listen_fds(3), and those of -p 0.
func (p *process) takeSockets() error {
	sockets, err := activation.Listeners()
	p.server.Sockets = append(sockets, p.flags.sockets...)
	return err
}

// feedWatchdog tells a service manager with WatchdogSec= that the broker is alive, twice in that
// time, until the caller calls the returned function. Before each notice it asks the engine for a
// subscription. If the engine is in a deadlock, it never gets an answer, and the service manager
// acts.
func (p *process) feedWatchdog() (stop func()) {
	within, err := daemon.SdWatchdogEnabled(false)
	if err != nil {
		p.log.Warn("the service manager's watchdog: " + err.Error())
	}
	if within <= 0 {
		return func() {}
	}
	quit := make(chan struct{})
	var done sync.WaitGroup
	done.Go(func() {
		t := time.NewTicker(within / 2)
		defer t.Stop()
		for {
			p.server.Broker().WalkSubscriptions(func(string, store.Subscription) bool {
				return false
			})
			// if this fails, the service manager acts, as it should
			_ = notify(daemon.SdNotifyWatchdog)
			select {
			case <-t.C:
			case <-quit:
				return
			}
		}
	})
	return func() {
		close(quit)
		done.Wait()
	}
}
