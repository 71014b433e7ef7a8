package cli

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio/config"
	adminclient "github.com/uniomq/unio/internal/admin/client"
	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/cli/operator"
	"github.com/uniomq/unio/internal/transport/client"
	"github.com/uniomq/unio/mqtt"
)

// healthTimeout is how long the broker may take to answer.
const healthTimeout = 5 * time.Second

// healthCommand returns the command "unio health". Programs that watch containers run it.
func healthCommand() *cobra.Command {
	var file string
	var ready bool
	cmd := &cobra.Command{
		Use:   "health [-c FILE] [--ready]",
		Short: "Check that the local broker responds",
		Long: `Health connects to the broker that runs with a configuration. The exit status is 0 if
the broker responds, even if it refuses the connection because the command has no password. It
is 1 if there is no response within 5 seconds. For a starting node that is waiting for its
cluster, the status is 0 and the command prints what the node is waiting for.

If no listener speaks MQTT without TLS and without the PROXY protocol, health only checks that
the first listener accepts connections. Without -c it tries port 1883, then the admin socket.

With --ready it also queries /readyz over the admin socket, and prints why the broker is not
ready.`,
		Example: "  unio health -c /etc/unio/unio.conf --ready",
		Args:    exit.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			cfg, err := load(file)
			if err != nil {
				return complain(exit.OfConfig(err), err)
			}
			ctx, cancel := context.WithTimeout(context.Background(), healthTimeout)
			defer cancel()
			if why := waits(ctx, cfg, file); why != nil && ready {
				return exit.Failed(why)
			} else if why != nil {
				fmt.Fprintln(cmd.ErrOrStderr(), why)
				return nil
			}
			if err := probe(ctx, cfg); err != nil && (file != "" || !listensElsewhere(ctx, err)) {
				return exit.With(exit.Failure, fmt.Errorf("the broker is not responding: %w", err))
			}
			if ready {
				return operator.Ready(ctx, load, file)
			}
			return nil
		},
		DisableFlagsInUseLine: true,
	}
	cmd.Flags().StringVarP(&file, "config-file", "c", "",
		"the `FILE` that the broker was started with")
	cmd.Flags().BoolVar(&ready, "ready", false,
		"also fail if it cannot serve clients, such as without a quorum")
	return cmd
}

// listensElsewhere reports whether the probe has found no listener, but a broker answers at one of
// the default admin sockets. A listener that accepts and then fails is not healthy.
func listensElsewhere(ctx context.Context, probed error) bool {
	if e, ok := errors.AsType[*net.OpError](probed); !ok || e.Op != "dial" {
		return false
	}
	_, err := operator.PID(ctx, load, "")
	return err == nil
}

// waits returns what a node of a cluster waits for while it starts, or nil. Its listeners do not
// answer meanwhile, and a restart would not help.
func waits(ctx context.Context, cfg *config.Config, file string) error {
	if file != "" && cfg.Cluster.Name == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, healthTimeout/2)
	defer cancel()
	if why, ok := errors.AsType[adminclient.StartingError](operator.Ready(ctx, load, file)); ok {
		return why
	}
	return nil
}

// probe connects to the best listener for it: one that needs nothing below MQTT, or the first.
func probe(ctx context.Context, cfg *config.Config) error {
	best := &cfg.Listeners[0]
	if i := slices.IndexFunc(cfg.Listeners, isBare); i >= 0 {
		best = &cfg.Listeners[i]
	}
	network, address := dialAddress(best)
	conn, err := new(net.Dialer).DialContext(ctx, network, address)
	if err != nil {
		return err
	}
	if !isBare(*best) {
		return conn.Close()
	}
	o := client.Options{Connect: mqtt.Connect{Version: mqtt.V5, CleanStart: true}}
	c, err := client.Connect(ctx, conn, o)
	if _, refused := errors.AsType[*client.RefusedError](err); refused {
		return nil
	}
	if err != nil {
		return err
	}
	return c.Disconnect(ctx, nil)
}

// isBare reports whether clients of a listener speak MQTT from the first byte on.
func isBare(l config.Listener) bool {
	return l.Protocol == config.MQTT && !l.TLS.On() && l.ProxyProtocol == 0
}

// dialAddress returns where a listener can be reached from this machine.
func dialAddress(l *config.Listener) (network, address string) {
	host := l.Address
	switch {
	case l.Path != "":
		return "unix", l.Path
	case host == "" || host == "0.0.0.0" || host == "::":
		host = "localhost"
	}
	return "tcp", net.JoinHostPort(host, strconv.Itoa(int(l.Port)))
}
