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

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/lib/files"
)

// Serve runs the broker with a configuration file, and calls ready when it serves clients. The
// broker lists problems beside its own.
type Serve func(cmd *cobra.Command, file string, problems []string, ready func()) error

// Load returns the configuration in a file, exactly as the broker would use it.
type Load func(file string) (*config.Config, error)

type app struct {
	root       string
	ingress    net.IP
	address    string
	ports      []int // by the constants below
	supervisor supervisor
	load       Load
	log        io.Writer
	problems   []string // They are those that warn has reported.
}

const (
	mqttPort = iota
	wsPort
	mqttsPort
	wssPort
	consolePort
)

// Command returns the command.
func Command(load Load, serve Serve) *cobra.Command {
	a := app{load: load}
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
func (a *app) ssl(name string) string  { return filepath.Join(a.root, "ssl", name) }

// warn reports a problem that the app starts with, in the log and in the console.
func (a *app) warn(format string, args ...any) {
	problem := fmt.Sprintf(format, args...)
	a.problems = append(a.problems, problem)
	fmt.Fprintf(a.log, "Warning: %s\n", problem)
}

func (a *app) run(cmd *cobra.Command, serve Serve) error {
	a.log = cmd.ErrOrStderr()
	a.supervisor.token = os.Getenv("SUPERVISOR_TOKEN")
	if a.supervisor.token == "" {
		return exit.Usage(exit.Invalid, errors.New("expected SUPERVISOR_TOKEN in the environment"))
	}
	if len(a.ports) != consolePort+1 {
		return exit.Usage(exit.Invalid, errors.New("expected five --ports"))
	}
	passwords, err := a.prepare(cmd.Context())
	if err != nil {
		return exit.With(exit.Invalid, err)
	}
	announcer, err := a.newAnnouncer(passwords)
	if err != nil {
		return exit.Failed(err)
	}
	var announcing sync.WaitGroup
	defer announcing.Wait()
	ctx, cancel := context.WithCancel(cmd.Context())
	defer cancel()
	err = serve(cmd, a.data("unio.conf"), a.problems, func() {
		announcing.Go(func() { announcer.run(ctx) })
	})
	if err != nil {
		return err
	}
	return exit.Failed(a.removeSnapshots())
}

// prepare writes the configuration and the files that it names, and repairs the store. It returns
// the passwords to announce.
func (a *app) prepare(ctx context.Context) (passwords map[string]string, err error) {
	o, err := readOptions(a.data("options.json"))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", a.data("options.json"), err)
	}
	passwords, err = a.writeUsers(o.Logins)
	if err != nil {
		return nil, err
	}
	err = errors.Join(
		files.Replace(a.data("headers"), []byte(tokenHeader+": "+a.supervisor.token+"\n")),
		files.Replace(a.data("unio.conf"), a.configuration(ctx, o)))
	if err != nil {
		return nil, err
	}
	cfg, err := a.load(a.data("unio.conf"))
	if err != nil {
		return passwords, nil //nolint:nilerr // The broker reports it, with its own exit status.
	}
	for _, l := range cfg.Listeners {
		if l.AllowAnonymous && !o.Anonymous {
			a.warn("listener %s accepts clients without a user name, although the option "+
				"anonymous is off: see the files of customize", l.Name())
		}
	}
	return passwords, a.prepareStore(cfg, o.DamagedStore)
}

func (a *app) newAnnouncer(passwords map[string]string) (*announcer, error) {
	host, err := os.Hostname()
	if err != nil {
		return nil, err
	}
	endpointOf := func(user string) endpoint {
		return endpoint{
			Host: host, Port: a.ports[mqttPort], Protocol: "3.1.1",
			Username: user, Password: passwords[user],
		}
	}
	return &announcer{
		supervisor: &a.supervisor, core: endpointOf(coreUser), apps: endpointOf(appsUser),
		log: a.log,
	}, nil
}
