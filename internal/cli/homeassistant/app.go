// Package homeassistant is the command "unio home-assistant", which runs the broker as an app of
// Home Assistant OS. It turns the app's options into an ordinary configuration.
package homeassistant

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"sync"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/lib/files"
)

// Serve runs the broker with a configuration file, and calls ready when it serves clients.
type Serve func(cmd *cobra.Command, file string, ready func()) error

type app struct {
	root       string
	ingress    net.IP
	address    string
	ports      []int // by the constants below
	supervisor supervisor
}

const (
	mqttPort = iota
	wsPort
	mqttsPort
	wssPort
	consolePort
)

// Command returns the command.
func Command(serve Serve) *cobra.Command {
	var a app
	cmd := &cobra.Command{
		Use:   "home-assistant",
		Short: "Run the broker as an app of Home Assistant OS",
		Long: `Home-assistant is what the app's container runs. It reads /data/options.json, lets
the users of Home Assistant log in, and announces the broker to Home Assistant and to other apps.
It needs SUPERVISOR_TOKEN in the environment. The flags are for running it outside the container.`,
		Args: exit.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error { return a.run(cmd, serve) },
	}
	fs := cmd.Flags()
	fs.SortFlags = false
	fs.StringVar(&a.root, "root", "/", "the `FOLDER` with data, ssl and share")
	fs.StringVar(&a.supervisor.url, "supervisor", "http://supervisor", "the Supervisor's `URL`")
	fs.IPVar(&a.ingress, "ingress", net.IPv4(172, 30, 32, 2), "the `IP` of its ingress proxy")
	fs.StringVar(&a.address, "address", "", "listen only on this `IP` address")
	fs.IntSliceVar(&a.ports, "ports", []int{1883, 1884, 8883, 8884, 9883},
		"the `PORTS` for MQTT, WebSocket, both with TLS, and the console")
	return cmd
}

func (a *app) data(name string) string { return filepath.Join(a.root, "data", name) }

func (a *app) run(cmd *cobra.Command, serve Serve) error {
	if a.supervisor.token = os.Getenv("SUPERVISOR_TOKEN"); a.supervisor.token == "" {
		return exit.Usage(exit.Invalid, errors.New("expected SUPERVISOR_TOKEN in the environment"))
	}
	if len(a.ports) != consolePort+1 {
		return exit.Usage(exit.Invalid, errors.New("expected five --ports"))
	}
	s, err := a.prepare(cmd.ErrOrStderr())
	if err != nil {
		return exit.With(exit.Invalid, err)
	}
	var announcing sync.WaitGroup
	defer announcing.Wait()
	ctx, cancel := context.WithCancel(cmd.Context())
	defer cancel()
	return serve(cmd, a.data("unio.conf"), func() {
		announcing.Go(func() {
			a.supervisor.announce(ctx, a.ports[mqttPort], s, cmd.ErrOrStderr())
		})
	})
}

// prepare writes the configuration, and the files that it names.
func (a *app) prepare(log io.Writer) (*state, error) {
	o, err := readOptions(a.data("options.json"))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", a.data("options.json"), err)
	}
	s, err := a.writeUsers(o.Logins)
	if err != nil {
		return nil, err
	}
	return s, errors.Join(
		files.Replace(a.data("headers"), []byte(tokenHeader+": "+a.supervisor.token+"\n")),
		files.Replace(a.data("unio.conf"), a.configuration(o, log)))
}
