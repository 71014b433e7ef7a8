package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/admin/client"
	"github.com/uniomq/unio/internal/cli/account"
	"github.com/uniomq/unio/internal/cli/ask"
	"github.com/uniomq/unio/internal/cli/datadir"
	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/cli/setup"
	"github.com/uniomq/unio/internal/lib/files"
)

// setupHostVariable is --remote-setup for a container. Its value is the name or address of the
// container's host, which the broker cannot find out.
const setupHostVariable = "UNIO_SETUP_HOST"

// serveWithSetup is serve for the command unio. A broker without a configuration can be set up in
// the console. It then stops, and the same process starts again with the new files.
func serveWithSetup(cmd *cobra.Command, program Program, f *flags) error {
	f.setupHost = os.Getenv(setupHostVariable)
	if f.remoteSetup && (f.configFile != "" || f.testConfig || f.daemon || f.isEphemeral) {
		return exit.Usage(exit.Invalid, errors.New("--remote-setup is for a broker that has no "+
			"configuration yet: expected it without -c, -d, --ephemeral and --test-config"))
	}
	if f.configFile != "" || f.testConfig || f.isEphemeral {
		return serve(context.Background(), cmd, program, f, func() {})
	}
	folder, err := os.Getwd()
	if err != nil {
		folder = "." // Nothing can be written there, and the console says so.
	}
	installer := &setup.Installer{
		Folder: folder, Remote: f.remoteSetup || f.setupHost != "", Host: f.setupHost,
	}
	isAttended := !isMosquitto() && !f.daemon &&
		ask.IsTerminal(os.Stdin) && ask.IsTerminal(os.Stderr)
	mayContinue := installer.Remote || isAttended && cmd.Flags().NFlag() == 0
	continues := mayContinue && isOwn(installer.ConfigFile())
	if !continues && (isAttended || installer.Remote) {
		if err := leaveRoot(f, folder); err != nil {
			return complain(exit.Failure, err)
		}
		// A container starts as root again, and is now the user who has written the file.
		continues = installer.Remote && isOwn(installer.ConfigFile())
	}
	if continues {
		fmt.Fprintf(os.Stderr, "This folder has a broker, so unio goes on with %s.\n",
			installer.ConfigFile())
		f.configFile = installer.ConfigFile()
		return serve(context.Background(), cmd, program, f, func() {})
	}
	f.isBrief = (isAttended || installer.Remote) && !f.verbose
	// One context for both runs, so that no signal is lost between them.
	ctx, release := untilSignal(context.Background(), f)
	defer release()
	context.AfterFunc(ctx, release) // A second signal ends the process at once.
	isSetUp, err := serveUntilSetUp(ctx, cmd, program, f, installer)
	if !isSetUp {
		return err
	}
	f.configFile, f.ports, f.installer, f.isBrief = installer.ConfigFile(), nil, nil, false
	return serve(ctx, cmd, program, f, func() {})
}

// serveUntilSetUp runs a broker without a configuration, and reports whether it has one now.
func serveUntilSetUp(
	ctx context.Context, cmd *cobra.Command, program Program, f *flags, installer *setup.Installer,
) (isSetUp bool, _ error) {
	untilSetUp, stop := context.WithCancel(ctx)
	defer stop()
	installer.Stop, installer.Obstacle = stop, setupObstacle(f)
	if installer.Remote {
		removeCertificate, err := installer.PrepareRemote()
		if err != nil {
			return false, complain(exit.Failure, fmt.Errorf("cannot offer the setup: %w", err))
		}
		defer removeCertificate()
	}
	f.installer = installer
	err := serve(untilSetUp, cmd, program, f, func() {})
	return err == nil && untilSetUp.Err() != nil && ctx.Err() == nil, err
}

// isOwn reports whether only the user who has typed the command can have written a file. Under sudo
// that is root, or the user who has called it.
func isOwn(path string) bool {
	caller, err := strconv.Atoi(os.Getenv("SUDO_UID"))
	if os.Geteuid() == 0 && err == nil && files.IsPrivateTo(path, caller) {
		return true
	}
	return files.IsPrivateTo(path, os.Geteuid())
}

// leaveRoot makes a process of root one of the user who will own the files of the setup. It does so
// before anything is opened, so that the broker can open it all again after the setup.
func leaveRoot(f *flags, folder string) error {
	const firstOrdinaryPort = 1024
	if os.Geteuid() != 0 || len(f.ports) > 0 && slices.Min(f.ports) < firstOrdinaryPort {
		return nil
	}
	user, err := account.OfFolder(folder)
	if user == nil {
		return err
	}
	socket := &f.defaultSocket
	socket.once.Do(func() { socket.path, socket.err = client.SocketForSetup(user.Owner()) })
	if err := user.Become(); err != nil {
		return fmt.Errorf("change to %s: %w", user.Name, err)
	}
	return datadir.ForgetHome()
}

// setupObstacle returns why the process could not go on with the files of the setup, or nil.
func setupObstacle(f *flags) error {
	const advice = "'unio init' writes the same files"
	// There is no such user for the root of a user namespace, who has no rights of root.
	nextUser, _ := account.Of(config.Default()) // The start reports an error.
	switch {
	case nextUser != nil:
		return errors.New("the page writes nothing as root. Start the broker on a terminal, in a " +
			"folder of an ordinary user; or " + advice)
	case f.daemon || os.Getenv("NOTIFY_SOCKET") != "" || os.Getenv("LISTEN_FDS") != "":
		return errors.New("the broker runs as a daemon or a service; " + advice)
	case len(f.ports) > 1:
		return errors.New("the broker was started with several ports. Start it with one; or " +
			advice)
	case os.Getenv("MOSQUITTO_PERSISTENCE_LOCATION") != "":
		return errors.New("MOSQUITTO_PERSISTENCE_LOCATION is set. Start the broker without it; " +
			"or " + advice)
	}
	return nil
}

// offerSetup lets the console set up the broker, if that was started without a configuration.
func (p *process) offerSetup() {
	installer := p.flags.installer
	if installer == nil {
		return
	}
	installer.Port, installer.ConsolePort = p.cfg.Listeners[0].Port, config.DefaultAdminPort
	installer.HasStore = p.cfg.UsesDefaultFolder()
	p.server.Installer = installer
	if advice := installer.UnusedConfiguration(); advice != "" {
		p.log.Warn("The broker runs without a configuration, but " + advice)
	}
}

// canBeSetUp reports whether the setup link leads to a configuration, and not only to an operator.
func (p *process) canBeSetUp() bool {
	if p.server.Installer == nil {
		return false
	}
	_, err := p.server.Installer.Plan()
	return err == nil
}
