package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sys/windows"
	"golang.org/x/sys/windows/svc"
	"golang.org/x/sys/windows/svc/mgr"

	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/migrate/installation"
)

const (
	serviceName = installation.ServiceName
	// servicePatience is how long a start or a stop may take. Both take long with a large store,
	// which is opened or written to the disk.
	servicePatience = 2 * time.Minute
	// stderrFile is the file in the installer's folder for logs that gets the standard error.
	stderrFile = "stderr.log"
	// failuresKept is how long the service manager counts a failure, for the next pause.
	failuresKept = 10 * time.Minute
)

// restarts are the pauses before the service starts again after a failure. The last one repeats.
var restarts = []mgr.RecoveryAction{
	{Type: mgr.ServiceRestart, Delay: time.Second},
	{Type: mgr.ServiceRestart, Delay: 5 * time.Second},
	{Type: mgr.ServiceRestart, Delay: time.Minute},
}

// windowsService implements svc.Handler: the service manager starts and stops the broker through
// it.
type windowsService struct {
	run func(ctx context.Context, ready func()) error
}

// Execute runs the broker until the service manager asks it to stop. If the broker ends by itself
// with an error, Execute returns the exit status that the command would have.
func (w windowsService) Execute(
	_ []string, requests <-chan svc.ChangeRequest, status chan<- svc.Status,
) (own bool, code uint32) {
	status <- svc.Status{State: svc.StartPending, WaitHint: uint32(servicePatience.Milliseconds())}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	running, ended := make(chan struct{}), make(chan error, 1)
	go func() { ended <- w.run(ctx, func() { close(running) }) }()
	for {
		select {
		case <-running:
			running = nil
			status <- svc.Status{State: svc.Running, Accepts: svc.AcceptStop | svc.AcceptShutdown}
		case r := <-requests:
			switch r.Cmd {
			case svc.Interrogate:
				status <- r.CurrentStatus
			case svc.Stop, svc.Shutdown:
				status <- svc.Status{
					State: svc.StopPending, WaitHint: uint32(servicePatience.Milliseconds()),
				}
				cancel()
			}
		case err := <-ended:
			return err != nil, uint32(exit.Status(err))
		}
	}
}

// serviceCommand returns the command "unio service".
func serviceCommand(program Program) *cobra.Command {
	f := flags{isWindowsService: true}
	cmd := &cobra.Command{
		Use:   "service {install [-c FILE] | uninstall | start | stop | run [-c FILE]}",
		Short: "Run the broker as a Windows service",
		Long: "Runs the broker as a Windows service. The service manager itself starts it " +
			"with run.",
		Args:      cobra.MatchAll(cobra.ExactArgs(1), cobra.OnlyValidArgs),
		ValidArgs: []string{"install", "uninstall", "start", "stop", "run"},
		RunE: func(cmd *cobra.Command, args []string) error {
			places, hasInstaller := installation.OfInstaller()
			if hasInstaller && f.configFile == "" {
				f.configFile = places.ConfigFile()
			}
			if args[0] == "run" {
				return svc.Run(serviceName,
					windowsService{run: func(ctx context.Context, ready func()) error {
						if hasInstaller {
							redirectStderr(filepath.Join(places.Log, stderrFile))
							// Relative paths then mean what they do in Unio's command prompt.
							if err := os.Chdir(places.Config); err != nil {
								return complain(exit.Failure, err)
							}
						}
						return serve(ctx, cmd, program, &f, ready)
					}})
			}
			err := controlService(args[0], f.configFile)
			if errors.Is(err, windows.ERROR_ACCESS_DENIED) {
				err = errors.New("only an administrator may do this; open the terminal with " +
					"'Run as administrator'")
			}
			if err != nil {
				return exit.With(exit.Failure, fmt.Errorf("service %s: %w", args[0], err))
			}
			return nil
		},
	}
	cmd.Flags().StringVarP(&f.configFile, "config-file", "c", "",
		"the `FILE` that the service reads its configuration from; log_dest should name a file there")
	return cmd
}

// redirectStderr appends the standard error to a file. A service has no other place for a mistake
// in its configuration, or for the trace of a crash. Without the file the broker runs all the same.
func redirectStderr(path string) {
	file, _, err := files.Append(path, 0o600)
	if err != nil {
		return
	}
	os.Stderr = file
	_ = windows.SetStdHandle(windows.STD_ERROR_HANDLE, windows.Handle(file.Fd()))
}

func controlService(action, file string) error {
	manager, err := mgr.Connect()
	if err != nil {
		return err
	}
	defer manager.Disconnect()
	if action == "install" {
		return installService(manager, file)
	}
	s, err := manager.OpenService(serviceName)
	if err != nil {
		return err
	}
	defer s.Close()
	switch action {
	case "uninstall":
		// Windows would remove a running service only when it ends.
		if err := stopService(s); err != nil && !errors.Is(err, windows.ERROR_SERVICE_NOT_ACTIVE) {
			return err
		}
		return s.Delete()
	case "start":
		if err := s.Start(); err != nil {
			return err
		}
		return awaitService(s, svc.StartPending, svc.Running)
	default: // stop
		return stopService(s)
	}
}

func stopService(s *mgr.Service) error {
	if _, err := s.Control(svc.Stop); err != nil {
		return err
	}
	return awaitService(s, svc.StopPending, svc.Stopped)
}

func installService(manager *mgr.Mgr, file string) error {
	program, err := os.Executable()
	if err != nil {
		return err
	}
	args := []string{"service", "run"}
	if file != "" {
		// a service starts in a folder of Windows, so the path must be absolute
		path, err := filepath.Abs(file)
		if err != nil {
			return err
		}
		args = append(args, "-c", path)
	}
	s, err := manager.CreateService(serviceName, program, mgr.Config{
		StartType: mgr.StartAutomatic, DisplayName: "Unio MQTT broker",
		Description: "MQTT broker for MQTT 3.1, 3.1.1 and 5.0.",
	}, args...)
	if err != nil {
		return err
	}
	defer s.Close()
	if err := restartAfterFailures(s); err != nil {
		return errors.Join(err, s.Delete())
	}
	return nil
}

// restartAfterFailures has the service started again after a crash, and after it has ended with an
// error, as when its address is not there yet while Windows starts.
func restartAfterFailures(s *mgr.Service) error {
	if err := s.SetRecoveryActions(restarts, uint32(failuresKept.Seconds())); err != nil {
		return fmt.Errorf("set the restart after a crash: %w", err)
	}
	err := s.SetRecoveryActionsOnNonCrashFailures(true)
	if err != nil && !errors.Is(err, windows.ERROR_INVALID_LEVEL) { // Wine lacks this setting.
		return fmt.Errorf("set the restart after an error: %w", err)
	}
	return nil
}

// awaitService waits until the service has reached the state to. While it is on its way there, its
// state is way.
func awaitService(s *mgr.Service, way, to svc.State) error {
	for end := time.Now().Add(servicePatience); ; time.Sleep(100 * time.Millisecond) {
		status, err := s.Query()
		switch {
		case err != nil:
			return err
		case status.State == to:
			return nil
		case status.State == svc.Stopped:
			return fmt.Errorf(
				"it stopped with status %d; see its log, or run unio -c FILE --test-config",
				status.ServiceSpecificExitCode)
		case status.State != way && to == svc.Running, time.Now().After(end):
			return errors.New("it did not reach that state")
		}
	}
}
