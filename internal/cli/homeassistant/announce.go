package homeassistant

import (
	"context"
	"fmt"
	"io"
	"net"
	"strconv"
	"time"

	"github.com/uniomq/unio/internal/lib/backoff"
	"github.com/uniomq/unio/internal/lib/clock"
)

const (
	firstCheck      = time.Second
	checkInterval   = 15 * time.Second
	probeTimeout    = 5 * time.Second
	withdrawTimeout = 3 * time.Second
)

// An announcer tells Home Assistant and its other apps how to log in. The Supervisor lets any
// broker remove the registration of another one, and Mosquitto's app does so whenever it starts or
// stops. So the announcer keeps checking it, and leaves it to any other broker that runs.
type announcer struct {
	supervisor *supervisor
	core, apps endpoint // An endpoint without a password is not announced.
	log        io.Writer

	discovered bool   // Home Assistant has got core.
	lastLine   string // A line is not repeated in the log.
}

// run keeps the broker announced until ctx ends, and then withdraws its service.
func (a *announcer) run(ctx context.Context) {
	for checks := 0; ; checks++ {
		a.check(ctx)
		if !clock.Sleep(ctx, backoff.Delay(firstCheck, checkInterval, checks)) {
			break
		}
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), withdrawTimeout)
	defer cancel()
	if err := a.withdraw(ctx); err != nil {
		fmt.Fprintf(a.log, "Warning: the MQTT service is still registered: %v\n", err)
	}
}

// check announces the broker if that is due, and logs the result if it is a new one.
func (a *announcer) check(ctx context.Context) {
	line := fmt.Sprintf("Home Assistant and its apps reach the broker at %s:%d.",
		a.apps.Host, a.apps.Port)
	if err := a.announce(ctx); err != nil {
		line = fmt.Sprintf("Warning: the broker is not announced: %v", err)
	}
	if line != a.lastLine && ctx.Err() == nil {
		a.lastLine = line
		fmt.Fprintln(a.log, line)
	}
}

func (a *announcer) announce(ctx context.Context) error {
	if err := a.provideService(ctx); err != nil {
		return err
	}
	if a.discovered || a.core.Password == "" {
		return nil
	}
	err := a.supervisor.discover(ctx, a.core)
	a.discovered = err == nil
	return err
}

// provideService registers the broker for other apps, unless another broker is at work for them.
func (a *announcer) provideService(ctx context.Context) error {
	registered, err := a.supervisor.service(ctx)
	if err != nil {
		return err
	}
	if registered != nil {
		if registered.endpoint == a.apps {
			return nil
		}
		if err := a.displace(ctx, registered); err != nil {
			return err
		}
	}
	if a.apps.Password == "" {
		return nil
	}
	return a.supervisor.register(ctx, a.apps)
}

// displace removes a registration that is outdated, or whose broker has stopped.
func (a *announcer) displace(ctx context.Context, registered *service) error {
	if registered.Host != a.apps.Host {
		if acceptsConnections(ctx, registered.endpoint) {
			return fmt.Errorf("the app %s provides MQTT, and only one app can: stop that app, and "+
				"turn off its start on boot", registered.Provider)
		}
		fmt.Fprintf(a.log, "The app %s is registered for MQTT, but does not answer. Unio takes "+
			"its place.\n", registered.Provider)
	}
	return a.supervisor.unregister(ctx)
}

func acceptsConnections(ctx context.Context, e endpoint) bool {
	dialer := net.Dialer{Timeout: probeTimeout}
	conn, err := dialer.DialContext(ctx, "tcp", net.JoinHostPort(e.Host, strconv.Itoa(e.Port)))
	if err != nil {
		return false
	}
	_ = conn.Close() // Nothing was written.
	return true
}

// withdraw removes the registration if it is this broker's.
func (a *announcer) withdraw(ctx context.Context) error {
	registered, err := a.supervisor.service(ctx)
	if registered == nil || registered.Host != a.apps.Host {
		return err
	}
	return a.supervisor.unregister(ctx)
}
