package cli

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/cli/account"
	"github.com/uniomq/unio/internal/cli/setup"
)

// serveWithSetup is serve for the command unio. A broker without a configuration can be set up in
// the console. It then stops, and the same process starts again with the new files.
func serveWithSetup(cmd *cobra.Command, program Program, f *flags) error {
	if f.configFile == "" {
		untilSetUp, stop := context.WithCancel(context.Background())
		defer stop()
		f.installer = &setup.Installer{Stop: stop}
		err := serve(untilSetUp, cmd, program, f, func() {})
		if err != nil || untilSetUp.Err() == nil {
			return err
		}
		f.configFile, f.ports, f.installer = f.installer.ConfigFile(), nil, nil
	}
	return serve(context.Background(), cmd, program, f, func() {})
}

// offerSetup lets the console set up the broker, if that was started without a configuration. user
// is the account that the process will change to, or nil.
func (p *process) offerSetup(user *account.Account) {
	installer := p.flags.installer
	if installer == nil {
		return
	}
	folder, err := os.Getwd()
	if err != nil {
		p.log.Warn("The console cannot set up this broker: " + err.Error())
		return
	}
	installer.Folder, installer.Obstacle = folder, p.setupObstacle(user)
	installer.Port, installer.ConsolePort = p.cfg.Listeners[0].Port, config.DefaultAdminPort
	p.server.Installer = installer
	if advice := installer.UnusedConfiguration(); advice != "" {
		p.log.Warn("The broker runs without a configuration, but " + advice)
	}
}

// setupObstacle returns why the process could not go on with the files of the setup, or nil.
func (p *process) setupObstacle(user *account.Account) error {
	const advice = "'unio init' writes the same files"
	switch {
	case user != nil:
		return fmt.Errorf("root has started the broker, which therefore runs as %s, and writes no "+
			"configuration. Start it as an ordinary user; or %s", user.Name, advice)
	case p.flags.daemon || os.Getenv("NOTIFY_SOCKET") != "" || len(p.server.Sockets) > 0:
		return errors.New("the broker runs as a daemon or a service; " + advice)
	case len(p.flags.ports) > 1:
		return errors.New("the broker was started with several ports. Start it with one; or " +
			advice)
	case os.Getenv("MOSQUITTO_PERSISTENCE_LOCATION") != "":
		return errors.New("MOSQUITTO_PERSISTENCE_LOCATION is set. Start the broker without it; " +
			"or " + advice)
	}
	return nil
}

// firstStep says what the setup link does.
func (p *process) firstStep() string {
	if p.server.Installer != nil {
		if _, err := p.server.Installer.Plan(); err == nil {
			return "set up this broker"
		}
	}
	return "create its first admin"
}
