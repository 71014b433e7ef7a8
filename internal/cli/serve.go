package cli

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"os/signal"
	"slices"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/uniomq/unio"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/cli/datadir"
	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/lib/cores"
	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/lib/limits/resources"
)

// process is a running broker.
type process struct {
	version string
	manual  func() http.Handler // It may be nil.
	flags   *flags
	cfg     *config.Config // at the start
	log     *unio.Log
	server  *unio.Server
	pid     *pidFile
	reloads *reloads
	earlier datadir.Earlier
	// lentFolders has a function for each folder that the start has given to the broker's user,
	// which takes it back.
	lentFolders []func() error
}

// serve runs the broker until SIGTERM or SIGINT, or until ctx ends. It calls ready when clients are
// served.
func serve(ctx context.Context, cmd *cobra.Command, program Program, f *flags, ready func()) error {
	// This comes before the first listener is open: as soon as clients can connect, a signal must
	// be able to stop the broker.
	ctx, stop := untilSignal(ctx, f)
	defer stop()
	signals, reloads := awaitSignals(), awaitReloads()

	if f.testConfig {
		return check(cmd, f)
	}
	if f.daemon && !isDaemon() {
		return startDaemon(f.isEphemeral)
	}
	if err := f.takeFreePorts(); err != nil {
		return complain(exit.Failure, err)
	}
	cfg, err := configureStart(f)
	if err != nil {
		return complain(startStatus(err), err)
	}
	log, err := unio.OpenLog(f.logOfStart(cfg))
	if err != nil {
		return complain(exit.Invalid, err)
	}
	defer func() { _ = log.Close() }() // no log is left that could report the error
	version := program.Version
	p := &process{
		version: version, manual: program.Manual, flags: f, cfg: cfg, log: log, reloads: reloads,
	}
	p.greet()
	defer p.answerReloads()()
	defer clock.Follow(os.Getenv(clock.Variable))()
	defer func() { p.pid.remove() }() // start sets p.pid
	if err := p.start(ctx); errors.Is(err, context.Canceled) {
		log.Info("unio version " + version + " terminating")
		return nil
	} else if err != nil {
		return err
	}
	if f.isBrief {
		p.logFully()
	}
	p.describeData()
	log.Info("unio version " + version + " running")
	p.welcome()
	if f.isEphemeral {
		if err := printPorts(cmd.OutOrStdout(), cfg); err != nil {
			log.Warn("print the port: " + err.Error())
		}
	}
	ready()
	if err := notify("READY=1"); err != nil {
		log.Warn("notify the service manager: " + err.Error())
	}
	p.detach()
	stopSignals, stopWatchdog := signals.handle(p), p.feedWatchdog()
	stopFollowing := p.followLoad()
	err = p.server.Wait(ctx)
	stopFollowing()
	stop() // a second signal ends the process at once
	log.Info("unio version " + version + " terminating")
	stopSignals()
	stopWatchdog()
	// an error does no harm: the service manager also sees that the process ends
	_ = notify("STOPPING=1")
	return p.finish(err)
}

// untilSignal returns a context that ends at a signal to stop. A Windows service takes no signals,
// because Go turns the end of any user's session into SIGTERM.
func untilSignal(ctx context.Context, f *flags) (context.Context, context.CancelFunc) {
	if f.isWindowsService {
		return context.WithCancel(ctx)
	}
	return signal.NotifyContext(ctx, syscall.SIGTERM, os.Interrupt)
}

// followLoad lets a broker with a light load run on one core. A node of a cluster keeps all cores,
// because the other nodes judge it by how soon it answers.
func (p *process) followLoad() (stop func()) {
	if p.cfg.Cluster.Name != "" {
		return func() {}
	}
	return cores.FollowLoad()
}

// start starts the broker; when it returns nil, clients are served. All that needs root comes
// first: the process stops being root before it serves the first client.
func (p *process) start(ctx context.Context) error {
	if err := p.takeOver(); err != nil {
		return report(p.log.Logger, exit.Failure, err)
	}
	p.listEarlier()
	user, err := accountOf(p.cfg)
	if err == nil {
		err = p.giveLogs(user)
	}
	if err == nil {
		p.server, err = unio.New(p.cfg, p.log.Logger)
	}
	if err != nil {
		return report(p.log.Logger, exit.Invalid, err)
	}
	if err := p.giveLogs(user); err != nil {
		return report(p.log.Logger, exit.Failure, err)
	}
	p.server.Version, p.server.OwnsProcess = p.version, true
	p.server.ReadConfig = func() (*config.Config, error) { return configure(p.flags) }
	p.server.ReloadConfig, p.server.HoldLogin = p.reload, p.reloads.holdLogin
	p.server.Progress = extendStart
	if p.manual != nil {
		p.server.Manual = p.manual()
	}
	if p.flags.keyLog != "" {
		keys, _, err := files.Append(p.flags.keyLog, 0o600)
		if err != nil {
			return report(p.log.Logger, exit.Failure, fmt.Errorf("--tls-keylog: %w", err))
		}
		p.server.KeyLog = keys // stays open until the process ends
		p.log.Warn("--tls-keylog: anyone who can read " + p.flags.keyLog +
			" can decrypt the TLS connections")
	}
	if err := p.takeSockets(); err != nil {
		return report(p.log.Logger, exit.Failure,
			fmt.Errorf("sockets of the service manager: %w", err))
	}
	p.offerSetup()
	if err := p.server.Listen(); err != nil {
		return report(p.log.Logger, exit.Failure, err)
	}
	if p.pid, err = openPID(p.cfg.PIDFile, user); err == nil {
		err = p.checkDescriptors()
	}
	if err == nil {
		err = p.become(user)
	}
	if err == nil {
		err = p.server.StartContext(ctx)
	}
	if err == nil { // an earlier error must not change the file of a broker that runs
		err = p.pid.write(p.log.Logger)
	}
	if err == nil {
		err = p.keepUser(user)
	}
	if err == nil {
		return nil
	}
	if !errors.Is(err, context.Canceled) { // A signal may end the wait for a cluster.
		err = errors.Join(report(p.log.Logger, exit.Failure, err),
			p.server.Shutdown(context.Background()))
	}
	p.takeFoldersBack(user)
	return err
}

// checkDescriptors returns an error if the limit of open files leaves no room for clients, and logs
// how many fit if these are few. The listeners are open, and the store is not.
func (p *process) checkDescriptors() error {
	const few = 1000
	databases := 0
	if p.cfg.Cluster.Name != "" {
		databases = 2
	} else if p.cfg.Persistence {
		databases = 1
	}
	limit := resources.OpenFiles()
	switch n := limit.Connections(databases); {
	case n <= databases*limit.Tables():
		return fmt.Errorf("the limit of %d open files leaves no room for clients; expected 1024 "+
			"or more. %s", limit, resources.RaiseLimit)
	case n < few:
		p.log.Info(fmt.Sprintf("The limit of %d open files leaves room for about %d connections.",
			limit, n))
	}
	return nil
}

// detach separates a daemon from the process that started it and from the terminal.
func (p *process) detach() {
	if !isDaemon() {
		return
	}
	p.log.Detach()
	if err := detachDaemon(); err != nil {
		p.log.Warn("detach from the terminal: " + err.Error())
	}
}

// finish stops the server after Wait returned err.
func (p *process) finish(err error) error {
	ctx, cancel := context.WithTimeout(context.Background(), unio.ShutdownTimeout)
	defer cancel()
	if err := errors.Join(err, p.server.Shutdown(ctx)); err != nil {
		return report(p.log.Logger, exit.Failure, err)
	}
	return nil
}

// load returns the configuration that a broker has if it is started with a file, or without one if
// the name is empty.
func load(file string) (*config.Config, error) {
	cfg, err := read(file)
	if err == nil {
		persistByDefault(cfg, datadir.Of(cfg))
	}
	return cfg, err
}

// read is load without the default folder.
func read(file string) (*config.Config, error) {
	cfg := config.Default()
	if file != "" {
		var err error
		if cfg, err = config.Load(file); err != nil {
			return nil, err
		}
	}
	useEnvironment(cfg)
	return cfg, nil
}

// useEnvironment changes a configuration by the program's name, and by the environment as Mosquitto
// 2.1 does.
func useEnvironment(cfg *config.Config) {
	cfg.AsMosquitto = isMosquitto()
	if dir := os.Getenv("MOSQUITTO_PERSISTENCE_LOCATION"); dir != "" {
		cfg.SetPersistenceLocation(dir)
	}
}

// configure returns the configuration in the file, changed by the flags.
func configure(f *flags) (*config.Config, error) {
	cfg, err := read(f.configFile)
	if err == nil {
		err = f.checkFreePorts(cfg)
	}
	if err != nil {
		return nil, err
	}
	cfg.Problems = slices.Clone(f.problems)
	f.usePortsAndFolder(cfg)
	if f.setupHost != "" && f.installer == nil && !slices.Contains(cfg.Admin.Hosts, f.setupHost) {
		cfg.Warnings = append(cfg.Warnings, config.Warning{
			File: f.configFile, Option: setupHostVariable,
			Msg: "has no effect, because the broker has a configuration. The option admin_host " +
				"there names the host for links and snippets",
		})
	}
	switch {
	case f.quiet:
		cfg.SetLogTypes(config.LogNone)
	case f.verbose:
		cfg.SetLogTypes(config.LogAll)
	}
	if f.isEphemeral {
		return cfg, nil // The default admin listeners would collide with those of other brokers.
	}
	socket, err := f.adminSocket()
	if err != nil {
		cfg.Warnings = append(cfg.Warnings,
			config.Warning{Option: "admin_listener", Msg: err.Error()})
	}
	cfg.AddAdminDefaults(socket)
	if f.installer != nil {
		f.installer.OpenConsole(cfg)
	}
	return cfg, nil
}

// usePortsAndFolder applies the flags that decide where a broker listens, and where its data is.
func (f *flags) usePortsAndFolder(cfg *config.Config) {
	cfg.UsePorts(f.ports...)
	if f.isEphemeral {
		cfg.StoreNothing()
	}
	if f.folder == nil {
		f.folder = new(datadir.Of(cfg))
	}
	persistByDefault(cfg, *f.folder)
}

// startStatus returns the exit status for an error in the configuration when the broker starts. It
// is that of exit.OfConfig, except for TLS: if only TLS cannot be set up, Mosquitto exits with
// status 1.
func startStatus(err error) int {
	if exit.All(err, func(m *config.Error) bool { return m.TLS }) {
		return exit.Failure
	}
	return exit.OfConfig(err)
}

// greet logs the version, the configuration file and the warnings about it.
func (p *process) greet() {
	p.log.Info("unio version " + p.version + " starting")
	if p.flags.configFile == "" {
		p.log.Info("Using default config.")
	} else {
		p.log.Info("Config loaded from " + p.flags.configFile + ".")
	}
	warn(p.log.Logger, p.cfg.Warnings)
	if p.cfg.LocalOnly {
		p.log.Info("Starting in local only mode. Connections will only be possible from clients running on this machine.")
		p.log.Info("Create a configuration file which defines a listener to allow remote access.")
	}
}

// warn logs the warnings about a configuration.
func warn(log *slog.Logger, warnings []config.Warning) {
	for _, w := range warnings {
		log.Warn(w.String())
	}
}

// complain reports an error that happens before the log is open, and returns its status. It writes
// to the log of the default configuration.
func complain(status int, err error) error {
	log, openErr := unio.OpenLog(config.Default().Log)
	if openErr != nil {
		return exit.With(status, err)
	}
	return errors.Join(report(log.Logger, status, err), log.Close())
}

// report logs an error and returns its status.
func report(log *slog.Logger, status int, err error) error {
	logError(log, err)
	return exit.Reported(status)
}

// logError logs an error. If it is a list of mistakes in a configuration, each mistake gets its own
// line.
func logError(log *slog.Logger, err error) {
	var mistakes config.Errors
	if !errors.As(err, &mistakes) {
		log.Error(files.Explain(err).Error())
		return
	}
	for _, m := range mistakes {
		log.Error(m.Error())
	}
}
